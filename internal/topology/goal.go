package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/move"
	"ringmain/internal/state"
)

// ErrOverruled is the error for a Goal that must be given up, because continuing would undo what an operator has done since.
var ErrOverruled = state.Refused("ringmain servers has changed the list in the meantime")

// Approach takes the next step towards a goal, unless leftovers are still being deleted. It returns what remains, or nil if the
// goal is reached. If the step fails, the error is also in the Trouble of the result. After any other error, the result is nil.
func (c *Controller) Approach(ctx context.Context, g state.Goal) (*state.Goal, error) {
	type result struct {
		rest *state.Goal
		err  error
	}
	var r result
	if err := c.request(ctx, func(c *Controller) error { r.rest, r.err = c.approach(g); return nil }); err != nil {
		return nil, err
	}
	if errors.Is(r.err, state.ErrStopping) {
		return nil, r.err
	}
	return r.rest, r.err
}

// HasReached reports whether the layout in force is that of a configuration. It is false if ctx or the Controller ends first.
func (c *Controller) HasReached(ctx context.Context, file state.Layout) bool {
	var has bool
	err := c.request(ctx, func(c *Controller) error { has = c.layout().Reaches(file); return nil })
	return err == nil && has
}

// approach does the work of Approach in a task's turn.
func (c *Controller) approach(g state.Goal) (rest *state.Goal, err error) {
	if !g.LeadsThrough(c.list()) {
		return nil, ErrOverruled
	}
	wanted := g.Hashing
	g.Hashing.Databases = c.hashing.Databases // these change last, because that needs all servers
	step, more := state.NextStep(c.list(), g.To, func(slot int) bool { return c.servers[slot].state != up })
	if next := (state.Layout{Hashing: g.Hashing, Servers: c.list()}); g.Hashing != c.hashing && (!more || c.checkValid(next) == nil) {
		step, more = state.ListChange{Action: state.Rehash, Name: g.Hashing.String(), Hashing: g.Hashing}, true // first, if the weights allow it
	}
	switch undecided := slices.IndexFunc(c.servers, func(s server) bool { return s.unknownData && !s.stranger && state.Entry(g.To, s.Name).Has(s.Address) }); {
	case undecided >= 0: // each further step could leave more keys without a server
		err = state.Refused(fmt.Sprintf("node %q is not in use: it %s", c.servers[undecided].Name, c.clause(undecided)))
	case c.hasLeftovers() && more, !more && c.sweeper.swept != nil && c.keptKeys():
	case !more && wanted != c.hashing:
		err = c.setDatabases(wanted.Databases)
	case !more:
		return nil, nil
	default:
		err = c.stepTowards(g, step)
	}
	rest = &state.Goal{From: state.WithKeys(c.list()), To: g.To, Hashing: wanted}
	if err != nil {
		StopGoal(rest, err)
	}
	return rest, err
}

// stepTowards takes the next step towards a goal. If a server leaves with its data, all keys move at once instead: a step that adds a
// node would sweep that server, and one that replaces it would need a node with room for all its keys.
func (c *Controller) stepTowards(g state.Goal, step state.ListChange) error {
	to := g.Layout()
	if named, _ := c.keepSetting(); len(named) > 0 || len(c.leavingWithData(g.To)) > 0 {
		to.Servers = state.AfterSteps(c.list(), g.To)
	}
	if err := c.checkKeepData(to); err != nil {
		return err
	}
	if len(c.leavingWithData(g.To)) > 0 {
		steps := state.Steps(c.list(), g.To)
		if step = steps[0]; step.Action != state.SetReplicas && (len(steps) > 1 || g.Hashing != c.hashing) {
			return c.changeListAtOnce(to)
		}
	}
	if err := c.changeList(step, true); err != nil {
		return fmt.Errorf("%v: %w", step, err)
	}
	return nil
}

// StopGoal notes in a goal why its next step has failed, and whether it waits for an operator.
func StopGoal(g *state.Goal, err error) {
	g.Trouble, g.Paused = err.Error(), NeedsOperator(err)
	g.Unconfirmed = g.Paused && state.IsForcible(err)
}

// NeedsOperator reports whether a change must not be tried again unasked after this error, because it was cancelled, or would copy
// keys in vain.
func NeedsOperator(err error) bool {
	return errors.Is(err, ErrCancelled) || errors.Is(err, move.ErrImpossible)
}
