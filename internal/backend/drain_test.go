package backend

import (
	"strings"
	"testing"
	"time"
)

const (
	leftRead  = `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "main" no longer serves these keys`
	leftWrite = `!UNCERTAIN node "b" (127.0.0.1:7002) of pool "main" no longer serves these keys: the command may have been executed`
	unblock7  = "*4\r\n$6\r\nCLIENT\r\n$7\r\nUNBLOCK\r\n$1\r\n7\r\n$5\r\nERROR\r\n"
)

// drain drains a database. The result becomes true when this is done.
func (l *testLoop) drain(database int) *bool {
	done := new(bool)
	l.server.Drain(database, func() {
		if *done {
			l.t.Error("called twice")
		}
		*done = true
	})
	return done
}

// expectDrained checks whether draining is done.
func (l *testLoop) expectDrained(done *bool, want bool) {
	l.t.Helper()
	if *done != want {
		l.t.Errorf("drained: %v", *done)
	}
}

func TestDrainWaitsForPendingRequests(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.expectDrained(l.drain(AllDatabases), true) // nothing is pending
	l.write(c, 1)
	done := l.drain(0)
	l.expectDrained(l.drain(5), true) // another database
	l.write(c, 2)                     // new requests are still sent
	peer.send(":1\r\n")
	l.expect(1, ":1\r\n.")
	l.expectDrained(done, false)
	peer.send("+PONG\r\n")
	l.expectDrained(done, true)
	peer.send(":2\r\n")
	l.expect(2, ":2\r\n.")
	l.advance(time.Minute)
}

func TestDrainWaitsForLateReplyOrClosesConnection(t *testing.T) {
	for _, answers := range []bool{true, false} {
		l := newTestLoop(t)
		c := l.server.Conn(2, 0)
		peer := l.ready(7, "r1")
		l.write(c, 1)
		l.advance(500 * time.Millisecond)
		l.read(c, 2)
		l.advance(400 * time.Millisecond)
		peer.send("") // so that the connection stays open for another second
		done := l.drain(0)
		if answers {
			peer.send(":1\r\n")
			l.advance(700 * time.Millisecond) // the read is late
			l.expectDrained(done, false)
			peer.send("$1\r\nv\r\n+PONG\r\n")
			l.expectDrained(done, true)
			continue
		}
		l.advance(time.Second)
		l.expectDrained(done, false) // the pending kill is only known when the connection is closed
		peer.deliverAbort()
		l.advance(0)
		l.expectDrained(done, true)
		if len(l.server.pendingKills) != 1 {
			t.Errorf("pending kills: %v", l.server.pendingKills)
		}
	}
}

func TestDrainWaitsForPendingKillOfAbortedConnection(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.write(c, 1)
	peer.h.HalfClosed()
	done := l.drain(0)
	l.expectDrained(done, false)
	peer.deliverAbort()
	l.refuseWitness()
	l.expect(1, lostWrite+orLater)
	l.advance(0)
	l.expectDrained(done, true)
	if len(l.server.pendingKills) != 1 {
		t.Errorf("pending kills: %v", l.server.pendingKills)
	}
}

func TestDrainWaitsForUnsentRequests(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	l.write(c, 1)
	done := l.drain(0)
	peer := l.ready(7, "r1")
	peer.send(":1\r\n")
	l.expectDrained(done, false)
	peer.send("+PONG\r\n")
	l.expectDrained(done, true)
	l.expect(1, ":1\r\n.")
}

func TestUnsentRequestsFailWhenTheirKeysMove(t *testing.T) {
	l := newTestLoop(t)
	l.write(l.server.Conn(2, 0), 1)
	l.write(l.server.Conn(2, 15), 2)
	l.server.DropUnsent(15)
	l.expect(2, `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "main" no longer serves these keys`)
	l.ready(7, "r1").send(":1\r\n")
	l.expect(1, ":1\r\n.")
}

