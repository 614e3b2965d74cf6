package topology

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/state"
)

// A plannedMove changes the layout, in one attempt or several. attempt.go has the steps of an attempt, copy.go the copy of the keys,
// and switch.go the switch. Package move does the copying, and its DESIGN.md has the protocol.

// Moves is what a Controller needs to keep keys. Any goroutine may call its functions.
type Moves struct {
	Board *move.Board
	// Open is move.Open. It completes the Way to each server, of which only the address and the name are set.
	Open func(move.Job) (*move.Copier, error)
	// Clock returns the time for Board.Spend, and Now the time of day, which the World of a fleet does not know.
	Clock func() time.Duration
	Now   func() time.Time
	// Forgets reports whether a cache has chosen not to copy keys.
	Forgets func() bool
	// MaxPause returns how long a Seal may take.
	MaxPause func() time.Duration
	// KeepData is nil if no server can keep its data.
	KeepData *KeepData
	// Sentinels is nil unless the pool has Sentinel.
	Sentinels Sentinels
}

// ErrCancelled is the error for a change that an operator has cancelled.
var ErrCancelled = state.Refused("the move was cancelled, and all keys are where they were")

const (
	// maxAttempts limits how often a move begins.
	maxAttempts = 5
	// recovery is how long an interrupted move waits for the servers that have failed.
	recovery = 10 * time.Second
	// poll is how often a waiting move looks at its copier.
	poll = 10 * time.Millisecond
)

// errForgets is the error for a drain that cannot keep the keys.
var errForgets = state.Refused("the keys cannot be copied")

// change is a planned change of the layout.
type change struct {
	// next has the servers that join in the slots joins, and empty slots where servers leave.
	next  state.Layout
	joins []int
	// replaced is the slot of the server whose data the only joining one may have, or -1.
	replaced int
	// drains is set if the change is pointless unless it keeps the keys.
	drains bool
}

// plannedMove is a change of the layout that is in progress. It is part of a request, and ends its turn whenever it waits.
type plannedMove struct {
	// what names the move for operators. intent is as in Declaration.
	what   string
	intent *state.ListChange
	// plan returns the change from the present layout. Each attempt calls it again.
	plan func() (*change, error)
	// insists is set if a cache that forgets its keys must get the layout although servers fail: it tries again, and a new server
	// that does not answer joins as one that is out.
	insists bool
	// superseded reports whether the move has become pointless. It may be nil.
	superseded func() bool

	c     *Controller
	phase state.MovePhase
	keeps bool // it tries to copy the keys, and is on the Board
	// leavesData is set if a server leaves with its data.
	leavesData bool
	// takesAll is set once a key has moved to a server for which the sample had none.
	takesAll bool
	// admitted is set if admitStops has let a primary hand over during the present attempt, which then does not count.
	admitted bool
	// denied is what the servers have refused in the middle of the previous attempt, or nil.
	denied error
	// outsiders is what allFollow has found. If there are any, it does not search again before searchOutsiders.
	outsiders       []state.Outsider
	searchOutsiders time.Time
}

// moveResult is what remains to be known of a move while its leftovers are swept.
type moveResult struct {
	began   bool   // it has begun for the present request
	forgot  bool   // it could not copy its keys
	lost    string // says whose keys it has left behind
	outcome move.Phase
}

// phase returns how far the present move has got.
func (c *Controller) phase() state.MovePhase {
	if c.move == nil {
		return state.Settled
	}
	return c.move.phase
}

// carryOut makes a move, of which only the fields up to superseded are set.
func (c *Controller) carryOut(m *plannedMove) error {
	m.c = c
	if err := m.mayBegin(); err != nil { // so that a change that is refused has no effect
		return err
	}
	c.move = m
	moves := c.set.Moves
	m.keeps = moves != nil && !moves.Forgets()
	if !m.keeps {
		err := m.changeAtOnce()
		c.move = nil
		return err
	}
	moves.Board.Begin(m.what, moves.Now())
	if !m.leavesData { // a successor that lacks moves.keep_data would take the intent up, and empty the server
		c.intent = m.intent
	}
	c.lastMove.began = true
	c.lastMove.lost = ""
	err := m.persist()
	m.conclude(err)
	return err
}

// mayBegin returns an error if the move is refused before its first attempt. The turn can end in between.
func (m *plannedMove) mayBegin() error {
	c := m.c
	ch, err := m.plan()
	if err == nil {
		err = c.checkKeepData(ch.next)
	}
	if err != nil || len(c.leavingWithData(ch.next.Servers)) == 0 {
		return err
	}
	m.leavesData = true
	c.move = m
	defer func() { c.move = nil }()
	return c.refuseDirectClients(ch.next, m.adviseOnClients)
}

// changeAtOnce makes the change without the keys.
func (m *plannedMove) changeAtOnce() error {
	c := m.c
	giveUp := c.world.Now().Add(recovery)
	for {
		if m.insists && c.hasLeftovers() { // a server can have returned with some
			if err := m.awaitSweep(); err != nil {
				return err
			}
		}
		err := m.try()
		if err == nil || !m.insists || !isPassing(err) || c.world.Now().After(giveUp) {
			return err
		}
		if err := m.awaitRecovery(0); err != nil {
			return err
		}
	}
}

