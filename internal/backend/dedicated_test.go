package backend

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

const (
	blpop      = "*3\r\n$5\r\nBLPOP\r\n$1\r\nk\r\n$1\r\n0\r\n"
	clientKill = "*4\r\n$6\r\nCLIENT\r\n$4\r\nKILL\r\n$2\r\nID\r\n$1\r\n"
)

// testHolder records its calls.
type testHolder struct {
	pushes []string
	lost   int
}

func (h *testHolder) Pushed(_ *Dedicated, b []byte) { h.pushes = append(h.pushes, string(b)) }
func (h *testHolder) Lost(*Dedicated)               { h.lost++ }

// newDedicatedLoop returns a testLoop with a dedicated connection that is ready.
func newDedicatedLoop(t *testing.T) (*testLoop, *testHolder, *Dedicated, *testPeer) {
	l, h := newTestLoop(t), &testHolder{}
	l.server.opt.Dedicated = 2
	d := l.server.Dedicated(2, 0, h)
	peer := l.ready(7, "r1")
	return l, h, d, peer
}

func (l *testLoop) expectDedicated(wantInUse, wantOpen int) {
	l.t.Helper()
	if inUse, open := l.server.DedicatedCount(); inUse != wantInUse || open != wantOpen {
		l.t.Errorf("%d of %d dedicated connections are in use, want %d of %d", inUse, open, wantInUse, wantOpen)
	}
}

func TestReturnedConnectionIsReused(t *testing.T) {
	l, h, d, peer := newDedicatedLoop(t)
	l.read(d.Conn(), 1)
	peer.send("$1\r\nv\r\n")
	l.expect(1, "$1\r\nv\r\n.")
	l.expectDedicated(1, 1)
	d.Return()
	l.expectDedicated(0, 1)
	if again := l.server.Dedicated(2, 0, h); again != d {
		t.Error("a new connection is opened")
	}
	if other := l.server.Dedicated(2, 3, h); other == d {
		t.Error("one connection serves two databases")
	}
	l.expectDedicated(2, 2)
	if l.server.Dedicated(3, 0, h) != nil {
		t.Error("the limit is exceeded")
	}
	d.Return()
	if l.server.Dedicated(3, 0, h) == nil {
		t.Error("an unused connection of another kind is not replaced")
	}
	l.expectDedicated(2, 2)
	if !peer.aborted {
		t.Error("the replaced connection is still open")
	}
}

func TestReturnWakesWaiters(t *testing.T) {
	l, _, d, _ := newDedicatedLoop(t)
	woken := 0
	l.server.Wait(waiterFunc(func() { woken++ }))
	d.Return()
	if woken != 1 {
		t.Errorf("woken %d times", woken)
	}
}

func TestConnectionWithPendingRequestIsNotReused(t *testing.T) {
	l, h, d, peer := newDedicatedLoop(t)
	l.write(d.Conn(), 1)
	d.Return()
	l.expectDedicated(0, 0)
	if !peer.aborted || h.lost != 0 || len(l.server.pendingKills) != 1 {
		t.Errorf("aborted %v, called %d times, pending kills %v", peer.aborted, h.lost, l.server.pendingKills)
	}
}

func TestBlockingRequestTimesOut(t *testing.T) {
	l, h, d, peer := newDedicatedLoop(t)
	d.SendBlocking(l, 1, []byte(blpop), true, 10*time.Second)
	l.advance(10 * time.Second)
	l.expect(1, "")
	l.advance(time.Second)
	peer.deliverAbort()
	l.refuseWitness()
	if got := l.outcome(1); !strings.HasPrefix(got, "!UNCERTAIN ") || h.lost != 1 {
		t.Errorf("late: %q, called %d times", got, h.lost)
	}
	l.expectDedicated(0, 0)
	if len(l.server.pendingKills) != 1 {
		t.Errorf("pending kills: %v", l.server.pendingKills)
	}
}

func TestBlockingRequestWithoutTimeout(t *testing.T) {
	l, _, d, peer := newDedicatedLoop(t)
	d.SendBlocking(l, 1, []byte(blpop), true, NoTimeout)
	for range 3 {
		l.advance(24 * time.Hour)
	}
	l.expect(1, "")
	peer.send("*-1\r\n")
	l.expect(1, "*-1\r\n.")
	d.Return()
	l.expectDedicated(0, 1)
}

func TestClosingBlockedConnectionFencesIt(t *testing.T) {
	l, _, d, peer := newDedicatedLoop(t)
	l.server.Conn(2, 0)
	shared := l.ready(8, "r1")
	shared.received = ""
	d.SendBlocking(l, 1, []byte(blpop), true, NoTimeout)
	d.Close()
	if !peer.aborted || shared.received != clientKill+"7\r\n" {
		t.Errorf("aborted %v; the server is sent %q", peer.aborted, shared.received)
	}
	shared.send(":1\r\n")
	if len(l.server.pendingKills) != 0 {
		t.Errorf("pending kills: %v", l.server.pendingKills)
	}
	l.expectDedicated(0, 0)
}

func TestClosingIdleDedicatedConnectionLeavesNoPendingKill(t *testing.T) {
	l, _, d, _ := newDedicatedLoop(t)
	d.Close()
	if len(l.server.pendingKills) != 0 {
		t.Errorf("pending kills: %v", l.server.pendingKills)
	}
}

