package topology

import (
	"context"
	"slices"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/replication/replio"
	"ringmain/internal/replication/replset"
	"ringmain/internal/state"
)

// This file passes events to the state machines of the nodes with replicas. lanes.go runs their effects, node_ops.go has those that
// change the pool, and node_requests.go what tasks and operators ask of a node.

// Copies has the settings for nodes with replicas. Any goroutine may call its functions.
type Copies struct {
	// Policy returns the values for Replication.MinCopies and Replication.Readable.
	Policy func() (minCopies int, readable bool)
	// Refusals returns the value for replset.View.
	Refusals func() replset.Refusals
	replio.Settings
}

// nodeSet has what all nodes of a Controller share.
type nodeSet struct {
	// world is nil if nodes never have replicas.
	world   Nodes
	servers replio.Servers
	// identity is that of a pool in use with the id and the servers in identified.
	identity   state.Identity
	identified []state.Listed
	// tickAt is when tickNodes runs next.
	tickAt time.Time
}

// node connects the state machine of a slot with replicas to the pool. The slot has what the node has last published.
type node struct {
	slot    int
	machine *replset.Node
	// view is that of the latest Tick. Its parts about the layout only change between turns.
	view replset.View
	// healthFrom is the time until which the health checks may still be about the former primary.
	healthFrom time.Time
	// begun is set once it has had the event Begin. stopped is why it takes no more events, or nil.
	begun   bool
	stopped error

	lanes map[string][]*job // by Op.Server; the first job of each is running
	// answers has the events that wait for an Answer. admission is the request for an Admit, or nil.
	answers    map[replset.Ticket]*request
	lastTicket replset.Ticket
	admission  *request
	// returns counts its attempts to return.
	returns int
}

const (
	// pollInterval is the pause between two polls of a node. pollCost is added for each node, to limit the work in a large pool.
	pollInterval = 100 * time.Millisecond
	pollCost     = 2 * time.Millisecond
	// healthDelay is how long the health checks of all proxies may need to learn of a new primary.
	healthDelay = 3 * time.Second
)

// newNodeSet prepares a Controller whose World has nodes.
func (c *Controller) newNodeSet(world Nodes) nodeSet {
	clock := c.set.Pace
	servers := replio.Servers{
		Call: world.CallAt, Pin: c.set.PinAt, Now: c.world.Now, Settings: c.set.Copies.Settings,
		Sleep: func(ctx context.Context, d time.Duration) bool {
			clock.Wait(ctx, clock.Clock()+d, nil)
			return ctx.Err() == nil
		},
	}
	if c.set.Fleet == nil { // a coordinator closes them before its first call
		servers.Earlier = func(list string) []peers.Conn { return c.foreignIn(list, allDatabases) }
	} else {
		servers.Pipeline = c.set.Fleet.Coordinator.PipelineAt
	}
	return nodeSet{world: world, servers: servers}
}

// nodeIn returns the node in a slot, or nil if the slot has no replicas.
func (c *Controller) nodeIn(slot int) *node {
	s := &c.servers[slot]
	if s.node == nil && s.Replicas != "" && c.nodes.world != nil && c.isDurable() {
		s.node = &node{slot: slot, machine: replset.New(s.Listed), lanes: map[string][]*job{}, answers: map[replset.Ticket]*request{}}
	}
	return s.node
}

// briefNodes shows all nodes what a turn has changed, and lets the new ones begin.
func (c *Controller) briefNodes() {
	if c.nodes.world == nil || !c.isDurable() || c.isStopping() {
		return
	}
	identity := c.nodeIdentity()
	for i := range c.servers {
		n := c.nodeIn(i)
		if n == nil {
			continue
		}
		c.brief(n, identity)
		if s := &c.servers[i]; c.started && !n.begun {
			n.begun = true
			c.tickNode(n)
			c.deliver(n, replset.Begin{
				Entry: s.Listed, Record: s.replication, InUse: s.state == up, IsByPredecessor: c.agreement.predecessorOf(s.replication),
			})
		}
	}
}

// nodeIdentity is identity, but reuses the previous result while the list stays the same.
func (c *Controller) nodeIdentity() state.Identity {
	isListed := func(l state.Listed, s server) bool { return l == s.Listed }
	if !c.started || c.nodes.identity.ID != c.id || !slices.EqualFunc(c.nodes.identified, c.servers, isListed) {
		c.nodes.identity = c.identity()
		c.nodes.identified = nil
		if c.started {
			c.nodes.identified = c.list()
		}
	}
	return c.nodes.identity
}

// brief updates the parts of a node's view that a task may take back within its turn.
func (c *Controller) brief(n *node, identity state.Identity) {
	s, v := &c.servers[n.slot], &n.view
	v.Pool = c.set.Pool
	v.Name = s.Name
	v.Identity = identity
	v.HasID = c.id != ""
	v.Started = c.started
	v.HasWeight = s.Weight > 0
	v.Out = s.condition
	v.PollInterval = pollInterval + time.Duration(len(c.servers)-1)*pollCost
	v.AttachInterval = min(c.set.Interval, time.Second)
	v.SubscribeTime = c.agreement.terms().subscribeTime
}