// persist makes attempts that keep the keys, until one succeeds or a further one is pointless.
func (m *plannedMove) persist() error {
	c := m.c
	for attempts := 1; ; attempts++ {
		answering := c.countUp()
		m.admitted = false
		err := m.awaitSweep()
		if err == nil {
			err = m.try()
		} else if isPassing(err) { // the sweep waits for a server, which may also rule out the change
			_, refused := m.plan()
			err = cmp.Or(refused, err)
		}
		if errors.Is(err, errOutsiders) {
			attempts--
			c.set.Moves.Board.Update(func(s *move.Status) { s.Phase = move.Preparing })
			continue
		}
		if m.admitted {
			attempts--
		}
		if err == nil || !isPassing(err) && !RestsOnSilence(err) || attempts == maxAttempts {
			return err
		}
		m.takesAll = m.takesAll || errors.Is(err, move.ErrUnexpected)
		c.set.Log.Warn("the move begins again", "pool", c.set.Pool, "change", m.what, "cause", err)
		c.set.Moves.Board.Update(func(s *move.Status) {
			s.Phase = move.Preparing
			s.Note = "it has begun again: " + err.Error()
		})
		if RestsOnSilence(err) {
			err = m.sitOutSilence()
		} else {
			err = m.awaitRecovery(answering)
		}
		if err != nil {
			return err
		}
	}
}

// try makes one attempt.
func (m *plannedMove) try() error {
	m.c.removeFormer()
	ch, err := m.plan()
	if err != nil {
		return err
	}
	ch.next = ch.next.WithAnchorOf(m.c.layout())
	a := &attempt{c: m.c, move: m, change: ch}
	err = a.run()
	if isFinal := errors.Is(err, state.ErrStopping) || outcomeOf(err) != move.Failed; !isFinal && m.c.turns.isInterrupted() {
		return fmt.Errorf("no key has moved: %w", errInterrupted) // err may blame a server for that
	}
	return err
}

// awaitRecovery pauses, and waits a while longer if fewer servers are up than answering.
func (m *plannedMove) awaitRecovery(answering int) error {
	c := m.c
	began := c.world.Now()
	return m.await(func() bool {
		waited := c.world.Now().Sub(began)
		return waited > min(c.set.Interval, time.Second) && c.countUp() >= answering || waited > recovery
	})
}

// conclude ends the move. The sweep goes on, and publishes the outcome afterwards.
func (m *plannedMove) conclude(err error) {
	c := m.c
	if c.intent != nil {
		c.intent = nil
		if !errors.Is(err, state.ErrStopping) {
			c.agreement.commitRequests()
		}
	}
	c.move = nil
	result := &c.lastMove
	result.outcome = outcomeOf(err)
	c.set.Moves.Board.Update(func(s *move.Status) {
		if result.outcome == move.Failed {
			s.Note = err.Error()
		} else if s.Forgotten == 0 && !s.Incomplete && !result.forgot {
			s.Note = result.lost
		}
		s.Phase = move.Sweeping
		s.Examined = 0
	})
	c.sweeper.report()
}

// outcomeOf returns the last phase of a move with this result.
func outcomeOf(err error) move.Phase {
	switch {
	case errors.Is(err, ErrCancelled), errors.Is(err, ErrSuperseded):
		return move.Cancelled
	case err == nil, errors.Is(err, errForgets), errors.As(err, new(unfinished)):
		return move.Done
	}
	return move.Failed
}

// isPassing reports whether another attempt can succeed although nobody does anything.
func isPassing(err error) bool {
	return !errors.As(err, new(state.Refusal)) && !errors.As(err, new(unfinished)) && !errors.Is(err, state.ErrStopping) && !errors.Is(err, move.ErrImpossible) &&
		!errors.Is(err, move.ErrDenied)
}

// unfinished is the error for a change that has left work for an operator.
type unfinished struct{ error }

// await lets the others have their turns until a condition holds, which it checks in a turn of its own. Requests wait meanwhile.
func (m *plannedMove) await(done func() bool) error {
	c := m.c
	for c.pause(0); ; c.pause(poll) {
		switch {
		case c.isStopping():
			return state.ErrStopping
		case m.keeps && c.set.Moves.Board.Cancelled():
			return ErrCancelled
		case m.superseded != nil && m.superseded():
			return ErrSuperseded
		case done():
			return nil
		}
	}
}

// awaitSweep waits until no server in use has leftovers, and all strays are counted. It gives up if the sweep waits for a server that is out, because only a
// request, which waits meanwhile, may bring that server back.
func (m *plannedMove) awaitSweep() error {
	c := m.c
	var out error
	err := m.await(func() bool {
		if !c.needsSweep() {
			return true
		}
		if c.hasLeftovers() && !c.sweeper.securing.IsZero() {
			m.admitStops()
		}
		out = c.sweeper.checkUnsecured()
		return out != nil
	})
	return cmp.Or(err, out)
}
