package proxy

import (
	"strings"
	"testing"

	"ringmain/proxy/fairness"
	"ringmain/proxy/session"
	"ringmain/router"
)

func TestLoopSendsOneQueryAtATime(t *testing.T) {
	f := newPoolScene(t, 1)
	cfg := *f.core.Config
	cfg.Memory = fairness.NewMemory(1<<30, 1)
	peer := &fakeLoop{now: f.loop.now}
	other := NewCore(peer, &cfg) // on another loop
	second := f.core.NewSession(2, router.ByRoutes)
	conn := &fakeConn{keep: true}
	second.Opened(conn, nil)
	f.sends("CLIENT LIST\r\n")
	if left := len("CLIENT LIST\r\n") - second.Data([]byte("CLIENT LIST\r\n")); left == 0 || !conn.paused {
		t.Error("the second client does not wait")
	}
	f.gets("")
	peer.posted[0]()
	f.loop.posted[0]()
	if got := f.client.takeOutput(); strings.Count(got, "\nid=") != 2 {
		t.Errorf("the list is %q", got)
	}
	if !conn.resumed {
		t.Fatal("the second client still waits")
	}
	peer.full = true
	second.Data([]byte("CLIENT LIST\r\n"))
	if got := conn.takeOutput(); got != session.ErrLoopQuery {
		t.Errorf("with a loop that is too busy: %q", got)
	}
	other.Close()
}
