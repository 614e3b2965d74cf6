package backend

import (
	"strings"
	"testing"
	"time"
)

// endIteration calls the functions that were passed to AtEnd.
func (l *testLoop) endIteration() {
	for i := 0; i < len(l.atEnd); i++ {
		l.atEnd[i]()
	}
	l.atEnd = nil
}

func TestNothingIsSentWithoutPermit(t *testing.T) {
	l := newTestLoop(t)
	permit := &Permit{}
	l.server.opt.Permit = permit
	permit.Set(Clock() + time.Hour)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	endIteration := l.endIteration
	endIteration()
	l.write(c, 1)
	l.write(c, 2)
	if n := len(l.atEnd); n != 1 {
		t.Errorf("%d checks for one iteration", n)
	}
	if endIteration(); peer.aborted {
		t.Fatal("the connection is closed although the permit is valid")
	}
	peer.send("+OK\r\n+OK\r\n")
	for permit.Set(Clock() + 2*permitReserve); !l.server.Admits(1) || c.Refusal() != nil; permit.Set(Clock() + 2*permitReserve) {
		endIteration() // the machine is so busy that the permit has nearly expired
	}
	peer.received = ""
	l.write(c, 3)
	<-time.After(permit.Left()) // as if the process were suspended here
	l.server.NewPlan()
	permit.Set(Clock() + time.Hour)
	endIteration()
	l.advance(permitPoll)
	if endIteration(); !peer.aborted || peer.received != "" {
		t.Fatalf("%q was sent, and the connection is closed: %v", peer.received, peer.aborted)
	}
	peer.deliverAbort()
	if got := l.got[3]; !strings.Contains(got, ReasonNoPermit) {
		t.Errorf("the request got %q", got)
	}
}

// If a request waited for a connection, it could be sent under a later permit, when its key has already moved.
func TestNothingWaitsForAConnectionWithoutPermit(t *testing.T) {
	l := newTestLoop(t)
	permit := &Permit{}
	l.server.opt.Permit = permit
	c := l.server.Conn(2, 0)
	l.write(c, 1)
	if got := l.got[1]; !strings.Contains(got, ReasonNoPermit) {
		t.Errorf("the request got %q", got)
	}
	permit.Set(Clock() + time.Hour)
	l.endIteration()
	l.write(c, 2)
	l.ready(7, "r1").send("+OK\r\n")
	l.expect(2, "+OK\r\n.")
}

type countingWaiter struct{ woken int }

func (w *countingWaiter) Writable() { w.woken++ }

// A slow command is pending when the permit expires.
func TestRequestsWaitForAPermitAndPendingOnesKeepTheirReplies(t *testing.T) {
	l := newTestLoop(t)
	permit, s, w := &Permit{}, l.server, &countingWaiter{}
	s.opt.Permit = permit
	permit.Set(Clock() + time.Hour)
	c := s.Conn(2, 0)
	peer := l.ready(7, "r1")
	c.Send(l, 1, ping, false, true)
	l.endIteration()
	pass := func() {
		l.endIteration()
		l.advance(permitPoll)
		l.endIteration()
	}

	permit.Set(0)
	permit.Await(Clock() + time.Hour)
	if s.Admits(1) {
		t.Fatal("a request is admitted without a permit")
	}
	s.Wait(w)
	l.write(c, 2) // from a sender that cannot wait
	if pass(); !strings.Contains(l.got[2], ReasonNoPermit) || w.woken > 0 || peer.aborted {
		t.Fatalf("the request got %q, the waiter was woken %d times, and the connection is closed: %v", l.got[2], w.woken, peer.aborted)
	}
	peer.send("+PONG\r\n")
	l.expect(1, "+PONG\r\n.")

	permit.Set(Clock() + time.Hour)
	if pass(); w.woken != 1 || !s.Admits(1) {
		t.Errorf("with a new permit, the waiter was woken %d times, or is not admitted", w.woken)
	}
	l.endIteration()
	permit.Set(0)
	s.Wait(w)
	permit.Await(0)
	if pass(); w.woken != 2 || !s.Admits(1) || c.Refusal() == nil {
		t.Errorf("when no permit is awaited any more, the waiter was woken %d times, or its request does not fail", w.woken)
	}
}

// The commands of a transaction are sent in one iteration. If only the later ones were sent, they would run outside it.
func TestPermitDoesNotChangeWithinAnIteration(t *testing.T) {
	l := newTestLoop(t)
	permit := &Permit{}
	l.server.opt.Permit = permit
	c := l.server.Conn(2, 0)
	l.ready(7, "r1")
	l.write(c, 1)
	permit.Set(Clock() + time.Hour)
	if l.write(c, 2); !strings.Contains(l.got[2], ReasonNoPermit) {
		t.Errorf("after %q, the next request got %q", l.got[1], l.got[2])
	}
}