// A write on a lost connection may still be executed until the server has killed that connection. So the
// kill must also come first on dedicated connections.
func TestDedicatedConnectionSendsKillFirst(t *testing.T) {
	l, _, d, peer := newDedicatedLoop(t)
	peer.received = ""
	l.server.addPendingKill(pendingKill{id: 3, runID: "r1"})
	l.read(d.Conn(), 2)
	if peer.received != clientKill+"3\r\n"+get {
		t.Errorf("sent %q", peer.received)
	}
}

func TestFreeConnectionIsNotReusedWithPendingKill(t *testing.T) {
	l, h, d, _ := newDedicatedLoop(t)
	d.Return()
	l.server.addPendingKill(pendingKill{id: 3, runID: "r1"})
	if l.server.Dedicated(2, 0, h) == d {
		t.Error("it is reused without a fence")
	}
}

func TestBlockedConnectionIsNotReusedWithPendingKill(t *testing.T) {
	l, h, d, peer := newDedicatedLoop(t)
	d.SendBlocking(l, 1, []byte(blpop), true, NoTimeout)
	l.server.addPendingKill(pendingKill{id: 3, runID: "r1"})
	peer.send("*-1\r\n")
	d.Return()
	if l.server.Dedicated(2, 0, h) == d {
		t.Error("it is reused without a fence")
	}
}

func TestLostDedicatedConnectionIsReportedAndNotRedialled(t *testing.T) {
	l, h, d, peer := newDedicatedLoop(t)
	l.write(d.Conn(), 1)
	peer.close()
	l.confirmKill(7, "r1")
	l.expect(1, lostWrite)
	if h.lost != 1 {
		t.Errorf("called %d times", h.lost)
	}
	l.expectDedicated(0, 0)
	l.advance(time.Minute)
	if n := len(l.dials); n != 0 {
		t.Errorf("dialled %d times", n)
	}
}

func TestFailedDialFailsDedicatedRequests(t *testing.T) {
	l, h := newTestLoop(t), &testHolder{}
	l.server.opt.Dedicated = 1
	d := l.server.Dedicated(2, 0, h)
	l.write(d.Conn(), 1)
	l.refuseDial()
	l.expect(1, unreachable)
	if h.lost != 1 {
		t.Errorf("called %d times", h.lost)
	}
	l.expectDedicated(0, 0)
}

func TestUnusedDedicatedConnectionIsClosed(t *testing.T) {
	l, _, d, peer := newDedicatedLoop(t)
	d.Return()
	l.advance(unusedTimeout)
	l.expectDedicated(0, 0)
	if !peer.aborted {
		t.Error("it is still connected")
	}
}

func TestHolderGetsCompletePushes(t *testing.T) {
	l, h := newTestLoop(t), &testHolder{}
	l.server.opt.Dedicated = 1
	d := l.server.Dedicated(3, 0, h)
	peer := l.acceptDial()
	peer.send("%0\r\n")
	peer.replyHandshake(7, "r1")
	l.read(d.Conn(), 1)
	push := ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"
	peer.send(push + push[:9])
	peer.send(push[9:] + "$1\r\nv\r\n")
	l.expect(1, "$1\r\nv\r\n.")
	if len(h.pushes) != 2 || h.pushes[0] != push || h.pushes[1] != push {
		t.Errorf("pushed: %q", h.pushes)
	}
	peer.send(fmt.Sprintf(">2\r\n$10\r\ninvalidate\r\n$%d\r\n", maxPush+1) + strings.Repeat("x", maxPush))
	peer.deliverAbort()
	if h.lost != 1 {
		t.Error("a push that is too large is accepted")
	}
}

func TestClosingAbortedConnectionFencesIt(t *testing.T) {
	l, _, d, peer := newDedicatedLoop(t)
	l.write(d.Conn(), 1)
	peer.h.HalfClosed() // Closed is called at the end of the iteration
	d.Close()
	peer.deliverAbort()
	l.refuseWitness()
	l.expect(1, "!UNCERTAIN node \"b\" (127.0.0.1:7002) of pool \"main\" is not used any more: the proxy is stopping: the command may have been executed"+orLater)
	if len(l.server.pendingKills) != 1 {
		t.Errorf("pending kills: %v", l.server.pendingKills)
	}
}

// CLIENT UNBLOCK is sent on another connection, so it may arrive after the reply. It could then unblock the next session
// that uses the connection.
func TestUnblockedConnectionIsNotReused(t *testing.T) {
	l, h, d, peer := newDedicatedLoop(t)
	d.SendBlocking(l, 1, []byte(blpop), true, NoTimeout)
	d.Unblock("ERROR", l)
	peer.send("*2\r\n$1\r\nk\r\n$1\r\nv\r\n")
	d.Return()
	if l.server.Dedicated(2, 0, h) == d {
		t.Error("it is reused")
	}
}

func TestPausedReplyIsNotLate(t *testing.T) {
	l, _, d, peer := newDedicatedLoop(t)
	l.read(d.Conn(), 1)
	peer.send("$4\r\nab")
	d.Pause()
	l.advance(time.Minute)
	d.Resume()
	l.advance(900 * time.Millisecond)
	if peer.aborted {
		t.Fatal("the connection was closed")
	}
	peer.send("cd\r\n")
	l.expect(1, "$4\r\nabcd\r\n.")
	l.read(d.Conn(), 2)
	l.advance(time.Second)
	if !peer.aborted {
		t.Error("deadlines do not pass any more")
	}
}
