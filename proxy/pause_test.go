package proxy

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/proxy/pause"
	"ringmain/router"
)

func TestClientPauseStopsCommandsOnAllLoops(t *testing.T) {
	sc, loop, other := newTwoLoops(t)
	sc.sends("CLIENT PAUSE 1000\r\n")
	sc.gets("+OK\r\n")
	for _, client := range []*scene{sc, other} {
		if left := client.sends("CLIENT NOSUCH\r\nGET\r\nPING\r\n"); left != "PING\r\n" || !client.client.paused {
			t.Errorf("the session has not processed %q; reading is paused: %v", left, client.client.paused)
		}
		if got := client.client.takeOutput(); strings.Count(got, "-ERR ") != 2 {
			t.Errorf("invalid commands get %q", got)
		}
	}
	late := &scene{T: t, core: other.core, loop: loop, client: &fakeConn{keep: true}, s: other.core.NewSession(3, router.ByRoutes)}
	late.s.Opened(late.client, nil)
	if left := late.sends("PING\r\n"); left == "" {
		t.Error("a new client is not paused")
	}
	sc.loop.now, loop.now = sc.loop.now.Add(time.Second), loop.now.Add(time.Second)
	loop.lastTimer() // ends the pause
	for _, client := range []*scene{other, late} {
		if client.sends("PING\r\n"); !client.client.resumed {
			t.Error("the session did not continue to read")
		}
		client.gets("+PONG\r\n")
	}
	if n := private[atomic.Int32](sc.core.Peers, "intercepting").Load(); n != 0 {
		t.Errorf("intercepting is %d after the pause", n)
	}
}

func TestClientPauseWriteAllowsReads(t *testing.T) {
	sc, loop, other := newTwoLoops(t)
	sc.sends("CLIENT PAUSE 100000 WRITE\r\n")
	sc.gets("+OK\r\n")
	if left := other.sends("GET a\r\nPING\r\nSET a b\r\n"); left != "SET a b\r\n" {
		t.Errorf("the session has not processed %q", left)
	}
	for _, write := range []string{"EVAL x 0\r\n", "FLUSHALL\r\n", "MSET a b\r\n"} {
		writer := &scene{T: t, core: sc.core, loop: sc.loop, client: &fakeConn{keep: true}, s: sc.core.NewSession(3, router.ByRoutes)}
		writer.s.Opened(writer.client, nil)
		if left := writer.sends(write); left != write {
			t.Errorf("%q: the session has not processed %q", write, left)
		}
	}
	sc.sends("CLIENT UNPAUSE\r\n")
	sc.gets("+OK\r\n")
	loop.runPosted()
	if !other.client.resumed {
		t.Error("the session did not continue to read")
	}
	if left := other.sends("SET a b\r\n"); left != "" {
		t.Errorf("the session has not processed %q", left)
	}
}

func TestSecondClientPauseCannotWeakenFirst(t *testing.T) {
	sc, _, other := newTwoLoops(t)
	sc.sends("CLIENT PAUSE 2000 WRITE\r\nCLIENT PAUSE 1000 WRITE\r\n")
	p := private[pause.Shared](sc.core.Peers, "pause").Current()
	if left := p.Until.Sub(sc.loop.now); left != 2*time.Second || p.All {
		t.Errorf("the pause lasts for %v, and affects all commands: %v", left, p.All)
	}
	sc.sends("CLIENT PAUSE 10 ALL\r\n")
	p = private[pause.Shared](sc.core.Peers, "pause").Current()
	if left := p.Until.Sub(sc.loop.now); left != 2*time.Second || !p.All {
		t.Errorf("the pause lasts for %v, and affects all commands: %v", left, p.All)
	}
	other.sends("PING\r\n")
	other.s.Closed(nil)
	if other.core.Paused.Len() != 0 {
		t.Error("a closed session is still in the list of paused ones")
	}
}

func TestClientPauseWriteStopsTransactionWithWrite(t *testing.T) {
	sc, _, other := newTwoLoops(t)
	other.sends("MULTI\r\nSET a b\r\n")
	sc.sends("MULTI\r\nGET a\r\n")
	sc.core.Paused.Begin(time.Hour, false)
	if left := other.sends("EXEC\r\n"); left == "" {
		t.Error("a transaction with a write was executed during the pause")
	}
	if left := sc.sends("EXEC\r\n"); left != "" {
		t.Error("a transaction with reads only was paused")
	}
}

func TestClientPauseStopsForwardedCommands(t *testing.T) {
	f := newPoolScene(t, 1)
	f.forwardsTwo()
	f.newClient(3).sends("CLIENT PAUSE 1000\r\n")
	if left := f.sends("GET a\r\n"); left != "GET a\r\n" {
		t.Errorf("the session has not processed %q", left)
	}
}
