package backend

import (
	"strings"
	"testing"
	"time"
)

// lateWriteLoop returns a loop on which the write with the number 1 has been without a reply for its whole timeout. The
// connection, whose id is 7, is closed. during is called half-way.
func lateWriteLoop(t *testing.T, during func(*testLoop)) *testLoop {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.advance(time.Second)
	l.write(c, 1)
	l.advance(500 * time.Millisecond)
	during(l)
	l.advance(500 * time.Millisecond)
	peer.deliverAbort()
	l.expect(1, "")
	return l
}

func TestLateWriteFailsWhenTheServerHasConfirmedTheKill(t *testing.T) {
	var witness *testPeer
	l := lateWriteLoop(t, func(l *testLoop) { witness = l.acceptWitness("r1") })
	if want := string(killRequest(pendingKill{id: 7})); witness.received != want {
		t.Fatalf("the witness sent %q, want %q", witness.received, want)
	}
	l.advance(2 * time.Second) // the server is busy
	l.expect(1, "")
	witness.send(":1\r\n")
	l.expect(1, lateWrite)
	l.advance(time.Second)
	if !witness.aborted || len(l.server.witnesses) != 0 {
		t.Error("the witness stays")
	}
}

func TestServerThatHangsDelaysAWriteByAQuarterOfItsTimeout(t *testing.T) {
	l := lateWriteLoop(t, func(*testLoop) {})
	l.advance(249 * time.Millisecond)
	l.expect(1, "")
	l.advance(time.Millisecond)
	l.expect(1, lateWrite+orLater)
}

// The timer of an idle connection is set for its next PING, which is due shortly before the write's deadline.
func TestWitnessConnectsEarlyOnAConnectionThatWasIdle(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	l.ready(7, "r1")
	l.advance(idlePing - 900*time.Millisecond)
	l.write(c, 1)
	l.advance(250 * time.Millisecond)
	if len(l.witnessDials) != 1 {
		t.Errorf("%d witnesses have dialled", len(l.witnessDials))
	}
}

func TestErrorSaysThatAWriteMayStillBeExecutedIfTheKillIsNotConfirmed(t *testing.T) {
	for name, answer := range map[string]func(*testLoop){
		"no connection":    (*testLoop).refuseWitness,
		"another process":  func(l *testLoop) { l.acceptWitness("r2") },
		"no run id":        func(l *testLoop) { l.acceptWitness("") },
		"no permission":    func(l *testLoop) { l.acceptWitness("r1").send("-NOPERM no\r\n") },
		"a script runs":    func(l *testLoop) { l.acceptWitness("r1").send("-BUSY script\r\n") },
		"an invalid reply": func(l *testLoop) { l.acceptWitness("r1").send("what\r\n") },
		"a closed witness": func(l *testLoop) { l.acceptWitness("r1").close() },
		"no reply":         func(l *testLoop) { l.acceptWitness("r1"); l.advance(patience*time.Second + 250*time.Millisecond) },
		"the proxy stops":  func(l *testLoop) { l.server.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			l := lateWriteLoop(t, func(*testLoop) {})
			answer(l)
			l.expect(1, lateWrite+orLater)
		})
	}
}

// A second connection carries the kill, but its process has ended, too. The loop only learns this after the witness has connected.
func TestWriteToAProcessThatHasEndedFailsSoonAfterTheConnectionWithItsKill(t *testing.T) {
	for name, c := range map[string]struct{ before, after func(*testLoop) }{
		"the witness was refused":         {(*testLoop).refuseWitness, func(l *testLoop) { l.acceptWitness("r2") }},
		"the witness has the new process": {func(l *testLoop) { l.acceptWitness("r2") }, func(*testLoop) {}},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTestLoop(t)
			l.server.ParallelConn(1)
			second := l.ready(8, "r1")
			conn := l.server.ParallelConn(0)
			first := l.ready(7, "r1")
			l.write(conn, 1)
			first.close()
			l.advance(250 * time.Millisecond)
			l.ready(9, "r2")
			c.before(l)
			l.expect(1, "")

			second.close()
			l.advance(250 * time.Millisecond)
			c.after(l)
			l.expect(1, lostWrite+orLater)
		})
	}
}

