package sentinel

import (
	"errors"
	"strings"
	"testing"

	"ringmain/proxy/local"
	"ringmain/resp"
)

const noPlace = "-" + resp.TextMaxClients + "\r\n"

func TestNewClientReplacesTheIdlestOneWithoutASubscription(t *testing.T) {
	f := newFixture(local.ListenerSettings{})
	f.budget.SetLimit(4)
	subscriber, busy, idlest, idle := f.connect(), f.connect(), f.connect(), f.connect()
	subscriber.do("SUBSCRIBE +switch-master")
	f.clock.now += minIdle - 1
	idle.do("PING")
	early := f.connect()
	expect(t, "a client before any is idle", early.take(), noPlace)
	early.Closed(nil)

	f.clock.now += minIdle
	busy.do("PING")
	idlest.Data([]byte("*1\r\n")) // no command yet
	for _, victim := range []*testConn{idlest, idle} {
		if reply := f.connect().do("PING"); reply != "+PONG\r\n" || !victim.aborted || victim != idle && idle.aborted {
			t.Fatalf("a new client gets %q; the idlest is evicted: %v, the other one: %v", reply, idlest.aborted, idle.aborted)
		}
		victim.Closed(nil)
	}
	expect(t, "a client after the idle ones have gone", f.connect().take(), noPlace)
	if subscriber.aborted || busy.aborted || !early.closed {
		t.Errorf("the subscriber is evicted: %v, the busy client: %v; the refused one is closed: %v", subscriber.aborted, busy.aborted, early.closed)
	}
	busy.do("NOTHING")
	info := busy.do("INFO clients stats")
	for _, line := range []string{"connected_clients:4", "maxclients:4", "total_connections_received:6", "total_commands_processed:5",
		"rejected_connections:2", "evicted_clients:2", "total_error_replies:1"} {
		if !strings.Contains(info, "\n"+line+"\r") {
			t.Errorf("INFO lacks %s: %q", line, info)
		}
	}
}

func TestClientWithoutADescriptorOnlyTakesAnIdlePlace(t *testing.T) {
	f := newFixture(local.ListenerSettings{})
	connect := func() *testConn {
		c := &testConn{Client: f.NewClient(f.listener, &f.budget, true)}
		c.Opened(c, nil)
		return c
	}
	idle := f.connect()
	expect(t, "before the other one is idle", connect().take(), noPlace)
	f.clock.now += minIdle
	if reply := connect().do("PING"); reply != "+PONG\r\n" || !idle.aborted {
		t.Errorf("the client gets %q, and the idle one is evicted: %v", reply, idle.aborted)
	}
}

func TestEveryEndOfAConnectionIsCounted(t *testing.T) {
	f := newFixture(local.ListenerSettings{})
	f.budget.SetLimit(1)
	served, refused := f.connect(), f.connect()
	failed, unattached := f.NewClient(f.listener, &f.budget, false), f.NewClient(f.listener, &f.budget, false)
	before := f.Connections()
	served.Closed(nil)
	refused.Closed(nil)
	failed.Opened(nil, errors.New("no room"))
	unattached.Abandon()
	if before != 4 || f.Connections() != 0 {
		t.Errorf("%d connections, and then %d", before, f.Connections())
	}
	expect(t, "the next client", f.connect().do("PING"), "+PONG\r\n")
	expect(t, "one more", f.connect().take(), noPlace)
}
