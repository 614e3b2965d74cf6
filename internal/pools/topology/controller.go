package topology

import (
	"log/slog"
	"slices"
	"time"

	"ringmain/internal/pools/advice"
	"ringmain/internal/pools/move"
	"ringmain/internal/pools/state"
)

// Controller decides which servers of a pool are in use. Any goroutine may call its methods, except
// Run. DESIGN.md has a map of its parts.
type Controller struct {
	set Settings
	inbox

	// Only Run's goroutine uses the other fields, except where their types say otherwise.
	caller
	roster
	lists     Lists // the World, or nil if it cannot change the list
	nodes     Nodes // the World, or nil if nodes never have replicas
	agreement agreement
	recorder  recorder
	owners    owners
	startup   startup
	sweeper   sweeper
	move      *plannedMove // nil unless one is in progress; requests then wait, and servers without keys stay
	lastMove  moveResult

	id    string          // see identity; "" until the start has found or made it
	moves state.MoveNames // see proof.go
	named int             // the number of calls of newName

	file    []state.Listed  // the servers in the configuration, see Reach
	latest  []report        // the reports that Run has last seen
	known   map[string]bool // the servers that have been in use and may be emptied unasked, by the result of roster.member
	epoch   uint64
	started bool      // the first view is in use
	limits  outLimits // see limits.go
	ended   string    // the reason why rerouting has ended, "" if it has not
	frozen  bool      // no more keys are rerouted, see Freeze
	left    bool      // Leave was called, so the Controller does nothing any more
	ending  bool      // the field ended was set a moment ago, so step must call unserveAll next
	tick    time.Time // when all servers are inspected next
	// intent is as in Declaration. inherited is that of the previous coordinator, until it is taken up.
	intent, inherited *state.ListChange
}

// New returns a Controller. It does nothing until Run is called.
func New(set Settings, world World) *Controller {
	c := &Controller{set: set, caller: caller{world}, known: map[string]bool{}, limits: noLimits}
	c.lists, _ = world.(Lists)
	if set.Copies != nil {
		c.nodes = world.(Nodes)
	}
	c.reports = make([]report, len(set.Servers))
	c.latest = make([]report, len(set.Servers))
	c.owners.find = set.Owner
	c.startup.c = c
	c.sweeper = sweeper{c: c, unsecured: map[int]*Securing{}}
	for _, s := range set.Servers {
		c.servers = append(c.servers, server{Listed: s, state: unserved, condition: state.Condition{Code: state.NotInUseYet}})
	}
	c.hashing = set.Hashing
	c.file = set.Servers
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
	if set.Previous != nil {
		c.epoch = set.Previous.epoch
		c.id = set.Previous.id
	}
	return c
}

// Run does the work of the Controller until World.Wait returns false.
func (c *Controller) Run() {
	defer c.stop()
	for c.left || !c.startup.run() {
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
	c.refuseRequests()
	if m := c.set.Moves; m != nil {
		m.Board.Update(func(s *move.Status) { s.Phase, s.Note = move.Failed, state.ErrStopping.Error() })
	}
	if c.sweeper.swept != nil {
		c.sweeper.swept.finish(nil)
	}
	for i := range c.servers {
		c.servers[i].node.answer(state.ErrStopping)
	}
	for r := c.nextRequest(false); r != nil; r = c.nextRequest(false) {
		r.finish(state.ErrStopping)
	}
}

// next returns the time of the next step.
func (c *Controller) next() time.Time {
	if c.left { // step does nothing, so a time that is due would stay due
		return c.world.Now().Add(c.set.Interval)
	}
	at := c.tick
	for i := range c.servers {
		s := &c.servers[i]
		if c.pending(i) && s.retry.Before(at) {
			at = s.retry
		}
		if s.node != nil && s.node.due.Before(at) {
			at = s.node.due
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
	c.tendNodes()
	if now := c.world.Now(); !now.Before(c.tick) {
		c.watch()
		c.tick = c.world.Now().Add(c.set.Interval)
		c.takeOutFailed()
	}
	for r := c.nextRequest(c.mustWait()); r != nil; r = c.nextRequest(c.mustWait()) {
		err := r.do(c)
		if c.agreement.lost() {
			err = state.ErrStopping // another coordinator may have taken over before the request took effect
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
	if c.move == nil {
		c.takeUp()
		c.sweeper.report()
	}
}

// mustWait reports whether requests must stay in the queue because a change is in progress, or a server is busy. This includes
// requests that arrive right after the call.
func (c *Controller) mustWait() bool {
	failsOver := slices.ContainsFunc(c.servers, func(s server) bool { return s.isFailingOver() })
	return c.move != nil || failsOver || !c.hasRequests() || c.agreement.findsBusy()
}

// takeOutFailed takes out the servers that are down or were restarted.
func (c *Controller) takeOutFailed() {
	c.takeReports(c.latest)
	for i := range c.servers {
		s, found := &c.servers[i], &c.latest[i]
		if c.agreement.terms().slowSteps { // taking out the previous server may have taken seconds, so read the report again
			found.down = c.down(i)
		}
		if s.node.hasNewPrimary() { // the node looks at its primary itself
			*found = report{}
		}
		switch {
		case s.state != up:
		case !found.down.IsZero():
			c.takeOut(i, found.down)
		case found.changed:
			c.takeOut(i, state.Condition{Code: state.Restarted})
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
	case s.mustLeave() && c.move == nil:
		c.removeServer(i)
		return
	case s.state == up && s.dirty:
		c.agreement.flushRefuges([]int{i})
		return
	case s.state == up:
		c.sweeper.deleteLeftovers(i)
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
	return s.mustLeave() && c.move == nil || s.state == up && s.dirty || s.needsSweep() && !s.receives || c.mayReturn(i) || c.mayReroute(i)
}

// mayReturn reports whether a server that is out can be put back into use now.
func (c *Controller) mayReturn(i int) bool {
	s := &c.servers[i]
	if s.isFailingOver() || s.node != nil && s.node.record == nil {
		return false
	}
	return s.Weight > 0 && s.state != up && c.latest[i].down.IsZero() && (!s.drained || s.vacated) && (!s.unknownData || s.adopted != notAdopted)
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

// subject names a server for package advice.
func (c *Controller) subject(i int) advice.Subject {
	return advice.Subject{Pool: c.set.Pool, Node: c.servers[i].Name}
}

// clause describes the condition of a server, for messages.
func (c *Controller) clause(i int) string { return advice.Clause(c.subject(i), c.servers[i].condition) }

// publishStatus reports the status of a server with Settings.StatusChanged.
func (c *Controller) publishStatus(i int) {
	s := &c.servers[i]
	if s.Name == "" {
		return
	}
	status := state.Status{InUse: s.state == up, Rerouted: s.state == rerouted, Since: s.since, Condition: s.published(), Holdings: s.holdings()}
	status.Replication = s.replication()
	if s.vacated {
		status = status.Vacated(s.drained)
	}
	status.Reason = advice.Clause(c.subject(i), status.Condition)
	c.set.StatusChanged(i, status)
}
