package topology

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"ringmain/internal/pools/move"
)

// Controller decides which servers of a pool are in use. Any goroutine may call its methods, except
// Run.
type Controller struct {
	set       Settings
	world     World
	agreement agreement
	recorder  recorder

	mu        sync.Mutex
	reports   []report // the index is the server slot
	requests  []*request
	stopped   bool // Run has ended
	undecided bool // see setUndecided

	// Only Run's goroutine uses the other fields.
	servers []server
	latest  []report        // the reports that Run has last seen
	known   map[string]bool // the servers that have been in use and may be emptied unasked, by the result of Controller.member
	epoch   uint64
	started bool      // the first view is in use
	limits  outLimits // see limits.go
	ended   string    // the reason why rerouting has ended, "" if it has not
	frozen  bool      // no more keys are rerouted, see Freeze
	left    bool      // Leave was called, so the Controller does nothing any more
	ending  bool      // the field ended was set a moment ago, so step must call unserveAll next
	tick    time.Time // when all servers are inspected next
	// hashing and order are as in Layout. followed is the epoch of the record that the start has followed, or 0. operatorDecides is set
	// once an operator has accepted a record that may be outdated.
	hashing         Hashing
	order           []int
	followed        uint64
	operatorDecides bool
	unmarked        bool // the start has found no sign that the servers were ever rerouted
	moving
	// markersNeeded returns how many servers must have the marker of a view so that a starting process trusts the view. It is
	// Controller.enough, except in some tests.
	markersNeeded func(*marker) int
	// When a server is put back into use, acknowledge writes the markers of the new view. It is markBack, except in some
	// tests.
	acknowledge func(*Controller, int) (acknowledgement, error)
}

// moving is the state of a Controller's changes of the layout.
type moving struct {
	changing bool // a change is in progress, so requests wait, and servers without keys stay
	phase    phase
	// intent is as in Declaration. inherited is that of the previous coordinator, until it is taken up.
	intent, inherited *ListChange
	denied            error             // what the servers have refused in the middle of an attempt
	forgot            bool              // the latest move could not copy its keys
	began             bool              // a move has begun for the present request
	logged            string            // the latest outcome in the log
	unsecured         map[int]*Securing // by slot, see secureLater
	findsLeftovers    bool              // a marker that the start has read has some, from a switch
	lost              string            // says whose keys the latest move has left behind
	securing          string            // what the sweep waits for
	// swept is finished when no leftovers remain, and is nil from then on. outcome is then published.
	swept   *request
	outcome move.Phase
}

// report is what health checks and connections have found out about a server.
type report struct {
	down    string // why the server is down; "" if the server is up
	changed bool   // a connection has reached a new process, so the server was restarted
}

// request is a request from an operator.
type request struct {
	do   func(*Controller) error
	done chan struct{} // closed when err is set
	err  error
	// early is set if Run also executes the request before the first view is in use.
	early bool
}

func newRequest(do func(*Controller) error, early bool) *request {
	return &request{do: do, done: make(chan struct{}), early: early}
}

func (r *request) finish(err error) {
	r.err = err
	close(r.done)
}

// New returns a Controller. It does nothing until Run is called.
func New(set Settings, world World) *Controller {
	c := &Controller{set: set, world: world, reports: make([]report, len(set.Servers)), latest: make([]report, len(set.Servers)), known: map[string]bool{}, limits: noLimits}
	for _, s := range set.Servers {
		c.servers = append(c.servers, server{Listed: s, state: unserved, reason: "is not in use yet"})
	}
	c.hashing, c.unsecured = set.Hashing, map[int]*Securing{}
	if set.Fleet == nil {
		c.agreement = &sole{c: c}
		c.recorder = &loopRecords{c: c}
	} else {
		c.agreement = &fleet{c: c, set: set.Fleet}
		c.recorder = &refugeRecords{c: c}
		for _, i := range set.Fleet.Resumed.Layout.Vacated {
			c.servers[i].vacated = true
		}
	}
	if c.isDurable() {
		c.recorder = noRecords{}
	}
	c.markersNeeded, c.acknowledge = c.enough, (*Controller).markBack
	if set.Previous != nil {
		c.epoch = set.Previous.epoch
	}
	return c
}

