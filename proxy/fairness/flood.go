package fairness

import (
	"sync/atomic"
	"time"

	"ringmain/internal/ioloop"
)

// Some clients send commands for seconds without waiting for replies, for example to import data. They flood Ringmain:
// each time Ringmain reads from them, more commands have arrived. If Ringmain sent all these commands to the servers at
// once, the commands of other clients would have to wait. So while other clients are active, the flooding clients take
// turns, and each can send only a few commands in its turn.

const (
	// A client floods Ringmain if it has sent FloodStreak commands without ever waiting for all replies in between.
	FloodStreak = 1000
	// FloodBatch is how many commands a flooding client may send to the servers in one turn.
	FloodBatch = 64
	// FloodTurn is the minimum duration of a turn.
	FloodTurn = 200 * time.Microsecond
	// When a client that does not flood has sent a command, the flooding clients take turns for the time ActiveFor.
	ActiveFor = 50 * time.Millisecond
)

// Floods is the state of all loops. Any goroutine may use it.
type Floods struct {
	// floods is the number of clients that flood Ringmain. While there are such clients,
	// othersActiveAt is the time of the latest command from any other client, in Unix nanoseconds.
	floods         atomic.Int32
	othersActiveAt atomic.Int64
}

// Clients returns how many clients flood Ringmain.
func (s *Floods) Clients() int { return int(s.floods.Load()) }

// FloodClient is the state of one client. The zero value does not flood.
type FloodClient struct {
	streak       uint16 // the number of commands since the client last waited for all replies, up to FloodStreak
	waitsForTurn bool   // the client is in Turns.waiting
}

// Floods reports whether the client floods Ringmain. If so, it needs Turns.Admits for each command.
func (c *FloodClient) Floods() bool { return c.streak >= FloodStreak }

// Turns has the flooding clients of an event loop, while they take turns. Only this loop may use it.
type Turns struct {
	shared        *Floods
	loop          ioloop.Loop
	flooding      *FloodClient // the client whose turn it is, or nil
	turnFirstSlot uint64       // the number of the reply slot for this client's first command in its turn
	waiting       []waiter     // the clients that wait for their turn
}

type waiter struct {
	s      Session
	client *FloodClient
}

// NewTurns returns the Turns of a loop.
func NewTurns(shared *Floods, loop ioloop.Loop) Turns { return Turns{shared: shared, loop: loop} }

// Note finds out whether the client floods Ringmain. It is called when the session has executed commands.
// caughtUp is set if the client had waited for all earlier replies before it sent these commands, and paused if Ringmain
// has stopped reading from it.
//
// Note counts the commands since the client last waited for all replies. It begins to count when Ringmain has to
// stop reading from the client, for example because too many replies are pending. So a client does not flood if it
// sends many commands, but only a few at a time.
func (t *Turns) Note(c *FloodClient, caughtUp, paused bool, commands int) {
	if caughtUp {
		t.EndStreak(c)
		if t.shared.floods.Load() > 0 {
			t.shared.othersActiveAt.Store(t.loop.Now().UnixNano())
		}
	}
	if c.streak == 0 && !paused || c.Floods() {
		return
	}
	if c.streak = uint16(min(int(c.streak)+commands, FloodStreak)); c.Floods() {
		t.shared.floods.Add(1)
	}
}

// EndStreak is called when the client has waited for all replies or has disconnected.
func (t *Turns) EndStreak(c *FloodClient) {
	if c.Floods() {
		t.shared.floods.Add(-1)
	}
	c.streak = 0
}

// Admits is called for a client that floods Ringmain. It reports whether the session may execute one more command
// now. If not, the session continues when its turn comes.
func (t *Turns) Admits(s Session, c *FloodClient) bool {
	if t.loop.Now().UnixNano()-t.shared.othersActiveAt.Load() > int64(ActiveFor) {
		return true
	}
	if t.flooding == nil {
		t.begin(s, c)
	}
	if t.flooding == c && s.NextSlot()-t.turnFirstSlot < FloodBatch {
		return true
	}
	if !c.waitsForTurn {
		c.waitsForTurn = true
		t.waiting = append(t.waiting, waiter{s, c})
	}
	return false
}

// begin begins the turn of a flooding client.
func (t *Turns) begin(s Session, c *FloodClient) {
	t.flooding, t.turnFirstSlot = c, s.NextSlot()
	t.loop.After(FloodTurn, t.end)
}

// end ends the current turn. The next turn is for the client that has waited longest.
func (t *Turns) end() {
	t.flooding = nil
	for t.flooding == nil && len(t.waiting) > 0 {
		w := t.waiting[0]
		t.waiting[0] = waiter{}
		t.waiting = t.waiting[1:]
		w.client.waitsForTurn = false
		if !w.s.Gone() {
			t.begin(w.s, w.client)
			w.s.ResumeInput()
		}
	}
}
