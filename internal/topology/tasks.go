package topology

import (
	"cmp"
	"context"
	"slices"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/state"
)

// A Controller has two tasks for the pool, which take turns: tend looks after the servers, and serveRequests carries out one request or
// move at a time. The nodes with replicas run beside them, see nodes.go.

// Run does the work of the Controller until ctx ends. The World's methods must return at once from then on.
func (c *Controller) Run(ctx context.Context) {
	c.mon.Lock()
	defer c.mon.Unlock()
	c.ctx = ctx
	c.mon.Go(c.tickNodes)
	if c.start() {
		c.mon.Go(c.serveRequests)
		c.tend()
	}
	c.refuseRequests()
	c.stopNodes(state.ErrStopping)
	c.mon.Join()
	c.finishRequests()
}

// start makes attempts to serve the first view. It returns false if the Controller has to stop first.
func (c *Controller) start() bool {
	for {
		c.turns.begin(c.ctx)
		if c.left || !c.startup.run() {
			c.runEarlyRequests()
			c.agreement.awaitStart()
		}
		c.endTurn()
		if c.started {
			return true
		}
		c.mon.Await(c.ctx, c.set.Pace.Clock()+startRetry, c.takeNews)
		if c.ctx.Err() != nil {
			return false
		}
	}
}

// finishRequests answers all requests that remain when Run ends.
func (c *Controller) finishRequests() {
	if m := c.set.Moves; m != nil {
		m.Board.Update(func(s *move.Status) { s.Phase, s.Note = move.Failed, state.ErrStopping.Error() })
	}
	if c.sweeper.swept != nil {
		c.sweeper.swept.finish(nil)
	}
	for r := c.nextRequest(anyRequest); r != nil; r = c.nextRequest(anyRequest) {
		r.finish(state.ErrStopping)
	}
}

// isStopping reports whether the Controller must begin nothing more.
func (c *Controller) isStopping() bool { return c.left || c.ctx.Err() != nil || c.agreement.lost() }

// context returns the context for the caller's commands. That is a task in its turn, or else a node with a share.
func (c *Controller) context() context.Context {
	if c.turns.isHeld() {
		return c.turns.current.ctx
	}
	return c.ctx
}

// beginTurn waits for a turn, and first takes out the servers that have failed in the meantime.
func (c *Controller) beginTurn() {
	c.turns.begin(c.ctx)
	if !c.isStopping() {
		c.takeOutFailed()
	}
}

func (c *Controller) endTurn() {
	c.turns.end()
	c.briefNodes()
}

// aside calls f, which may wait for long, between two turns and without the lock. The servers can change meanwhile. It returns
// state.ErrStopping if the task must not go on.
func (c *Controller) aside(f func()) error {
	c.endTurn()
	defer c.beginTurn()
	c.mon.Unlocked(f)
	if c.isStopping() {
		return state.ErrStopping
	}
	return nil
}

// together calls f for each of some slots at the same time, so that their round trips do not add up. It returns the error of the first
// slot that has one.
func (c *Controller) together(slots []int, f func(slot int) error) error {
	errs := make([]error, len(slots))
	running := len(slots)
	for n, slot := range slots {
		c.mon.Go(func() {
			errs[n] = f(slot)
			running--
			c.mon.Changed()
		})
	}
	c.mon.Await(context.Background(), pace.Never, func() bool { return running == 0 })
	return cmp.Or(errs...)
}

// pause lets the others work for at least a time, or with 0 only those who wait.
func (c *Controller) pause(d time.Duration) {
	c.endTurn()
	if d > 0 {
		c.mon.Sleep(c.ctx, c.set.Pace.Clock()+max(d, c.agreement.terms().shortestPause))
	}
	c.beginTurn()
}

// outlastInterruption returns a context for the calls with which a task backs out. It ends a moment after the turn is interrupted, which
// is enough for the servers that answer.
func (c *Controller) outlastInterruption() (context.Context, context.CancelFunc) {
	turn := c.context()
	ctx, cancel := context.WithCancel(c.ctx)
	c.mon.Go(func() {
		c.mon.Sleep(turn, pace.Never)
		c.mon.Sleep(ctx, c.set.Pace.Clock()+patience)
		cancel()
	})
	return ctx, cancel
}