// HealthChanged tells the Controller the result of the health checks: the reason why a server is down, or "" if it is
// up. After the call, the caller must make World.Wait return.
func (c *Controller) HealthChanged(server int, down string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if server < len(c.reports) {
		c.reports[server].down = down
	}
}

// ProcessChanged tells the Controller that a server was restarted. Call it when a connection has reached a process with
// a new run id. After the call, the caller must make World.Wait return.
func (c *Controller) ProcessChanged(server int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if server < len(c.reports) {
		c.reports[server].changed = true
	}
}

// Refusal is the error for a request that the state of the servers does not allow. If Drain or
// Undrain returns it, Reason is a clause about the server, such as "is drained already".
type Refusal struct {
	Reason string
	// Done is set if there is nothing to do, because the servers are already used as requested.
	Done bool
}

func (r Refusal) Error() string { return r.Reason }

func refusal(reason string) error { return Refusal{Reason: reason} }

// ErrStopping is the error for requests after Run has ended.
var ErrStopping = errors.New("this pool is just changing, or Ringmain is stopping: try again later")

// Drain takes a server out of use for maintenance: pending commands finish, and the other servers
// take over its keys. It returns when no event loop uses the server any more. A call of wake must
// make World.Wait return.
func (c *Controller) Drain(ctx context.Context, server int, wake func()) error {
	return c.moveRequest(ctx, wake, func(c *Controller) error { return c.drain(server) })
}

// Undrain puts a drained server back into use. It returns nil when the server is in use, or an error if the server cannot be
// used yet. wake has the same meaning as in Drain.
func (c *Controller) Undrain(ctx context.Context, server int, wake func()) error {
	return c.moveRequest(ctx, wake, func(c *Controller) error { return c.undrain(server) })
}

// Adopt lets the pool use all servers that wait for a decision about their data. If empty is true, this data is deleted
// first. wake has the same meaning as in Drain.
func (c *Controller) Adopt(ctx context.Context, empty bool, wake func()) error {
	if c.isUndecided() && c.isDurable() && !empty {
		return c.earlyRequest(ctx, wake, func(c *Controller) error {
			c.operatorDecides = true
			return nil
		})
	}
	return c.request(ctx, wake, func(c *Controller) error { return c.adopt(empty) })
}

// Idle returns nil as soon as the Controller can begin a request. wake has the same meaning as in Drain.
func (c *Controller) Idle(ctx context.Context, wake func()) error {
	return c.request(ctx, wake, func(*Controller) error { return nil })
}

// ErrWithdrawn is the error for a request whose context has ended before the request was begun. It is never executed.
var ErrWithdrawn = errors.New("the request could not be begun in time, and is withdrawn: try again when ringmain top shows that the servers are up")

// request passes f to Run, waits until Run has called it, and returns its result. If ctx ends, request returns ErrWithdrawn,
// or the error of ctx if Run has already begun to call f.
func (c *Controller) request(ctx context.Context, wake func(), f func(*Controller) error) error {
	return c.await(ctx, wake, newRequest(f, false))
}

// earlyRequest is like request, but Run also calls f before the first view is in use, and after ctx has ended.
func (c *Controller) earlyRequest(ctx context.Context, wake func(), f func(*Controller) error) error {
	return c.await(ctx, wake, newRequest(f, true))
}

func (c *Controller) await(ctx context.Context, wake func(), r *request) error {
	c.mu.Lock()
	if c.stopped {
		c.mu.Unlock()
		return ErrStopping
	}
	c.requests = append(c.requests, r)
	c.mu.Unlock()
	wake()
	if c.awaitClosed(ctx, r.done) {
		return r.err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.requests, r); i >= 0 && !r.early {
		c.requests = slices.Delete(c.requests, i, i+1)
		return ErrWithdrawn
	}
	return ctx.Err()
}

