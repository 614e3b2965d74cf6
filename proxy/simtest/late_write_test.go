package simtest

import (
	"slices"
	"testing"
	"time"

	"ringmain/internal/ioloop/sim"
)

// overdueWrite makes a client set k to v1. The network holds the write back until its reply is late. At this moment, the
// proxy's connection to the server still works. overdueWrite returns this connection, which the proxy would close 15 ms later.
func overdueWrite(s *script) *holdConn {
	v := lateWrite(s)
	if v.closed {
		s.t.Fatal("the connection does not work any more")
	}
	return v
}

// lateWrite is like overdueWrite, but allows that the proxy has already closed the connection.
func lateWrite(s *script) *holdConn {
	a := s.connect("2")
	v := s.all[slices.IndexFunc(s.all, func(v *holdConn) bool { return v.loop == s.loops[0] })]
	v.holdIn = true
	began := s.w.Now()
	sendTo(s.t, a, "GET", "x")
	s.at(began, 100*time.Millisecond)
	sendTo(s.t, a, "GET", "y")
	s.at(began, 110*time.Millisecond)
	v.holdOut = true
	s.at(began, 120*time.Millisecond)
	sendTo(s.t, a, "SET", "k", "v1")
	s.at(began, 150*time.Millisecond)
	v.releaseReply()
	sendTo(s.t, a, "GET", "z") // keeps the connection open
	s.wantReply(a, "$-1")
	s.wantReply(a, "-CLUSTERDOWN ")   // after 300 ms, when the GET of y times out
	s.at(began, 335*time.Millisecond) // the SET has been late for 15 ms
	return v
}

// otherConnections has every way to connect a client so that its commands do not use the connection
// that overdueWrite returns.
var otherConnections = map[string]func(*script) *sim.Peer{
	"the other protocol": func(s *script) *sim.Peer { return s.connect("3") },
	"another loop": func(s *script) *sim.Peer {
		p := s.peerOf(s.t, 1)
		s.do(p, "GET", "warm")
		return p
	},
	"a watching client": func(s *script) *sim.Peer {
		p := s.connect("2")
		s.do(p, "WATCH", "other")
		return p
	},
}

// While a write that has timed out is still on its way, another client writes the same key on another connection. The proxy
// may refuse this second write. But if it acknowledges the second write, the late one must not be executed afterwards.
func TestLateWriteIsNotOvertakenOnAnotherConnection(t *testing.T) {
	for name, connect := range otherConnections {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(20) {
				s := newScriptWith(t, seed, options{servers: 1, loops: 2, dedicated: 4})
				b := connect(s)
				v := overdueWrite(s)
				write := func() string {
					if name == "a watching client" {
						s.do(b, "MULTI")
						s.do(b, "SET", "k", "v2")
						return s.do(b, "EXEC")
					}
					return s.do(b, "SET", "k", "v2")
				}
				acknowledged := write()[0] != '-'
				v.releaseOut()
				s.run(5 * time.Millisecond)
				v.releaseIn()
				s.run(time.Second)
				if acknowledged {
					s.wantStored("k", "v2")
				} else {
					s.wantStored("k", "v1")
				}
				if name != "a watching client" && write()[0] == '-' {
					t.Error("the server is still not used after the late reply")
				}
				if t.Failed() {
					t.Fatalf("with seed %d", seed)
				}
			}
		})
	}
}

// The connection with the late write is closed before the server has executed it.
func TestLateWriteOnAClosedConnectionIsNeverExecuted(t *testing.T) {
	for seed := range uint64(50) {
		s := newScriptWith(t, seed, options{servers: 1, loops: 2})
		b := otherConnections["another loop"](s)
		v := overdueWrite(s)
		s.run(100 * time.Millisecond)
		if !v.closed {
			t.Fatal("the silent connection is still used")
		}
		if got := s.do(b, "SET", "k", "v2"); got != "+OK\r\n" {
			t.Fatalf("with seed %d: SET returned %q", seed, got)
		}
		v.releaseOut()
		s.run(time.Second)
		s.wantStored("k", "v2")
		if t.Failed() {
			t.Fatalf("with seed %d", seed)
		}
	}
}