// clockAt converts a time of the World to one of Settings.Pace.
func (c *Controller) clockAt(t time.Time) time.Duration {
	return c.set.Pace.Clock() + t.Sub(c.world.Now())
}

// tend looks after the servers until the Controller has to stop.
func (c *Controller) tend() {
	c.tick = c.world.Now().Add(c.set.Interval)
	for c.ctx.Err() == nil {
		c.beginTurn()
		c.step()
		c.endTurn()
		c.awaitStep()
	}
}

// awaitStep waits until a step is due, or there are news.
func (c *Controller) awaitStep() {
	earliest := c.world.Now().Add(c.agreement.terms().shortestPause)
	for {
		due, news := c.next(earliest), false
		changed := c.mon.Await(c.ctx, c.clockAt(due), func() bool {
			news = c.takeNews()
			return news || c.next(earliest).Before(due)
		})
		if news || !changed {
			return
		}
	}
}

// next returns the time of the next step, which is not before earliest.
func (c *Controller) next(earliest time.Time) time.Time {
	if c.left { // step does nothing, so a time that is due would stay due
		return earliest.Add(c.set.Interval)
	}
	at := c.tick
	for i := range c.servers {
		if s := &c.servers[i]; s.retry.Before(at) && c.pending(i) {
			at = s.retry
		}
	}
	if c.ending || at.Before(earliest) {
		return earliest
	}
	return at
}

// step does everything that is due. Each part that calls a server has a turn of its own.
func (c *Controller) step() {
	goOn := func() bool {
		c.runEarlyRequests()
		return !c.isStopping()
	}
	if !goOn() {
		return
	}
	isDue := !c.world.Now().Before(c.tick)
	if isDue || c.routes.isDeleting {
		c.routes.review()
	}
	if isDue {
		for i := 0; i < len(c.servers); i++ {
			c.watch(i)
			if c.pause(0); !goOn() {
				return
			}
		}
		c.recorder.watch()
		c.tendRosters()
		c.tick = c.world.Now().Add(c.set.Interval)
	}
	for i := 0; i < len(c.servers); i++ {
		if c.ending {
			c.unserveAll()
		}
		if c.settle(i) {
			if c.pause(0); !goOn() {
				return
			}
		}
	}
	c.agreement.renewLimits()
	if c.move == nil {
		c.requestTakeUp()
		c.sweeper.report()
	}
}

func (c *Controller) runEarlyRequests() {
	isEarly := func(r *request) bool { return r.early }
	for r := c.nextRequest(isEarly); r != nil; r = c.nextRequest(isEarly) {
		c.execute(r)
	}
}

// serveRequests carries out the requests that are not early, until the Controller has to stop.
func (c *Controller) serveRequests() {
	for c.mon.Await(c.ctx, pace.Never, func() bool { return c.hasRequest(c.mayBegin) }) && c.ctx.Err() == nil {
		c.beginTurn()
		if c.agreement.findsBusy() || c.turns.isInterrupted() {
			c.pause(poll)
		} else if r := c.nextRequest(c.mayBegin); r != nil {
			c.execute(r)
			c.addNews()
		}
		c.endTurn()
	}
}

// mayBegin reports whether a request need not wait for the previous coordinator's, nor for a node that is getting a primary. A switchover
// only waits for its own node.
func (c *Controller) mayBegin(r *request) bool {
	if c.inherited != nil && r != c.takingUp {
		return false
	}
	waitsFor := func(s server) bool {
		return s.node != nil && (r.node == "" || r.node == s.Name) && s.node.machine.IsBusy()
	}
	return !r.early && !c.isStopping() && !slices.ContainsFunc(c.servers, waitsFor)
}

func (c *Controller) execute(r *request) {
	err := r.do(c)
	if c.agreement.lost() {
		err = state.ErrStopping // another coordinator may have taken over before the request took effect
	}
	r.finish(err)
}
