package topology

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/state"
)

// A drain *vacates* a server: its keys move to the homes on their next choices, like in any change of the layout. If a cache cannot
// keep the keys, or has chosen not to, it reroutes them instead, as after a failure.

// drainAction is the Action of a ListChange that only stands in Declaration.Intent.
const drainAction = "drain"

// refillRetry is the pause before the Controller tries again to give a server its keys back.
const refillRetry = 15 * time.Second

// drain takes a server out of use. Commands that are pending on this server can finish.
func (c *Controller) drain(i int) error {
	if err := c.mayDrain(i); err != nil {
		return err
	}
	if name := c.servers[i].Name; c.servers[i].vacated {
		c.servers[i].drained = true
		c.serve()
		c.publishStatus(i)
		return nil
	} else if m := c.set.Moves; m != nil && !m.Forgets() {
		intent := &state.ListChange{Action: drainAction, Name: name}
		err := c.carryOut(&plannedMove{what: "drain " + name, intent: intent, plan: func() (*change, error) {
			next := c.layout()
			next.Vacated = slices.Sorted(slices.Values(append(next.Vacated, i)))
			return &change{next: next, replaced: -1, drains: true}, cmp.Or(c.mayDrain(i), c.checkInUse(next, nil))
		}})
		if err == nil {
			c.servers[i].since = c.world.Now()
			c.publishStatus(i)
		}
		if !errors.Is(err, errForgets) {
			return aboutServer("is not drained", err)
		}
		if err := c.mayDrain(i); err != nil {
			return err
		}
	}
	if err := c.takeOutAsPlanned(i, state.Drained); err != nil {
		return err
	}
	c.log(i).Info("server is drained, its keys are rerouted", "epoch", c.epoch)
	return nil
}

// takeOutAsPlanned takes a server of a cache out of use once its pending commands have finished, and reroutes its keys. New commands
// wait meanwhile. After an error, the server is still in use.
func (c *Controller) takeOutAsPlanned(i int, why state.Code) error {
	s := &c.servers[i]
	c.epoch++
	if err := c.markOthers(i, c.epoch); err != nil {
		return err
	}
	c.world.Hold(i, c.view(), []state.Vacated{{Server: i}})
	s.state, s.condition, s.since = rerouted, state.Condition{Code: why}, c.world.Now()
	if s.vacated { // it has no keys
		s.state = unserved
	}
	s.drained = s.drained || why == state.Drained
	c.beginRecord(s)
	c.serve()
	c.publishStatus(i)
	return nil
}

// aboutServer turns the error of a move into a clause about a server, if it is a Refusal.
func aboutServer(clause string, err error) error {
	if r := (state.Refusal{}); errors.As(err, &r) {
		return state.Refused(clause + ": " + r.Reason)
	}
	return err
}

// mayDrain returns a Refusal if a server cannot be drained now.
func (c *Controller) mayDrain(i int) error {
	s := &c.servers[i]
	switch {
	case s.drained:
		return state.Refusal{Reason: "is drained already", Done: true}
	case s.vacated:
	case s.state != up:
		return state.Refused("is out already: it " + c.clause(i) + ". To keep it out, drain it when it is back")
	case c.ended != "":
		return state.Refused("cannot be drained: " + c.ended + "; correct this, then restart Ringmain")
	case c.frozen:
		return state.Refused("cannot be drained: " + frozenReason + ": try again in a few seconds")
	case c.isDurable() && c.countInUse() < 2:
		return state.Refused("cannot be drained, because no other server is in use: add one first")
	case c.isDurable():
		return c.agreement.mayDrainDurable()
	case c.maxOut() == 0:
		return state.Refused("cannot be drained: " + c.tooMany() + ". Raise this setting, then run ringmain reload")
	case c.countOut() >= c.maxOut():
		return state.Refused("cannot be drained: " + c.tooMany() + ". Try again when another server is back in use")
	}
	return nil
}

