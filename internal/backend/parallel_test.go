package backend

import (
	"strings"
	"testing"
	"time"
)

func TestParallelConnectionsFenceEachOther(t *testing.T) {
	l := newTestLoop(t)
	first, second := l.server.ParallelConn(0), l.server.ParallelConn(1)
	if first == second || first != l.server.Conn(2, 0) || second != l.server.ParallelConn(1) {
		t.Fatal("ParallelConn returns the wrong connections")
	}
	peer1, peer2 := l.ready(7, "r1"), l.ready(8, "r1")
	l.write(first, 1)
	if peer1.received != incr || peer2.received != "" {
		t.Errorf("sent %q and %q", peer1.received, peer2.received)
	}
	peer1.close()
	l.write(second, 2)
	if want := "*4\r\n$6\r\nCLIENT\r\n$4\r\nKILL\r\n$2\r\nID\r\n$1\r\n7\r\n" + incr; peer2.received != want {
		t.Errorf("the other connection sent %q, want %q", peer2.received, want)
	}
	peer2.send(":1\r\n")
	l.expect(1, lostWrite)
}

func TestStalledComparesAgeOfOldestRequest(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.ParallelConn(0)
	peer := l.ready(7, "r1")
	l.advance(time.Second)
	if c.Stalled(0) {
		t.Error("stalled with nothing pending")
	}
	l.read(c, 1)
	l.advance(10 * time.Millisecond)
	if c.Stalled(11*time.Millisecond) || !c.Stalled(10*time.Millisecond) {
		t.Error("Stalled does not respect the given time")
	}
	peer.send("+OK\r\n")
	if c.Stalled(0) {
		t.Error("stalled after the reply")
	}
}

func TestExpectClosesConnectionsToOtherProcesses(t *testing.T) {
	l := newTestLoop(t)
	changed := 0
	l.server.opt.Changed = func() { changed++ }
	c := l.server.ParallelConn(0)
	peer := l.ready(7, "r1")
	l.server.Expect("r1")
	l.read(c, 1)
	peer.send("+OK\r\n")
	l.expect(1, "+OK\r\n.")
	l.server.Expect("r2")
	peer.deliverAbort()
	peer = l.acceptDial()
	peer.replyHandshake(8, "r1")
	if changed != 1 || !peer.aborted {
		t.Errorf("called %d times, aborted: %v", changed, peer.aborted)
	}
	l.server.Expect("")
	peer = l.ready(9, "r1")
	l.read(c, 2)
	if !strings.HasSuffix(peer.received, get) {
		t.Errorf("sent %q", peer.received)
	}
}

func TestBackoffIsConfigurable(t *testing.T) {
	l := newTestLoop(t)
	l.server.opt.Backoff = Backoff{Min: 10 * time.Millisecond, Max: 100 * time.Millisecond}
	l.server.ParallelConn(0)
	peer := l.ready(7, "r1")
	l.advance(100 * time.Millisecond)
	peer.close()
	for _, pause := range []time.Duration{0, 10, 20, 40, 80, 100, 100} {
		if pause > 0 {
			l.advance(pause*time.Millisecond - 1)
			if len(l.dials) != 0 {
				t.Fatalf("dialled before %d ms", pause)
			}
			l.advance(1)
		}
		l.refuseDial()
	}
}
