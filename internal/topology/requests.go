package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// Drain takes a server out of use for maintenance: pending commands finish, and the other servers
// take over its keys. It returns when no event loop uses the server any more.
func (c *Controller) Drain(ctx context.Context, server int) error {
	return c.moveRequest(ctx, func(c *Controller) error { return c.drain(server) })
}

// Undrain puts a drained server back into use. It returns nil when the server is in use, or an error if the server cannot be
// used yet.
func (c *Controller) Undrain(ctx context.Context, server int) error {
	return c.moveRequest(ctx, func(c *Controller) error { return c.undrain(server) })
}

// Adopt lets the pool use all servers that wait for a decision about their data. If empty is true, this data is deleted
// first.
func (c *Controller) Adopt(ctx context.Context, empty bool) error {
	o := c.startup.obstacle.Load()
	if o != nil && !o.YieldsToAdoption() {
		return state.Refused("there is nothing to adopt, because " + advice.Obstacle(advice.Subject{Pool: c.set.Pool}, *o))
	}
	if o != nil && empty {
		return state.Refused("--empty deletes nothing before the pool has started. It waits, because " + advice.Obstacle(advice.Subject{Pool: c.set.Pool}, *o))
	}
	if o != nil && o.Code == state.RivalSilent {
		return c.earlyRequest(ctx, func(c *Controller) error {
			c.startup.rivalry.rivals.Forget()
			return nil
		})
	}
	if o != nil || c.startup.undecided.Load() && c.isDurable() && !empty {
		if o != nil && c.set.CheckNumbers != nil {
			if err := c.set.CheckNumbers(ctx, nil, false); err != nil {
				return err
			}
		}
		return c.earlyRequest(ctx, func(c *Controller) error {
			c.startup.operatorDecides = true
			return nil
		})
	}
	return c.request(ctx, func(c *Controller) error { return c.adopt(empty) })
}

// StartAwaitsAdoption reports whether the start waits for something that Adopt overrules. Any goroutine may call it.
func (c *Controller) StartAwaitsAdoption() bool {
	if o := c.startup.obstacle.Load(); o != nil {
		return o.YieldsToAdoption()
	}
	return c.startup.undecided.Load() && c.isDurable()
}

// Idle returns nil as soon as the Controller can begin a request. forced is set for one that even a start that waits
// accepts.
func (c *Controller) Idle(ctx context.Context, forced bool) error {
	return c.await(ctx, newRequest(func(*Controller) error { return nil }, forced))
}

// ErrWithdrawn is the error for a request whose context has ended before the request was begun. It is never executed.
var ErrWithdrawn = errors.New("the request could not be begun in time, and is withdrawn: " +
	"try again when ringmain top shows that the servers are up, and no keys move")

// request passes f to Run, waits until Run has called it, and returns its result. If ctx ends, request returns ErrWithdrawn,
// or the error of ctx if Run has already begun to call f.
func (c *Controller) request(ctx context.Context, f func(*Controller) error) error {
	return c.await(ctx, newRequest(f, false))
}

// earlyRequest is like request, but Run also calls f before the first view is in use, and after ctx has ended.
func (c *Controller) earlyRequest(ctx context.Context, f func(*Controller) error) error {
	return c.await(ctx, newRequest(f, true))
}

func (c *Controller) await(ctx context.Context, r *request) error {
	if !c.enqueue(r) {
		return state.ErrStopping
	}
	if c.awaitFinished(ctx, r) {
		return r.err
	}
	if !r.early && c.withdraw(r) {
		return ErrWithdrawn
	}
	return ctx.Err()
}

// adopt does the work of Adopt. It only concerns the processes that wait for it now, although the turn can end in between.
func (c *Controller) adopt(empty bool) (failed error) {
	judged := map[int]string{}
	for i := range c.servers {
		if s := &c.servers[i]; s.published().AwaitsAdoption() {
			judged[i] = s.judged
		}
	}
	if len(judged) == 0 {
		return c.refuseAdoption()
	}
	if err := c.checkNumbers(empty); err != nil {
		return err
	}
	for _, i := range slices.Sorted(maps.Keys(judged)) {
		if s := &c.servers[i]; s.unknownData && s.judged == judged[i] {
			failed = cmp.Or(c.adoptServer(i, empty), failed)
		} else if s.state != up && s.Name != "" {
			failed = fmt.Errorf("node %q has been restarted meanwhile: see ringmain status before you run the command again", s.Name)
		}
	}
	return failed
}

// checkNumbers asks Settings.CheckNumbers about the newcomers, if there are any. The turn ends meanwhile.
func (c *Controller) checkNumbers(empty bool) (refusal error) {
	var newcomers []state.Listed
	for i := range c.servers {
		if s := &c.servers[i]; s.published().Newcomer {
			newcomers = append(newcomers, s.Listed)
		}
	}
	if newcomers == nil || c.set.CheckNumbers == nil {
		return nil
	}
	if err := c.aside(func() { refusal = c.set.CheckNumbers(c.ctx, newcomers, empty) }); err != nil {
		return err
	}
	return refusal
}

func (c *Controller) adoptServer(i int, empty bool) error {
	s := &c.servers[i]
	s.adopted = adoptData
	if empty {
		s.adopted = adoptEmpty
	}
	switch {
	case c.putBack(i):
		return nil
	case s.adopted == adoptEmpty && s.unknownData: // the operator gets an error, so nothing may be deleted later
		s.adopted = notAdopted
		return fmt.Errorf("node %q is not in use yet, because a server has not answered or has refused a command: run the command again", s.Name)
	}
	return fmt.Errorf("node %q is not in use yet: it %s", s.Name, c.clause(i))
}

// awaitFinished waits for a request, without the lock. It returns false if ctx ends first.
func (c *Controller) awaitFinished(ctx context.Context, r *request) bool {
	return c.set.Pace.Wait(ctx, pace.Never, r.done)
}

// moveRequest is request for a change that can move keys. It also waits for the sweep after such a move.
func (c *Controller) moveRequest(ctx context.Context, f func(*Controller) error) error {
	var swept *request
	r := newRequest(func(c *Controller) error {
		c.lastMove.began = false
		c.lastMove.forgot = false
		err := f(c)
		c.sweeper.report()
		if c.keptKeys() && (c.lastMove.began || err == nil) {
			swept = c.sweeper.swept
		}
		return err
	}, false)
	err := c.await(ctx, r)
	switch {
	case !r.isFinished(), swept == nil:
		return err
	case c.awaitFinished(ctx, swept):
		return cmp.Or(err, swept.err)
	}
	return cmp.Or(err, ctx.Err())
}

// keptKeys reports whether the latest move, if any, has copied its keys. Only then do operators wait for its sweep.
func (c *Controller) keptKeys() bool {
	return c.set.Moves != nil && !c.set.Moves.Forgets() && !c.lastMove.forgot
}
