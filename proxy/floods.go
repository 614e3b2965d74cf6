package proxy

import "time"

// Some clients send commands for seconds without waiting for replies, for example to import data. They flood Ringmain:
// each time Ringmain reads from them, more commands have arrived. If Ringmain sent all these commands to the servers at
// once, the commands of other clients would have to wait. So while other clients are active, the flooding clients take
// turns, and each can send only a few commands in its turn.

const (
	// A client floods Ringmain if it has sent floodStreak commands without ever waiting for all replies in between.
	floodStreak = 1000
	// floodBatch is how many commands a flooding client may send to the servers in one turn.
	floodBatch = 64
	// floodTurn is the minimum duration of a turn.
	floodTurn = 200 * time.Microsecond
	// When a client that does not flood has sent a command, the flooding clients take turns for the time activeFor.
	activeFor = 50 * time.Millisecond
)

// floodTurns has the flooding clients of an event loop, while they take turns.
type floodTurns struct {
	flooding      *Session   // the client whose turn it is, or nil
	turnFirstSlot uint64     // the number of the reply slot for this client's first command in its turn
	waiting       []*Session // the clients that wait for their turn
}

// noteStreak finds out whether the client floods Ringmain. It is called when the session has executed commands.
// caughtUp is set if the client had waited for all earlier replies before it sent these commands.
//
// noteStreak counts the commands since the client last waited for all replies. It begins to count when Ringmain has to
// stop reading from the client, for example because too many replies are pending. So a client does not flood if it
// sends many commands, but only a few at a time.
func (s *Session) noteStreak(caughtUp bool, commands int) {
	if s.gone {
		return
	}
	if caughtUp {
		s.endStreak()
		if peers := s.core.Peers; peers.floods.Load() > 0 {
			peers.othersActiveAt.Store(s.core.loop.Now().UnixNano())
		}
	}
	if s.streak == 0 && !s.waits.has(inputPaused) {
		return
	}
	before := s.streak
	s.streak += commands
	if before < floodStreak && s.streak >= floodStreak {
		s.core.Peers.floods.Add(1)
	}
}

// endStreak is called when the client has waited for all replies or has disconnected.
func (s *Session) endStreak() {
	if s.streak >= floodStreak {
		s.core.Peers.floods.Add(-1)
	}
	s.streak = 0
}

// mayFlood is called for a client that floods Ringmain. It reports whether the session may execute one more command
// now. If not, the session continues when its turn comes.
func (s *Session) mayFlood() bool {
	c := s.core
	if c.loop.Now().UnixNano()-c.Peers.othersActiveAt.Load() > int64(activeFor) {
		return true
	}
	if c.flooding == nil {
		c.beginFloodTurn(s)
	}
	if c.flooding == s && s.replies.tail-c.turnFirstSlot < floodBatch {
		return true
	}
	if !s.waitsForTurn {
		s.waitsForTurn = true
		c.waiting = append(c.waiting, s)
	}
	return false
}

// beginFloodTurn begins the turn of a flooding client.
func (c *Core) beginFloodTurn(s *Session) {
	c.flooding, c.turnFirstSlot = s, s.replies.tail
	c.loop.After(floodTurn, c.endFloodTurn)
}

// endFloodTurn ends the current turn. The next turn is for the client that has waited longest.
func (c *Core) endFloodTurn() {
	c.flooding = nil
	for c.flooding == nil && len(c.waiting) > 0 {
		s := c.waiting[0]
		c.waiting[0] = nil
		c.waiting = c.waiting[1:]
		s.waitsForTurn = false
		if !s.gone {
			c.beginFloodTurn(s)
			s.resumeInput()
		}
	}
}
