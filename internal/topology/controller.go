package topology

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// Controller decides which servers of a pool are in use. Any goroutine may call its methods. DESIGN.md has a map of its parts.
type Controller struct {
	set Settings
	inbox

	// The lock of mon guards all other fields, except where their types say otherwise. A goroutine gives it up for each wait, so only
	// a turn or a share keeps the others from changing the fields meanwhile. Each group says who changes it.
	mon pace.Monitor
	ctx context.Context // of Run
	caller
	turns   turns
	commits commits

	// A task changes these in its turn. A node with a share changes its own slot, and raises the epoch.
	roster
	known map[string]bool // the servers that have been in use and may be emptied unasked, by the result of roster.member
	epoch uint64

	// Each of these has its own file, and only changes there.
	agreement agreement
	recorder  recorder
	nodes     nodeSet
	owners    owners
	startup   startup
	sweeper   sweeper
	routes    routeKeeper

	// The start sets these.
	id      string // see identity; "" until the start has found or made it
	started bool   // the first view is in use
	// rosters is as in state.Declaration.
	rosters state.RosterPhase
	// backups is as in state.Declaration, but may be of another pool. Requests replace it, see backups.go.
	backups *state.BackupRecord

	latest []report  // the reports at the beginning of the turn; they belong to the task that has it
	tick   time.Time // when tend inspects all servers next
	limits outLimits // of limits.go
	// endRerouting sets these. ended is the reason, or "". ending is set until step has called unserveAll.
	ended  string
	ending bool
	// The requests of a reload set these, in final.go.
	frozen bool // no more keys are rerouted, see Freeze
	left   bool // Leave was called, so the Controller does nothing any more

	// The task that serves requests has these, once the start has filled them in.
	move     *plannedMove    // nil unless one is in progress; servers without keys then stay
	lastMove moveResult      // the sweeper completes it
	moves    state.MoveNames // see proof.go
	named    int             // the number of calls of newName
	file     []state.Listed  // the servers in the configuration, see Reach
	// intent is as in Declaration. inherited is that of the previous coordinator, until it is taken up.
	intent, inherited *state.ListChange
	takingUp          *request // the latest one of requestTakeUp, or nil
}

// New returns a Controller. It does nothing until Run is called.
func New(set Settings, world World) *Controller {
	c := &Controller{set: set, mon: pace.Monitor{World: set.Pace}, known: map[string]bool{}, limits: noLimits}
	c.wake = c.mon.Changed
	c.turns.mon = &c.mon
	c.world = lockedWorld{mon: &c.mon, world: world, context: c.context}
	c.world.lists, _ = world.(Lists)
	if set.Copies != nil {
		c.nodes = c.newNodeSet(world.(Nodes))
	}
	c.reports = make([]report, len(set.Servers))
	c.latest = make([]report, len(set.Servers))
	c.owners.find = set.Owner
	c.startup.c = c
	c.startup.rivalry.rivals.Interval = set.Interval
	c.routes.c = c
	c.sweeper = sweeper{c: c, unsecured: map[int]*Securing{}}
	for _, s := range set.Servers {
		c.servers = append(c.servers, server{Listed: s, state: unserved, condition: state.Condition{Code: state.NotInUseYet}})
	}
	c.useRule(state.Layout{Hashing: set.Hashing, Servers: set.Servers})
	c.file = set.Servers
	if set.Fleet == nil {
		c.agreement = &sole{c: c}
		c.recorder = &loopRecords{c: c}
	} else {
		c.agreement = newFleet(c, set.Fleet)
		c.recorder = &refugeRecords{c: c}
		resumed := set.Fleet.Coordinator.Resumed()
		c.anchor = resumed.Layout.AnchorName()
		c.backups, c.rosters = resumed.Backups, resumed.Rosters
		c.routes.history = resumed.Routes
		if c.startup.isReset = set.Fleet.Coordinator.Plan().Reset != 0; c.startup.isReset {
			c.id = resumed.ID // proxies with the former plan recognise the pool by it
		}
		for _, i := range resumed.Layout.Vacated {
			c.servers[i].vacated = true
		}
	}
	if c.isDurable() {
		c.recorder = noRecords{}
	}
	if set.Previous != nil {
		c.epoch = set.Previous.epoch
		c.id = set.Previous.id
		c.backups = cmp.Or(c.backups, set.Previous.backups)
		c.routes.history = set.Previous.routes
	}
	return c
}

