package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/remote/erase"
	"ringmain/internal/state"
)

// StrayOrder is what an operator wants done about the strays of a durable pool.
type StrayOrder struct {
	// Delete is set to delete the strays. Otherwise, they go home.
	Delete bool `json:"delete,omitempty"`
	// From has the addresses of servers outside of the pool, whose keys also go home.
	From []string `json:"from,omitempty"`
	// Files makes the order a restore. Their keys go home in place of the strays, which stay. Rate then replaces the configured one.
	Files *move.Files `json:"files,omitempty"`
	Rate  int         `json:"rate,omitempty"`
	// Spare has the nodes whose strays do not go home, because a script may use them there.
	Spare []string `json:"spare,omitempty"`
	// Preview is set if the strays are only counted.
	Preview bool `json:"preview,omitempty"`
	// Withdraw takes back the earlier orders to bring strays home, and does nothing else. Senders set Preview, too.
	Withdraw bool `json:"withdraw,omitempty"`
}

// sendsHome reports whether the order is that of ringmain rehome --yes.
func (o *StrayOrder) sendsHome() bool { return !o.Delete && !o.Preview && o.Files == nil }

// TendStrays carries an order out. After an error that is no Refusal, it may be done in part, and can be given again. Only a preview
// and a restore end with ctx.
func (c *Controller) TendStrays(ctx context.Context, o StrayOrder) (*move.Strays, error) {
	var found *move.Strays
	err := c.request(ctx, func(c *Controller) (err error) {
		e := &errand{c: c, order: o, abandoned: func() bool { return (o.Preview || o.Files != nil) && ctx.Err() != nil }}
		found, err = e.run()
		return err
	})
	if err != nil { // Run may still be at work
		return nil, err
	}
	return found, nil
}

// errand is a StrayOrder in progress: rehome.go brings strays home, and discard.go deletes them. It takes the place of a move, so the
// layout stays, other requests wait, and operators steer it on the Board.
type errand struct {
	c         *Controller
	order     StrayOrder
	abandoned func() bool

	move *plannedMove
	// states is the result of roster.states at the beginning. Any failure or return of a server ends the errand.
	states string
	// owner finds the home of a key.
	owner func(key []byte) int
	// giveUp is zero until an operator cancels. The strays that have arrived by then may still be deleted until this time.
	giveUp time.Time
	// touched has the slots of the servers on which strays may have been deleted.
	touched []int
}

var errErrandCancelled = state.Refused("it was cancelled, and the remaining strays stay where they are")

func (e *errand) run() (*move.Strays, error) {
	c := e.c
	if !c.isDurable() || c.set.Moves == nil {
		return nil, state.Refused("only a durable pool keeps strays")
	}
	if e.order.Withdraw {
		return &move.Strays{Withdrawn: true}, c.withdrawRehome()
	}
	outside, err := e.examineOutside()
	if err != nil {
		return nil, err
	}
	pending := c.sweeper.pending
	if e.order.sendsHome() {
		c.sweeper.pending = c.allPending()
	}
	what, phase := e.describe()
	board := c.set.Moves.Board
	e.move = &plannedMove{c: c, what: what, keeps: true, superseded: e.abandoned}
	c.move = e.move
	board.Begin(what, c.set.Moves.Now())
	if e.order.Files != nil {
		board.Steer(move.Order{Rate: &e.order.Rate})
	}
	var found *move.Strays
	err = e.prepare()
	if err == nil {
		board.Update(func(s *move.Status) { *s = move.Status{Change: s.Change, Since: s.Since, Phase: phase} })
		if e.order.Delete {
			found, err = e.discard()
		} else {
			found, err = e.rehome(outside)
		}
	}
	if errors.Is(err, ErrCancelled) {
		c.sweeper.pending = pending
	}
	err = e.conclude(found, err)
	return found, err
}

func (e *errand) describe() (what string, phase move.Phase) {
	switch {
	case e.order.Files != nil && e.order.Preview:
		return move.CheckFiles, move.Searching
	case e.order.Files != nil:
		return move.RestoreFiles, move.Restoring
	case e.order.Preview:
		return move.CountStrays, move.Searching
	case e.order.Delete:
		return move.DeleteStrays, move.Searching
	}
	return move.RehomeStrays, move.Rehoming
}

// prepare waits for the sweep, so that every key in the wrong place is a stray.
func (e *errand) prepare() (err error) {
	c := e.c
	if err := e.move.awaitSweep(); err != nil {
		return err
	}
	if err := c.checkKeptAreGone(); err != nil {
		return err
	}
	if len(c.inUse()) == 0 {
		return state.Refused("no node is in use: ringmain servers " + c.set.Pool + " shows what they wait for")
	}
	if !e.order.Preview {
		// To a proxy with another layout, these keys are no strays.
		if err := cmp.Or(e.move.await(c.agreement.othersAreBack), c.agreement.checkAlone(), c.refuseOutsiders()); err != nil {
			return err
		}
	}
	e.move.keeps = false // from here on, await deals with a cancellation
	e.states = c.states()
	e.owner, err = c.owners.of(c.layout())
	return err
}