func TestGivenUpRequestsAreNotSentLater(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	l.write(c, 1)
	l.server.GiveUp(0, func() {})
	l.expect(1, leftRead)
	if peer := l.ready(7, "r1"); strings.Contains(peer.received, incr) {
		t.Errorf("sent %q", peer.received)
	}
}

// The connection itself keeps the order within database 0.
func TestGivingUpClosesOnlyBusyConnectionsToOtherDatabases(t *testing.T) {
	l := newTestLoop(t)
	c0, c5 := l.server.Conn(2, 0), l.server.Conn(3, 5)
	peer0, peer5 := l.ready(7, "r1"), l.acceptDial()
	peer5.replyHandshakeInDB(8, "r1")
	l.write(c0, 1)
	l.server.GiveUp(5, func() {})
	l.write(c5, 2)
	l.server.GiveUp(0, func() {})
	l.server.GiveUp(6, func() {})
	if peer0.aborted || peer5.aborted {
		t.Errorf("closed: database 0 %v, database 5 %v", peer0.aborted, peer5.aborted)
	}
}

func TestGivenUpRequestIsKilledBeforeALaterOneToDatabase0(t *testing.T) {
	l := newTestLoop(t)
	c0, c5 := l.server.Conn(2, 0), l.server.Conn(3, 5)
	peer0, peer5 := l.ready(7, "r1"), l.acceptDial()
	peer5.replyHandshakeInDB(8, "r1")
	l.write(c5, 1)
	done := false
	if l.server.GiveUp(5, func() { done = true }); done {
		t.Error("done before the pending kill")
	}
	if peer5.deliverAbort(); !done {
		t.Error("not done")
	}
	l.write(c0, 2)
	if want := string(killRequest(pendingKill{id: 8})) + incr; peer0.received != want {
		t.Errorf("sent %q, want %q", peer0.received, want)
	}
}

func TestDrainClosesIdleDedicatedConnections(t *testing.T) {
	for _, free := range []bool{false, true} {
		l, h, d, peer := newDedicatedLoop(t)
		want := 1
		if free {
			d.Return()
			want = 0
		}
		l.expectDrained(l.drain(5), true) // another database
		l.expectDedicated(want, 1)
		l.expectDrained(l.drain(0), true)
		l.expectDedicated(0, 0)
		if h.lost != want || !peer.aborted || len(l.server.pendingKills) != 0 {
			t.Errorf("called %d times, aborted %v, pending kills %v", h.lost, peer.aborted, l.server.pendingKills)
		}
	}
}

func TestDrainingDedicatedConnectionClosesAfterReply(t *testing.T) {
	l, h, d, peer := newDedicatedLoop(t)
	l.write(d.Conn(), 1)
	first, second := l.drain(0), l.drain(AllDatabases)
	if !d.Draining() || h.lost != 0 {
		t.Errorf("ending %v, called %d times", d.Draining(), h.lost)
	}
	peer.send(":1\r\n")
	l.expect(1, ":1\r\n.")
	l.expectDrained(first, true)
	l.expectDrained(second, true)
	l.expectDedicated(0, 0)
	if h.lost != 1 {
		t.Errorf("called %d times", h.lost)
	}
	l.advance(time.Minute)
}

// returnOnReply returns the dedicated connection when its reply arrives.
type returnOnReply struct{ d *Dedicated }

func (r returnOnReply) Reply(uint64, []byte, bool) { r.d.Return() }
func (returnOnReply) Failed(uint64, *Failure)      {}

// A client waits in BLPOP. The drain ends the wait with CLIENT UNBLOCK, and the client then returns its connection.
func TestConnectionReturnedWhileDrainingIsNotReused(t *testing.T) {
	l, h, d, peer := newDedicatedLoop(t)
	d.SendBlocking(returnOnReply{d}, 1, []byte(blpop), true, time.Second)
	l.server.Conn(2, 0)
	shared := l.ready(8, "r1")
	done := l.drain(0)
	if shared.received != unblock7 {
		t.Errorf("sent %q", shared.received)
	}
	peer.send("*-1\r\n")
	l.expectDrained(done, true)
	l.expectDedicated(0, 0)
	if h.lost != 0 {
		t.Errorf("called %d times", h.lost)
	}
}

