package backend

import (
	"strings"
	"testing"
	"time"
)

func TestNothingIsSentWithoutPermit(t *testing.T) {
	l := newTestLoop(t)
	permit := &Permit{}
	l.server.opt.Permit = permit
	permit.Set(Clock() + time.Hour)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	endIteration := func() {
		for _, f := range l.atEnd {
			f()
		}
		l.atEnd = nil
	}
	l.write(c, 1)
	l.write(c, 2)
	if n := len(l.atEnd); n != 1 {
		t.Errorf("%d checks for one iteration", n)
	}
	if endIteration(); peer.aborted {
		t.Fatal("the connection is closed although the permit is valid")
	}
	peer.send("+OK\r\n+OK\r\n")
	permit.Set(Clock() + time.Microsecond)
	l.write(c, 3)
	for permit.Valid() { // as if the process were suspended here
	}
	permit.Set(Clock() + time.Hour) // for a plan that came later
	if endIteration(); !peer.aborted {
		t.Fatal("the connection is open, so its output would be sent")
	}
	peer.deliverAbort()
	l.refuseWitness()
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
	l.write(c, 2)
	l.ready(7, "r1").send("+OK\r\n")
	l.expect(2, "+OK\r\n.")
}
