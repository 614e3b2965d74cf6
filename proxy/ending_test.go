package proxy

import (
	"testing"
	"time"

	"ringmain/proxy/fairness"
	"ringmain/proxy/local"
	"ringmain/router"
)

func TestOnlyIdleClientsAreClosed(t *testing.T) {
	core, loop := newTestCore(t, 1)
	limited := *core.Config
	answers := *limited.Local
	answers.Records = local.NewRecords(10*time.Second, 0, 0)
	limited.Local = &answers
	limited.Memory = fairness.NewMemory(1<<30, 1)
	core = NewCore(loop, &limited)
	closeIdle := loop.lastTimer
	pending, idle, busy, queued, monitor := &fakeConn{}, &fakeConn{}, &fakeConn{}, &fakeConn{}, &fakeConn{}
	sessions := map[*fakeConn]*Session{}
	for id, conn := range []*fakeConn{pending, idle, busy, queued, monitor} {
		sessions[conn] = core.NewSession(int64(id), router.ByRoutes)
		sessions[conn].Opened(conn, nil)
	}
	sessions[pending].Data([]byte("GET a\r\n"))
	*private[bool](core, "querying") = true // another client's query is pending, so this one has to wait
	sessions[queued].Data([]byte("CLIENT LIST\r\n"))
	sessions[monitor].Data([]byte("MONITOR\r\n"))
	loop.now = loop.now.Add(9 * time.Second)
	sessions[busy].Data([]byte("PING\r\n"))
	loop.now = loop.now.Add(time.Second)
	closeIdle()
	if !idle.closed || pending.closed || busy.closed || queued.closed || monitor.closed {
		t.Errorf("closed: idle %v, with a pending reply %v, busy %v, waiting %v, monitoring %v", idle.closed, pending.closed, busy.closed, queued.closed, monitor.closed)
	}
}

func TestDrainSendsPendingRepliesAndExecutesNothingNew(t *testing.T) {
	f := newPoolScene(t, 1)
	idle := &fakeConn{}
	s2 := f.core.NewSession(2, router.ByRoutes)
	s2.Opened(idle, nil)
	f.sends("GET a\r\nGET b\r\n")
	ended := 0
	f.core.Drain(func() { ended++ })
	if !idle.closed || f.client.closed {
		t.Errorf("closed: the idle client %v, the one with pending replies %v", idle.closed, f.client.closed)
	}
	f.sends("GET c\r\n")
	late := &fakeConn{}
	s3 := f.core.NewSession(3, router.ByRoutes)
	s3.Opened(late, nil)
	if !late.closed {
		t.Error("a new client is not closed")
	}
	f.answers(0, "$1\r\n1\r\n$1\r\n2\r\n")
	f.gets("$1\r\n1\r\n$1\r\n2\r\n")
	if !f.client.closed {
		t.Error("the client was not closed after its last reply")
	}
	for _, s := range []*Session{s2, s3, f.s} {
		if ended != 0 {
			t.Error("Drain reported its end too early")
		}
		s.Closed(nil)
	}
	if ended != 1 {
		t.Errorf("Drain reported its end %d times", ended)
	}
}

func TestConfigSetTimeoutAppliesToAllLoops(t *testing.T) {
	sc, loop, other := newTwoLoops(t)
	*private[*local.Records](other.core, "records") = *private[*local.Records](sc.core, "records")
	sc.sends("CONFIG SET timeout 5\r\n")
	loop.runPosted()
	loop.now = loop.now.Add(5 * time.Second)
	loop.lastTimer()
	if !other.client.closed {
		t.Error("an idle client of another loop is not closed")
	}
}

func TestDrainDisconnectsClientWhoseServerRefusesUnblock(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("BLPOP l 0\r\n")
	conn := f.acceptDedicated()
	f.core.Drain(func() {})
	if f.client.closed {
		t.Fatal("the client was closed before the server was asked to unblock it")
	}
	f.answers(0, "-ERR unknown subcommand 'UNBLOCK'. Try CLIENT HELP.\r\n")
	if !f.client.closed || !conn.aborted {
		t.Errorf("closed: the client %v, its dedicated connection %v", f.client.closed, conn.aborted)
	}
	f.gets("")
}

// CLIENT UNBLOCK can reach the server before the blocking command, and then has no effect.
func TestDrainRepeatsUnblockUntilCommandEnds(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("BLPOP k 0\r\n")
	f.core.Drain(func() {})
	again := f.loop.lastTimer
	f.acceptDedicated()
	again()
	if n := f.core.Servers.Server(0).InFlight(); n != 2 {
		t.Errorf("%d requests are pending, want BLPOP and CLIENT UNBLOCK", n)
	}
	f.newestSends("*-1\r\n")
	if f.gets("*-1\r\n"); !f.client.closed {
		t.Error("the client is not closed")
	}
	again()
	if n := f.core.Servers.Server(0).InFlight(); n != 1 {
		t.Errorf("%d requests are pending, want CLIENT UNBLOCK", n)
	}
}