func TestDrainWaitsForTransaction(t *testing.T) {
	l, h, d, peer := newDedicatedLoop(t)
	for seq := range uint64(3) { // MULTI, INCR, EXEC
		l.write(d.Conn(), seq)
	}
	done := l.drain(0)
	peer.send("+OK\r\n+QUEUED\r\n")
	l.expectDrained(done, false)
	peer.send("*1\r\n:1\r\n")
	l.expect(2, "*1\r\n:1\r\n.")
	l.expectDrained(done, true)
	if h.lost != 1 {
		t.Errorf("called %d times", h.lost)
	}
}

func TestDrainUnblocksClientsOrClosesConnection(t *testing.T) {
	for _, answers := range []bool{true, false} {
		l, h, d, peer := newDedicatedLoop(t)
		l.server.Conn(2, 0)
		shared := l.ready(8, "r1")
		shared.received = ""
		d.SendBlocking(l, 1, []byte(blpop), true, NoTimeout)
		done := l.drain(0)
		if shared.received != unblock7 {
			t.Errorf("sent %q", shared.received)
		}
		if answers {
			shared.send(":1\r\n")
			peer.send("-UNBLOCKED x\r\n")
			l.expect(1, "-UNBLOCKED x\r\n.")
			l.expectDrained(done, true)
			continue
		}
		shared.send(":0\r\n")
		shared.received = ""
		l.advance(unblockRetry)
		if shared.received != unblock7 {
			t.Errorf("sent %q after an unsuccessful CLIENT UNBLOCK", shared.received)
		}
		l.expectDrained(done, false)
		l.advance(time.Second)
		l.expectDrained(done, true)
		l.expect(1, "")
		if h.lost != 1 || len(l.server.pendingKills) != 1 || !peer.aborted {
			t.Errorf("called %d times, pending kills %v, aborted %v", h.lost, l.server.pendingKills, peer.aborted)
		}
		l.advance(250 * time.Millisecond) // the shared connection does not answer
		l.confirmKill(7, "r1")
		l.expect(1, leftWrite)
	}
}

func TestDrainWaitsForDedicatedHandshake(t *testing.T) {
	l, h := newTestLoop(t), &testHolder{}
	l.server.opt.Dedicated = 1
	d := l.server.Dedicated(2, 0, h)
	l.write(d.Conn(), 1)
	done := l.drain(0)
	peer := l.ready(7, "r1")
	l.expectDrained(done, false)
	peer.send(":1\r\n")
	l.expect(1, ":1\r\n.")
	l.expectDrained(done, true)
	l.expectDedicated(0, 0)
}

func TestDrainTimesOutDuringDedicatedDial(t *testing.T) {
	l, h := newTestLoop(t), &testHolder{}
	l.server.opt.Dedicated, l.server.opt.Connect = 1, time.Minute
	d := l.server.Dedicated(2, 0, h)
	d.SendBlocking(l, 1, []byte(blpop), true, NoTimeout)
	done := l.drain(0)
	l.advance(time.Second)
	l.expectDrained(done, true)
	l.expect(1, leftRead)
	if h.lost != 1 {
		t.Errorf("called %d times", h.lost)
	}
}

func TestHeldServerAdmitsNothingUntilRelease(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	woken := 0
	l.server.Hold()
	l.server.Wait(waiterFunc(func() { woken++ }))
	for _, size := range []int{0, 1, 1 << 20} {
		if l.server.Admits(size) {
			t.Errorf("%d bytes are admitted", size)
		}
	}
	l.read(c, 1) // sent without asking Admits
	peer.send("$1\r\nv\r\n")
	if l.server.Admits(1) || !l.server.Held() || woken != 0 {
		t.Errorf("admitted or woken (%d)", woken)
	}
	l.server.Release()
	if !l.server.Admits(1) || l.server.Held() || woken != 1 {
		t.Errorf("not admitted, or woken %d times", woken)
	}
	l.server.Release()
	l.server.Wait(waiterFunc(func() { woken++ }))
	if l.server.Release(); woken != 1 {
		t.Error("Release of a server that is not held wakes waiters")
	}
}