// takeOutFailed takes out the servers that are down or were restarted. Those of a cache go out together, and so do those that fail meanwhile.
func (c *Controller) takeOutFailed() {
	var falls []fall
	c.takeReports(c.latest)
	for i := range c.servers {
		s, found := &c.servers[i], &c.latest[i]
		if c.agreement.terms().slowSteps { // taking out the previous server may have taken seconds, so read the report again
			found.down = c.down(i)
		}
		switch {
		case s.node != nil: // it takes its primary out by itself
			if found.down = c.primaryDown(s.node); found.changed {
				c.processChanged(s.node)
			}
		case s.state != up || found.down.IsZero() && !found.changed:
		case c.isDurable():
			c.takeOut(i, found.failure())
		default:
			falls = append(falls, fall{i, found.failure()})
		}
		found.changed = false
	}
	if len(falls) == 0 {
		return
	}
	c.takeOutAll(falls)
	if !c.isStopping() && slices.ContainsFunc(c.inUse(), func(i int) bool { return !c.down(i).IsZero() }) {
		c.takeOutFailed()
	}
}

// failure returns why a server that is down or was restarted goes out.
func (r *report) failure() state.Condition {
	return cmp.Or(r.down, state.Condition{Code: state.Restarted})
}

// settle tries to improve the state of a server. If the server is in use, settle flushes a dirty
// refuge and deletes leftovers. Otherwise, settle tries to put the server back into use, or at
// least to reroute its keys. It returns false if none of that is due.
func (c *Controller) settle(i int) bool {
	s := &c.servers[i]
	if !c.pending(i) || c.world.Now().Before(s.retry) {
		return false
	}
	s.retry = c.world.Now().Add(c.set.Interval) // the time of the next attempt, if this one fails
	switch {
	case s.mustLeave() && c.move == nil:
		c.removeServer(i)
	case s.state == up && s.dirty:
		c.agreement.flushRefuges([]int{i})
	case s.state == up:
		c.sweeper.deleteLeftovers(i)
	default:
		c.settleOut(i)
	}
	return true
}

// settleOut is settle for a server that is out.
func (c *Controller) settleOut(i int) {
	if c.mayReturn(i) && !c.staysOutToStop(i) && !c.agreement.findsBusy() {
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
	maySweep := s.needsSweep() && !s.receives && !s.isHandingOver()
	return s.mustLeave() && c.move == nil || s.state == up && s.dirty || maySweep || c.mayReturn(i) || c.mayReroute(i)
}

// mayReturn reports whether a task can put a server that is out back into use now. A node with replicas returns by itself.
func (c *Controller) mayReturn(i int) bool {
	return c.servers[i].node == nil && c.servers[i].mayReturn() && c.latest[i].down.IsZero()
}

// mayReroute reports whether the keys of server i can be rerouted now. It returns false if a server already serves
// them.
func (c *Controller) mayReroute(i int) bool {
	s := &c.servers[i]
	mayHaveOwnKeys := s.unknownData && !s.stranger && !(s.foreign && c.known[c.member(i)])
	return s.Weight > 0 && !s.vacated && s.state == unserved && !mayHaveOwnKeys && c.ended == "" && !c.frozen && c.countOut() <= c.maxOut()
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
	status.Replication = s.replication
	if s.vacated {
		status = status.Vacated(s.drained)
	}
	status.Reason = advice.Clause(c.subject(i), status.Condition)
	c.mon.Unlocked(func() { c.set.StatusChanged(i, status) })
}