// adopt does the work of Adopt on Run's goroutine.
func (c *Controller) adopt(empty bool) error {
	adopted, failed := 0, error(nil)
	for i := range c.servers {
		s := &c.servers[i]
		if !s.unknownData {
			continue
		}
		adopted++
		s.adopted = adoptData
		if empty {
			s.adopted = adoptEmpty
		}
		if !c.bringBack(i) {
			failed = fmt.Errorf("node %q is not in use yet: it %s", s.Name, s.reason)
			if s.adopted == adoptEmpty && s.unknownData { // the operator gets an error, so nothing may be deleted later
				s.adopted = notAdopted
				failed = fmt.Errorf("node %q is not in use yet, because a server has not answered or has refused a command: run the command again", s.Name)
			}
		}
	}
	if adopted == 0 {
		return refusal("no server holds data that is not known to be this pool's, so there is nothing to adopt")
	}
	return failed
}

// Run does the work of the Controller until World.Wait returns false.
func (c *Controller) Run() {
	defer c.stop()
	for c.left || !c.start() {
		for r := c.nextRequest(true); r != nil; r = c.nextRequest(true) {
			r.finish(r.do(c))
		}
		if !c.world.Wait(c.world.Now().Add(startRetry)) {
			return
		}
	}
	c.tick = c.world.Now().Add(c.set.Interval)
	for {
		c.step()
		if !c.world.Wait(c.next()) {
			return
		}
	}
}

// stop refuses all requests, now and later.
func (c *Controller) stop() {
	c.mu.Lock()
	c.stopped = true
	c.mu.Unlock()
	if m := c.set.Moves; m != nil {
		m.Board.Update(func(s *move.Status) { s.Phase, s.Note = move.Failed, ErrStopping.Error() })
	}
	if c.swept != nil {
		c.swept.finish(nil)
	}
	for r := c.nextRequest(false); r != nil; r = c.nextRequest(false) {
		r.finish(ErrStopping)
	}
}

// next returns the time of the next step.
func (c *Controller) next() time.Time {
	if c.left { // step does nothing, so a time that is due would stay due
		return c.world.Now().Add(c.set.Interval)
	}
	at := c.tick
	for i := range c.servers {
		if s := &c.servers[i]; c.pending(i) && s.retry.Before(at) {
			at = s.retry
		}
	}
	return at
}

// step does everything that is due. After each part of its work, it takes out the servers that have
// failed in the meantime.
func (c *Controller) step() {
	if c.left {
		return
	}
	c.takeOutFailed()
	if now := c.world.Now(); !now.Before(c.tick) {
		c.watch()
		c.tick = c.world.Now().Add(c.set.Interval)
		c.takeOutFailed()
	}
	for r := c.nextRequest(c.mustWait()); r != nil; r = c.nextRequest(c.mustWait()) {
		err := r.do(c)
		if c.agreement.lost() {
			err = ErrStopping // another coordinator may have taken over before the request took effect
		}
		r.finish(err)
		if c.left {
			return
		}
		c.takeOutFailed()
	}
	if c.ending {
		c.unserveAll()
	}
	for i := range c.servers {
		c.settle(i)
		c.takeOutFailed()
	}
	c.agreement.renewLimits()
	if !c.changing {
		c.takeUp()
		c.reportSweep()
	}
}

// mustWait reports whether requests must stay in the queue because a change is in progress, or a server is busy. This includes
// requests that arrive right after the call.
func (c *Controller) mustWait() bool {
	c.mu.Lock()
	none := len(c.requests) == 0
	c.mu.Unlock()
	return c.changing || none || c.agreement.findsBusy()
}

