package backend

import (
	"strings"
	"testing"
	"time"
)

// expiringPermit is a connection on which request 1 was sent, and request 2 accepted, before the process stood still beyond its permit.
type expiringPermit struct {
	*testLoop
	permit *Permit
	peer   *testPeer
	client *leaver // of request 2
}

// leaver is a Receiver that implements Leaver.
type leaver struct {
	*testLoop
	left bool
}

func (l *leaver) HasLeft() bool { return l.left }

func newExpiringPermit(t *testing.T, request string) expiringPermit {
	l := newTestLoop(t)
	permit := &Permit{Clock: l.Elapsed}
	l.server.opt.Permit = permit
	permit.Set(l.Elapsed() + 500*time.Millisecond)
	permit.Await(l.Elapsed() + time.Hour)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.write(c, 1)
	l.endIteration()
	peer.received = ""
	client := &leaver{testLoop: l}
	c.Send(client, 2, []byte(request), true, false)
	l.now = l.now.Add(600 * time.Millisecond)
	l.endIteration()
	return expiringPermit{l, permit, peer, client}
}

func (e expiringPermit) pass(d time.Duration) {
	for ; d > 0; d -= permitPoll {
		e.advance(permitPoll)
		e.endIteration()
	}
}

func TestRequestsOfAnExpiredPermitAreSentUnderTheNext(t *testing.T) {
	e := newExpiringPermit(t, incr)
	e.peer.send(":1\r\n")
	e.expect(1, ":1\r\n.")
	if e.pass(2 * time.Second); e.peer.received != "" || e.peer.aborted {
		t.Fatalf("without a permit, %q was sent, and the connection is closed: %v", e.peer.received, e.peer.aborted)
	}
	e.permit.Set(e.Elapsed() + time.Second)
	if e.pass(permitPoll); e.peer.received != incr {
		t.Fatalf("with the next permit, %q was sent", e.peer.received)
	}
	e.peer.send(":2\r\n")
	e.expect(2, ":2\r\n.")
}

func TestWithheldRequestsAreNeverSentIfTheirPlaceOrClientMayBeGone(t *testing.T) {
	for name, meanwhile := range map[string]func(expiringPermit){
		"another plan":         func(e expiringPermit) { e.server.NewPlan() },
		"the client has left":  func(e expiringPermit) { e.client.left = true },
		"a long freeze":        func(e expiringPermit) { e.now = e.now.Add(maxWithheld) },
		"no permit is awaited": func(e expiringPermit) { e.permit.Await(0); e.pass(permitPoll) },
	} {
		e := newExpiringPermit(t, incr)
		meanwhile(e)
		e.permit.Set(e.Elapsed() + time.Second)
		e.pass(permitPoll)
		e.peer.deliverAbort()
		if got := e.outcome(2); e.peer.received != "" || !strings.HasPrefix(got, "!CLUSTERDOWN ") || !strings.Contains(got, ReasonNoPermit) {
			t.Errorf("%s: %q was sent, and the request got %q", name, e.peer.received, got)
		}
	}
}

func TestLargeRequestOfAnExpiredPermitClosesItsConnection(t *testing.T) {
	e := newExpiringPermit(t, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$9000\r\n"+strings.Repeat("v", 9000)+"\r\n")
	if !e.peer.aborted {
		t.Error("the connection is open, so its output would be sent")
	}
}