// await looks after the servers until a condition holds. After a cancellation, it lifts the rate and waits a little longer, because a
// stray that stays beside its copy would return if a client deleted the copy.
func (e *errand) await(done func() bool) error {
	c := e.c
	var ended error
	err := e.move.await(func() bool {
		if board := c.set.Moves.Board; board.Cancelled() && e.giveUp.IsZero() {
			e.giveUp = c.world.Now().Add(recovery)
			board.Steer(move.Order{Rate: new(0)})
		}
		switch {
		case c.states() != e.states:
			ended = errStatesChanged
		case !e.giveUp.IsZero() && c.world.Now().After(e.giveUp):
			ended = ErrCancelled
		}
		return ended != nil || done()
	})
	return cmp.Or(err, ended)
}

// inSteps calls step until it is done, between the other work of the Controller, and at the rate of moves. step returns its work for
// Board.Spend.
func (e *errand) inSteps(step func() (work float64, done bool, err error)) error {
	c := e.c
	var failed error
	var due time.Time
	err := e.await(func() bool {
		if c.world.Now().Before(due) && e.giveUp.IsZero() {
			return false
		}
		for until := c.world.Now().Add(cleaningTime); c.world.Now().Before(until); {
			work, done, err := step()
			if done || err != nil {
				failed = err
				return true
			}
			if pause := c.sweeper.spend(work); pause > 0 {
				due = c.world.Now().Add(pause)
				break
			}
		}
		return false
	})
	return cmp.Or(err, failed)
}

// erase deletes strays. It uses the Controller's connection, so no server executes this after a later move has put such a key there.
func (e *errand) erase(why erase.Reason, server, database int, keys []string) error {
	c := e.c
	defer c.pin(server)()
	if !slices.Contains(e.touched, server) {
		e.touched = append(e.touched, server)
	}
	return c.aboutNode(server, c.eraser(server, database).Keys(why, keys...))
}

// aboutNode adds the name of a server to an error, which may be nil.
func (c *Controller) aboutNode(server int, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("node %q: %w", c.servers[server].Name, err)
}

// unsearched returns the names of the servers that are out.
func (e *errand) unsearched() (nodes []string) {
	for _, i := range e.c.layout().InOrder() {
		if s := &e.c.servers[i]; s.state != up {
			nodes = append(nodes, s.Name)
		}
	}
	return nodes
}

// recount has the sweep count the strays again where their number may have changed. After a success, it waits for that, so that the
// operator's next command finds the new numbers. found may be nil.
func (e *errand) recount(found *move.Strays, err error) {
	c := e.c
	stale := e.touched
	if e.order.sendsHome() && !c.sweeper.pending.IsZero() { // settlePending relies on the numbers
		stale = c.inUse()
	}
	if err == nil {
		for _, s := range found.Sources {
			for _, i := range c.inUse() { // a server without a weight can have the name of another
				if !s.Outside && c.servers[i].Name == s.Node && int64(c.servers[i].strays) != s.Keys {
					stale = append(stale, i)
				}
			}
		}
	}
	for _, i := range stale {
		if s := &c.servers[i]; s.state == up {
			s.unsearched = true
			s.retry = c.world.Now()
		}
	}
	if err == nil {
		e.move.keeps = true
		_ = e.move.awaitSweep() // the order is carried out, and the sweep goes on by itself
	}
}

// conclude has the remaining strays counted, publishes the outcome, and returns the error for the operator. found may be nil.
func (e *errand) conclude(found *move.Strays, err error) error {
	c := e.c
	board := c.set.Moves.Board
	if err != nil && e.order.Files != nil && e.abandoned() { // the files have gone with the command
		err = ErrCancelled
	}
	outcome := outcomeOf(err)
	e.recount(found, err)
	c.move = nil
	board.Update(func(s *move.Status) {
		s.Phase = outcome
		s.Note = ""
		if outcome == move.Failed {
			s.Note = err.Error()
		}
	})
	if found != nil && !e.order.Preview {
		total := found.Total()
		c.set.Log.Info("the work on strays has ended", "pool", c.set.Pool, "change", e.move.what, "outcome", outcome,
			"strays", total.Keys, "copied", total.Copied, "conflicts", total.Conflicts, "note", board.Status().Note)
	}
	switch {
	case errors.Is(err, ErrCancelled) && e.order.Files != nil:
		return state.Refused("the restore was cancelled")
	case errors.Is(err, ErrCancelled):
		return errErrandCancelled
	case err == nil, e.order.Files != nil, errors.Is(err, state.ErrStopping), errors.As(err, new(state.Refusal)):
		return err
	}
	return fmt.Errorf("%w. The remaining strays stay until you run the command again", err)
}