// nextRequest removes the oldest request from the queue, and returns it. If onlyEarly is set, it ignores all requests that are not early.
func (c *Controller) nextRequest(onlyEarly bool) *request {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.requests, func(r *request) bool { return r.early || !onlyEarly })
	if i < 0 {
		return nil
	}
	r := c.requests[i]
	c.requests = slices.Delete(c.requests, i, i+1)
	return r
}

// takeOutFailed takes out the servers that are down or were restarted.
func (c *Controller) takeOutFailed() {
	c.mu.Lock()
	for i, found := range c.reports {
		c.latest[i].down = found.down
		c.latest[i].changed = c.latest[i].changed || found.changed
		c.reports[i].changed = false
	}
	c.mu.Unlock()
	for i := range c.servers {
		s, found := &c.servers[i], &c.latest[i]
		if c.agreement.terms().stragglers { // in a fleet, taking out the previous server may have taken seconds, so read the report again
			c.mu.Lock()
			found.down = c.reports[i].down
			c.mu.Unlock()
		}
		switch {
		case s.state != up:
		case found.down != "":
			c.takeOut(i, found.down)
		case found.changed:
			c.takeOut(i, "has been restarted")
		}
		found.changed = false
	}
}

// settle tries to improve the state of a server. If the server is in use, settle flushes a dirty
// refuge and deletes leftovers. Otherwise, settle tries to put the server back into use, or at
// least to reroute its keys.
func (c *Controller) settle(i int) {
	s := &c.servers[i]
	if !c.pending(i) || c.world.Now().Before(s.retry) {
		return
	}
	s.retry = c.world.Now().Add(c.set.Interval) // the time of the next attempt, if this one fails
	switch {
	case s.mustLeave() && !c.changing:
		c.removeServer(i)
		return
	case s.state == up && s.dirty:
		c.agreement.flushRefuges([]int{i})
		return
	case s.state == up:
		c.deleteLeftovers(i)
		return
	}
	if c.mayReturn(i) && !c.agreement.findsBusy() {
		if c.bringBack(i) {
			return
		}
		c.takeOutFailed() // another server may have failed and prevented the return
	}
	if c.mayReroute(i) {
		if err := c.reroute(i); err != nil {
			c.log(i).Debug("keys cannot be rerouted yet", "cause", err)
		}
	}
}

// pending reports whether settle has something to do for a server.
func (c *Controller) pending(i int) bool {
	s := &c.servers[i]
	return s.mustLeave() && !c.changing || s.state == up && (s.dirty || s.leftovers && !s.receives) || c.mayReturn(i) || c.mayReroute(i)
}

// mayReturn reports whether a server that is out can be put back into use now.
func (c *Controller) mayReturn(i int) bool {
	s := &c.servers[i]
	return s.Weight > 0 && s.state != up && c.latest[i].down == "" && (!s.drained || s.vacated) && (!s.unknownData || s.adopted != notAdopted)
}

// mayReroute reports whether the keys of server i can be rerouted now. It returns false if a server already serves
// them.
func (c *Controller) mayReroute(i int) bool {
	s := &c.servers[i]
	return s.Weight > 0 && !s.vacated && s.state == unserved && !s.unknownData && c.ended == "" && !c.frozen && c.countOut() <= c.maxOut()
}

func (c *Controller) log(i int) *slog.Logger {
	return c.set.Log.With("pool", c.set.Pool, "node", c.servers[i].Name, "address", c.servers[i].Address)
}

// publishStatus reports the status of a server with Settings.StatusChanged.
func (c *Controller) publishStatus(i int) {
	s := &c.servers[i]
	if s.Name == "" {
		return
	}
	status := Status{InUse: s.state == up, Rerouted: s.state == rerouted, Since: s.since, Reason: s.reason}
	if s.vacated {
		status = status.Vacated(s.drained)
	}
	c.set.StatusChanged(i, status)
}

// awaitClosed is Settings.Await, or its default.
func (c *Controller) awaitClosed(ctx context.Context, done <-chan struct{}) bool {
	if c.set.Await != nil {
		return c.set.Await(ctx, done)
	}
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}
