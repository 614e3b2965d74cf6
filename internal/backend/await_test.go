package backend

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/ioloop"
)

const testWait = 10 * time.Second

// newWaitingLoop returns a loop whose pool waits, and its ready shared connection, which has the id 7 at the process r1.
func newWaitingLoop(t *testing.T) (*testLoop, *Conn, *testPeer) {
	l := newTestLoop(t)
	l.server.opt.Wait = testWait
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	peer.send("+PONG\r\n")
	return l, c, peer
}

// answerQuestions answers the questions of a witness for the time d.
func (l *testLoop) answerQuestions(witness *testPeer, d time.Duration, reply string) {
	const step = 50 * time.Millisecond
	for ; d > 0; d -= step {
		if l.advance(step); witness.received != "" {
			witness.received = ""
			witness.send(reply)
		}
	}
}

// standStill moves the clock as if the process were stopped for the time d, and then runs the timers that are due.
func (l *testLoop) standStill(d time.Duration) {
	l.now = l.now.Add(d)
	l.advance(0)
}

func TestLateRepliesAreAwaitedInAPoolThatWaits(t *testing.T) {
	l, c, peer := newWaitingLoop(t)
	suspected, w := 0, &countingWaiter{}
	l.server.opt.Suspect = func(bool) { suspected++ }
	l.read(c, 1)
	l.write(c, 2)
	l.advance(time.Second)
	if suspected != 1 || c.Ready() {
		t.Errorf("at the deadline, the health checks were told %d times, and further commands need not wait: %v", suspected, c.Ready())
	}
	l.server.Wait(w)
	l.advance(testWait - 2*time.Second)
	if f := c.Refusal(); f != nil || peer.aborted || l.server.Down() {
		t.Fatalf("the refusal is %v, and the connection is closed: %v", f, peer.aborted)
	}
	peer.send("$1\r\nv\r\n:1\r\n")
	l.expect(1, "$1\r\nv\r\n.")
	l.expect(2, ":1\r\n.")
	if !c.Ready() || w.woken != 1 {
		t.Errorf("after the replies, the connection is ready: %v; the waiter was woken %d times", c.Ready(), w.woken)
	}
}

func TestAwaitingEndsAtTheLongerOfWaitAndSlow(t *testing.T) {
	for slow, limit := range map[bool]time.Duration{false: testWait, true: 30 * time.Second} {
		l, c, _ := newWaitingLoop(t)
		c.Send(l, 1, []byte(get), false, slow)
		l.advance(limit - time.Millisecond)
		l.expect(1, "")
		l.advance(time.Millisecond)
		l.expect(1, strings.Replace(lateRead, "1s", limit.String(), 1))
	}
}

func TestAwaitedSlowCommandExcusesItsServerOnlyForItsOwnTimeout(t *testing.T) {
	l, c, _ := newWaitingLoop(t)
	opt := l.server.opt
	opt.Slow = 2 * time.Second
	c.Send(l, 1, []byte(get), false, true)
	l.advance(opt.Slow)
	if l.expect(1, ""); opt.Facts.Slow() {
		t.Error("the command still counts as slow")
	}
}

func TestSlowServerGetsOneSpareConnectionAndOneQuestionAtATime(t *testing.T) {
	l, c, _ := newWaitingLoop(t)
	l.server.opt.Spares, l.server.opt.LargeReply = 3, LargeReply
	l.server.CountSwitches(new(uint32))
	l.write(c, 1)
	l.advance(500 * time.Millisecond)
	spare := l.acceptDial()
	if l.advance(450 * time.Millisecond); len(l.witnessDials) > 0 {
		t.Error("a witness has connected before the deadline")
	}
	l.advance(50 * time.Millisecond)
	witness := l.acceptWitness("r1")
	l.advance(2500 * time.Millisecond)
	if spare.aborted || len(l.dials)+len(l.witnessDials) > 0 || witness.received != string(request("CLIENT LIST ID 7")) {
		t.Errorf("the spare connection is closed: %v; %d more dials; the witness has sent %q",
			spare.aborted, len(l.dials)+len(l.witnessDials), witness.received)
	}
}

func TestDeadConnectionToAServerThatAnswersIsReplaced(t *testing.T) {
	for reply, dead := range map[string]bool{
		"$17\r\nid=7 flags=N db=0\r\n": true, "$0\r\n\r\n": true, "-NOPERM no\r\n": true,
		"$17\r\nid=7 flags=b db=0\r\n": false, "-BUSY Redis is busy running a script\r\n": false,
	} {
		l, c, peer := newWaitingLoop(t)
		l.write(c, 1)
		l.advance(time.Second)
		l.answerQuestions(l.acceptWitness("r1"), time.Second, reply)
		if peer.aborted != dead {
			t.Errorf("the witness gets %q, and the connection is closed: %v", reply, peer.aborted)
		}
	}
}