func TestWriteToAServerWithoutAFenceMayStillBeExecuted(t *testing.T) {
	l := newTestLoop(t)
	l.write(l.server.Conn(2, 0), 1)
	peer := l.acceptDial()
	peer.send("-NOPERM no\r\n-NOPERM no\r\n-NOPERM no\r\n")
	peer.close()
	l.expect(1, lostWrite+orLater)
}

func TestRetiredServerStillConfirmsTheKill(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	l.ready(7, "r1")
	l.write(c, 1)
	l.server.Retire("has left")
	l.expect(1, "")
	l.confirmKill(7, "r1")
	if got := l.outcome(1); !strings.HasPrefix(got, "!UNCERTAIN ") || strings.HasSuffix(got, orLater) {
		t.Errorf("got %q", got)
	}
}

func TestLateWriteDoesNotCostASlowCommandItsReply(t *testing.T) {
	for _, answers := range []bool{true, false} {
		l := newTestLoop(t)
		c := l.server.Conn(2, 0)
		peer := l.ready(7, "r1")
		c.Send(l, 1, []byte(get), false, true)
		l.write(c, 2)
		l.advance(time.Second)
		if answers {
			l.acceptWitness("r1")
		}
		l.advance(2 * time.Second)
		peer.send("$-1\r\n:1\r\n")
		l.expect(1, "$-1\r\n.")
		if answers {
			l.expect(2, ":1\r\n.")
		} else {
			l.expect(2, lateWrite+orLater)
		}
	}
}

func TestConnectionWithALateWriteIsClosedWhenNothingOnItIsInTime(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.read(c, 1)
	l.write(c, 2)
	l.advance(300 * time.Millisecond)
	l.read(c, 3)
	l.advance(400 * time.Millisecond)
	peer.send("$-1\r\n") // the connection is not silent
	l.advance(599 * time.Millisecond)
	if peer.aborted {
		t.Fatal("the connection is closed while a read is in time")
	}
	l.advance(time.Millisecond)
	peer.deliverAbort()
	l.confirmKill(7, "r1")
	l.expect(2, lateWrite)
}

// A client whose reply breaks off is disconnected, and learns nothing about its writes.
func TestIncompleteReplyFailsTogetherWithTheWritesBehindIt(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.read(c, 1)
	l.write(c, 2)
	peer.send("$5\r\nab")
	peer.close()
	l.expect(1, "$5\r\nab")
	l.confirmKill(7, "r1")
	l.expect(1, lostRead)
	l.expect(2, lostWrite)
}

// Without a fence, only the open connection keeps newer writes behind a late one.
func TestConnectionThatCannotBeKilledWaitsForItsLateWrite(t *testing.T) {
	for name, connect := range map[string]func(*testLoop) *testPeer{
		"no client id": func(l *testLoop) *testPeer {
			peer := l.acceptDial()
			peer.send("-NOPERM no\r\n-NOPERM no\r\n-NOPERM no\r\n")
			return peer
		},
		"a refused kill": func(l *testLoop) *testPeer {
			_ = l.server.killReplied(pendingKill{id: 6}, []byte("-NOPERM no\r\n"))
			return l.ready(7, "r1")
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTestLoop(t)
			c := l.server.Conn(2, 0)
			peer := connect(l)
			l.read(c, 1)
			l.write(c, 2)
			l.advance(700 * time.Millisecond)
			peer.send("$-1\r\n") // the connection is not silent
			l.advance(700 * time.Millisecond)
			if peer.aborted {
				t.Fatal("the connection is closed")
			}
			peer.send(":1\r\n")
			l.expect(2, ":1\r\n.")
		})
	}
}