const otherProcess = `!CLUSTERDOWN node "b" (127.0.0.1:7003) of pool "main" was restarted or replaced`

// A server has moved, and its new address must lead to the process with the run id r2. At first, the process r3 answers
// there.
func TestNothingIsSentToUnexpectedProcess(t *testing.T) {
	for name, begin := range map[string]func(l *testLoop) *Conn{
		"a shared connection":     func(l *testLoop) *Conn { return l.server.Conn(2, 0) },
		"one to another database": func(l *testLoop) *Conn { return l.server.Conn(2, 5) },
		"a dedicated connection":  func(l *testLoop) *Conn { return l.server.Dedicated(2, 0, &testHolder{}).Conn() },
	} {
		l := newTestLoop(t)
		l.server.opt.Dedicated = 1
		changed := 0
		l.server.opt.Changed = func() { changed++ }
		l.server.Move(otherAddress, "r2")
		acceptAs := func(runID string) *testPeer { // accepts a connection as the process with the run id
			peer := l.acceptDial()
			peer.replyHandshake(7, runID)
			if strings.HasSuffix(peer.received, select5) {
				peer.send("+OK\r\n")
			}
			return peer
		}
		c := begin(l)
		l.write(c, 1)
		peer := acceptAs("r3")
		l.expect(1, otherProcess)
		if strings.Contains(peer.received, incr) || changed != 1 {
			t.Errorf("%s: sent %q, called %d times", name, peer.received, changed)
		}
		if c.dedicated != nil {
			c = l.server.Dedicated(2, 0, &testHolder{}).Conn()
		} else {
			l.write(c, 2)
			l.expect(2, otherProcess)
		}
		peer = acceptAs("r2")
		l.write(c, 3)
		peer.send(":1\r\n")
		l.expect(3, ":1\r\n.")
		if changed != 1 {
			t.Errorf("%s: called %d times", name, changed)
		}
	}
}

func TestMoveToOtherProcessAtSameAddressReconnects(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.write(c, 1)
	l.server.Move("127.0.0.1:7002", "r2")
	peer.deliverAbort()
	if !peer.aborted || l.server.RunID() != "r2" {
		t.Errorf("aborted %v, run id %q", peer.aborted, l.server.RunID())
	}
	l.acceptWitness("r2")
	if got := l.outcome(1); !strings.HasPrefix(got, "!UNCERTAIN ") {
		t.Errorf("%q", got)
	}
	l.ready(3, "r2")
}

func TestSetDownFailsUnsentRequests(t *testing.T) {
	for name, state := range map[string]func(l *testLoop){
		"dialling": func(*testLoop) {},
		"waiting":  func(l *testLoop) { l.server.Disconnect("moves") },
	} {
		l, h := newTestLoop(t), &testHolder{}
		l.server.opt.Dedicated = 1
		c, d := l.server.Conn(2, 0), l.server.Dedicated(2, 0, h)
		l.advance(0)
		state(l)
		l.write(c, 1)
		l.write(d.Conn(), 2)
		l.server.SetDown("does not answer")
		down := `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "main" is down: it does not answer`
		l.expect(1, down)
		l.expect(2, down)
		if h.lost != 1 {
			t.Errorf("%s: called %d times", name, h.lost)
		}
		l.server.SetDown("")
		l.server.Move("127.0.0.1:7002", "")
		l.write(c, 3)
		for len(l.dials) > 1 { // the dial of the dedicated connection is no longer needed
			l.dials = l.dials[1:]
		}
		peer := l.ready(7, "r1")
		peer.send(":1\r\n")
		l.expect(3, ":1\r\n.")
	}
}
