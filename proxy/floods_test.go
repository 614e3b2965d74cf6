package proxy

import (
	"strings"
	"testing"
	"time"

	"ringmain/proxy/fairness"
	"ringmain/proxy/session"
)

// floodScene has a client that floods Ringmain: it has sent fairness.FloodStreak commands without waiting for all replies.
type floodScene struct{ *scene }

func newFloodScene(t *testing.T) floodScene {
	f := floodScene{newScene(t)}
	*private[int](f.s, "replyEstimate") = 5
	for !private[fairness.FloodClient](f.s, "flood").Floods() {
		f.sendAll()
		f.reply(1)
	}
	f.client.kept = 1 // more of its commands have arrived already
	return f
}

// sendAll sends more GETs than the session may execute at once, and returns how many replies are pending.
func (f floodScene) sendAll() int {
	f.sends(strings.Repeat("GET a\r\n", 2*session.MaxPendingReplies))
	return f.s.Pending()
}

// reply lets the server answer the oldest n commands.
func (f floodScene) reply(n int) {
	for range n {
		f.server("$1\r\nx\r\n")
	}
	f.client.takeOutput()
}

// pass advances the clock.
func (f floodScene) pass(d time.Duration) {
	f.loop.now = f.loop.now.Add(d)
	f.loop.runTimers()
}

func TestFloodingClientsTakeTurnsWhileOthersAreActive(t *testing.T) {
	f := newFloodScene(t)
	if n := f.sendAll(); n != session.MaxPendingReplies {
		t.Errorf("alone, the client can have %d replies pending, want %d", n, session.MaxPendingReplies)
	}

	other := f.newClient(2)
	other.sends("PING\r\n")
	f.reply(session.MaxPendingReplies)
	if n := f.sendAll(); n != fairness.FloodBatch {
		t.Errorf("beside another client, it can send %d commands in its turn, want %d", n, fairness.FloodBatch)
	}
	f.reply(fairness.FloodBatch)
	if n := f.sendAll(); n != 0 {
		t.Errorf("it can send %d more commands in the same turn, want 0", n)
	}
	f.pass(fairness.FloodTurn)
	if n := f.sendAll(); n != fairness.FloodBatch {
		t.Errorf("it can send %d commands in its next turn, want %d", n, fairness.FloodBatch)
	}

	f.pass(2 * fairness.ActiveFor)
	if n := f.sendAll(); n != session.MaxPendingReplies {
		t.Errorf("when the other client has been idle for a while, it can have %d replies pending, want %d", n, session.MaxPendingReplies)
	}
}

func TestClientsThatSendLittleAtATimeDoNotFlood(t *testing.T) {
	f := floodScene{newScene(t)}
	f.sends("GET a\r\n")
	for range 2 * fairness.FloodStreak { // one reply is always pending
		f.sends("GET a\r\n")
		f.reply(1)
	}
	if private[fairness.Floods](f.core.Peers, "floods").Clients() != 0 {
		t.Error("a client that never has more than two replies pending counts as flooding")
	}
}

func TestDisconnectedClientsNoLongerFlood(t *testing.T) {
	f := newFloodScene(t)
	if n := private[fairness.Floods](f.core.Peers, "floods").Clients(); n != 1 {
		t.Errorf("%d clients flood, want 1", n)
	}
	f.s.Closed(nil)
	if n := private[fairness.Floods](f.core.Peers, "floods").Clients(); n != 0 {
		t.Errorf("%d clients flood after the only one has left, want 0", n)
	}
}