// undrain puts a drained server back into use.
func (c *Controller) undrain(i int) error {
	s := &c.servers[i]
	if !s.drained && !s.vacated {
		return state.Refusal{Reason: "is not drained, so there is nothing to undo", Done: true}
	}
	if s.drained = false; s.state != up {
		s.condition = state.Condition{Code: state.Undrained}
	}
	if down := c.latest[i].down; !down.IsZero() {
		s.condition = down
	}
	c.agreement.commitRequests()
	c.publishStatus(i)
	if !c.latest[i].down.IsZero() {
		return state.Refused("is no longer drained, but stays out: it " + c.clause(i) + ". Ringmain uses it as soon as it works")
	}
	if s.state != up && c.staysOutToStop(i) {
		return state.Refused("is no longer drained, but stays out: it " + c.clause(i))
	}
	if s.state != up && !c.putBack(i) {
		if s.unknownData {
			return state.Refused("is no longer drained, but stays out: it " + c.clause(i))
		}
		return fmt.Errorf("node %q is no longer drained, but not in use yet: Ringmain keeps trying", s.Name)
	}
	if !s.vacated {
		return nil
	}
	return aboutServer("has not got its keys back", c.refill(i))
}

// refill gives a vacated server its keys back. If only an operator can make that succeed, the server stays drained.
func (c *Controller) refill(i int) error {
	err := c.carryOut(&plannedMove{what: "undrain " + c.servers[i].Name, plan: func() (*change, error) {
		if s := &c.servers[i]; s.state != up {
			return nil, fmt.Errorf("node %q %s", s.Name, c.clause(i))
		}
		next := c.layout()
		next.Vacated = slices.DeleteFunc(next.Vacated, func(k int) bool { return k == i })
		return &change{next: next, replaced: -1}, c.checkInUse(next, nil)
	}})
	s := &c.servers[i]
	if err == nil && s.state == up {
		s.condition, s.since = state.Condition{Code: state.Back}, c.world.Now()
		c.publishStatus(i)
	}
	if s.refill = c.world.Now().Add(refillRetry); errors.Is(err, ErrCancelled) || errors.Is(err, move.ErrImpossible) || errors.Is(err, move.ErrDenied) {
		s.drained = true
		c.serve()
		c.publishStatus(i)
	}
	return err
}

// requestTakeUp queues takeUp if it has something to do.
func (c *Controller) requestTakeUp() {
	isQueued := c.takingUp != nil && !c.takingUp.isFinished()
	if isQueued || c.inherited == nil && !slices.ContainsFunc(c.servers, c.isDueForRefill) {
		return
	}
	c.takingUp = newRequest(func(c *Controller) error {
		c.takeUp()
		return nil
	}, false)
	c.enqueue(c.takingUp)
}

func (c *Controller) isDueForRefill(s server) bool {
	return s.vacated && !s.drained && s.state == up && !c.frozen && !c.left && !c.world.Now().Before(s.refill)
}

// takeUp continues what operators have asked of an earlier Controller, or what has had to wait for a server.
func (c *Controller) takeUp() {
	if intent := c.inherited; intent != nil {
		c.inherited, c.intent = nil, nil
		var err error
		if slot := state.Find(c.list(), intent.Name); intent.Action != drainAction {
			err = c.changeList(*intent, false)
		} else if slot >= 0 {
			err = c.drain(slot)
		}
		if err != nil && !isDone(err) && !errors.Is(err, state.ErrStopping) {
			c.set.Log.Error("the change that the previous coordinator had begun has failed", "pool", c.set.Pool, "change", intent.String(), "cause", err)
		}
		if err != nil && !errors.Is(err, state.ErrStopping) {
			c.serve() // without the intent
		}
	}
	for i := range c.servers {
		if c.isDueForRefill(c.servers[i]) {
			if err := c.refill(i); err != nil && !errors.Is(err, state.ErrStopping) {
				c.log(i).Warn("server has not got its keys back", "cause", err)
			}
		}
	}
}