// tickNode sends a Tick.
func (c *Controller) tickNode(n *node) {
	v := &n.view
	v.Epoch = c.epoch
	v.Down = c.primaryDown(n)
	v.MinCopies, v.Readable = c.set.Copies.Policy()
	v.Refusals = c.set.Copies.Refusals()
	v.ModuleRefusals = c.moduleRefusals(n)
	v.Reached, v.Missed, v.LongSilent = nil, nil, nil
	for _, address := range n.machine.State().Replicas.List() {
		if fleet := c.set.Fleet; fleet != nil && fleet.LongSilent != nil && fleet.LongSilent(address) {
			v.LongSilent = append(v.LongSilent, address)
		}
		if c.agreement.othersReach(address) {
			v.Reached = append(v.Reached, address)
		} else if c.set.Misses != nil && c.set.Misses(n.slot, address) {
			v.Missed = append(v.Missed, address)
		}
	}
	v.NeedRewrite = slices.DeleteFunc(c.servers[n.slot].Servers(), func(address string) bool { return !c.needsRewrite(address) })
	c.deliver(n, replset.Tick{View: *v})
}

// moduleRefusals is Settings.ModuleRefusals.
func (c *Controller) moduleRefusals(n *node) int64 {
	if c.set.ModuleRefusals == nil {
		return 0
	}
	return c.set.ModuleRefusals(n.slot)
}

// needsRewrite is Settings.NeedsRewrite.
func (c *Controller) needsRewrite(address string) bool {
	return c.set.NeedsRewrite != nil && c.set.NeedsRewrite(address)
}

// hasNewPrimary reports whether reports about a node's slot may still be about its former primary.
func (c *Controller) hasNewPrimary(n *node) bool { return c.world.Now().Before(n.healthFrom) }

// primaryDown returns why the health checks consider the primary of a node down, or zero.
func (c *Controller) primaryDown(n *node) state.Condition {
	if c.hasNewPrimary(n) {
		return state.Condition{}
	}
	return c.down(n.slot)
}

// processChanged tells a node that a connection has reached another process.
func (c *Controller) processChanged(n *node) {
	if !c.hasNewPrimary(n) {
		c.deliver(n, replset.ProcessChanged{})
	}
}

// tickNodes gives each node its ticks and the news about its health, until the Controller has to stop. It never waits for a turn.
func (c *Controller) tickNodes() {
	for c.ctx.Err() == nil {
		c.takeNodeNews()
		c.nodes.tickAt = c.world.Now().Add(time.Hour)
		for i := range c.servers {
			if n := c.servers[i].node; n != nil && n.begun && n.stopped == nil {
				c.tickIfDue(n)
			}
		}
		planned := c.nodes.tickAt
		c.mon.Await(c.ctx, c.clockAt(planned), func() bool { return c.hasNodeNews() || c.nodes.tickAt.Before(planned) })
	}
}

func (c *Controller) tickIfDue(n *node) {
	if c.takeChanged(n.slot) {
		c.processChanged(n)
	}
	due, has := n.machine.Due()
	if has && !c.world.Now().Before(due) || c.primaryDown(n) != n.view.Down {
		c.tickNode(n)
	}
	c.planTick(n)
}

// planTick makes sure that tickNodes runs when a node is due.
func (c *Controller) planTick(n *node) (isEarlier bool) {
	due, has := n.machine.Due()
	if isEarlier = has && due.Before(c.nodes.tickAt); isEarlier {
		c.nodes.tickAt = due
	}
	return isEarlier
}

// deliver passes an event to a node, and begins its effects. It does not wait.
func (c *Controller) deliver(n *node, event replset.Event) {
	if n.stopped != nil {
		return
	}
	wasBusy := n.machine.IsBusy()
	for _, effect := range n.machine.Step(c.world.Now(), event) {
		c.beginEffect(n, effect)
	}
	if c.planTick(n) || n.machine.IsBusy() != wasBusy {
		c.mon.Changed()
	}
}

// stopNode ends the work of a node, which may be nil. All that wait for it get an error.
func (c *Controller) stopNode(n *node, err error) {
	if n == nil || n.stopped != nil {
		return
	}
	n.stopped = err
	for _, lane := range n.lanes {
		for _, j := range lane {
			j.cancel()
		}
	}
	for _, r := range n.answers {
		r.finish(err)
	}
	clear(n.answers)
	c.withdraw(n.admission)
	c.mon.Changed()
}

func (c *Controller) stopNodes(err error) {
	for i := range c.servers {
		c.stopNode(c.servers[i].node, err)
	}
}

// ask sends the event that newEvent makes for a ticket. The result is finished with its Answer.
func (c *Controller) ask(n *node, newEvent func(replset.Ticket) replset.Event) (*request, replset.Ticket) {
	answer := newRequest(nil, false)
	if n.stopped != nil {
		answer.finish(n.stopped)
		return answer, 0
	}
	n.lastTicket++
	n.answers[n.lastTicket] = answer
	c.tickNode(n)
	c.deliver(n, newEvent(n.lastTicket))
	return answer, n.lastTicket
}

// awaitAnswer waits for an answer without giving up the turn. That is only for a node that has not begun, and so needs no share.
func (c *Controller) awaitAnswer(answer *request) error {
	if ctx := c.context(); !c.mon.Await(ctx, pace.Never, answer.isFinished) {
		return context.Cause(ctx)
	}
	return answer.err
}