func TestWitnessWithoutAnAnswerConnectsAgain(t *testing.T) {
	l, c, peer := newWaitingLoop(t)
	l.write(c, 1)
	l.advance(time.Second)
	first := l.acceptWitness("r1")
	l.advance(3500 * time.Millisecond)
	l.answerQuestions(l.acceptWitness("r1"), time.Second, "+PONG\r\n")
	if !first.aborted || !peer.aborted {
		t.Errorf("closed are the witness's first connection: %v; the dead one: %v", first.aborted, peer.aborted)
	}
}

func TestAwaitedRequestDelaysNoDrain(t *testing.T) {
	l, c, peer := newWaitingLoop(t)
	l.read(c, 1)
	drained := false
	l.server.Drain(AllDatabases, func() { drained = true })
	l.advance(time.Second)
	if peer.deliverAbort(); !drained {
		t.Error("the drain goes on")
	}
}

func TestLateHandshakeIsAwaitedUnlessTheServerAnswersOthers(t *testing.T) {
	l, _, _ := newWaitingLoop(t)
	l.read(l.server.Conn(2, 1), 1)
	peer := l.acceptDial()
	if l.advance(3 * time.Second); peer.aborted {
		t.Fatal("the handshake was given up")
	}
	l.expect(1, "")
	if l.answerQuestions(l.acceptWitness("r1"), time.Second, "+PONG\r\n"); !peer.aborted {
		t.Error("the dead connection stays")
	}
}

func TestStallOfTheLoopCountsTowardsNoDeadline(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.read(c, 1)
	l.now = l.now.Add(time.Minute)
	l.read(c, 2) // input comes before timers
	l.advance(700 * time.Millisecond)
	peer.send("$-1\r\n")
	l.expect(1, "$-1\r\n.")
	l.advance(300 * time.Millisecond)
	l.expect(2, lateRead)
}

func TestLoopThatIsAlwaysLateStillNoticesASilentServer(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	l.ready(7, "r1")
	l.read(c, 1)
	for range 8 {
		l.standStill(time.Second)
	}
	l.expect(1, lateRead)
}

func TestStallOfTheLoopFailsNoAttemptToConnect(t *testing.T) {
	l := newTestLoop(t)
	l.server.opt.Suspect = func(bool) { t.Error("the server is blamed") }
	l.read(l.server.Conn(2, 0), 1)
	l.standStill(2 * time.Second)
	h := l.dials[0]
	l.dials = nil
	h.Opened(nil, ioloop.ErrDialTimeout)
	peer := l.acceptDial()
	if l.standStill(2 * time.Second); peer.aborted {
		t.Fatal("the handshake was given up")
	}
	peer.replyHandshake(7, "r1")
	peer.send("$-1\r\n")
	l.expect(1, "$-1\r\n.")
}

func TestSlowHandshakeGetsMoreTimeAtEachAttempt(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	for attempts := 1; !c.Ready(); attempts++ {
		if attempts > 3 {
			t.Fatal("a handshake of 1.5 s is never completed")
		}
		peer := l.acceptDial()
		if l.advance(1500 * time.Millisecond); !peer.aborted {
			peer.replyHandshake(7, "r1")
		}
		peer.deliverAbort()
	}
}

func TestStallOfTheLoopDoesNotCountAgainstAHeldReply(t *testing.T) {
	g := newGateScene(t)
	g.write(g.c, 1)
	echo := g.primary.barrier()
	g.primary.send(":1\r\n")
	if g.standStill(2 * minHold); g.primary.aborted || g.server.opt.Facts.IsMute(replicaX.Address) {
		t.Fatalf("the connection is closed: %v; otherwise, the replica is mute", g.primary.aborted)
	}
	g.x.send(echo)
	g.expect(1, ":1\r\n.")
}

func TestOwnConnectionsOfAPoolThatWaitsKeepTheirHandshakeThroughAShortStall(t *testing.T) {
	l := newTestLoop(t)
	l.server.opt.Wait, l.server.opt.FailAtOnce = testWait, true
	l.read(l.server.Conn(2, 0), 1)
	peer := l.acceptDial()
	l.advance(time.Second)
	l.expect(1, silent)
	if l.advance(time.Second); peer.aborted {
		t.Error("the handshake was given up")
	}
	if l.advance(time.Second); !peer.aborted {
		t.Error("the handshake goes on")
	}
}

func TestKeptHandshakeOutlastsTheRequestsThatWaitForIt(t *testing.T) {
	l := newTestLoop(t)
	l.server.opt.KeepsHandshake, l.server.opt.FailAtOnce = true, true
	c := l.server.Conn(2, 0)
	l.read(c, 1)
	peer := l.acceptDial()
	l.advance(l.server.opt.Connect)
	l.expect(1, silent)
	if l.advance(time.Second); peer.aborted {
		t.Fatal("the handshake was given up")
	}
	if peer.replyHandshake(7, "r1"); !c.Ready() {
		t.Error("the connection is not ready")
	}
}
