package coordination

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/router"
)

// This file has the first step of a change: the Coordinator announces it, and waits until no proxy uses the places that keys will leave.

// TakeOut implements topology.World. In a durable pool, no other node gets the keys, so it is enough that proxies read the next plan.
func (c *Coordinator) TakeOut(server int, reason string) {
	c.mon.Lock()
	defer c.mon.Unlock()
	if !c.isDurable() {
		c.insist(c.failureOf(server, reason))
	}
}

// BeginTakeOut is TakeOut in a cache, but leaves the wait for the permits to the call of TakeOut that must follow, for another server.
// reason is the clause for why.
func (c *Coordinator) BeginTakeOut(server int, reason string, why state.Condition) {
	c.mon.Lock()
	defer c.mon.Unlock()
	if p := c.storePlan(c.failureOf(server, reason)); p != nil && c.spreadUntil(c.ctx, pace.Never, func() bool { return c.hasQuorum(p.Epoch) }) {
		c.begun, c.begunFor = p.Change, why.Bounded()
	}
}

// failureOf returns the edit that announces a failure. A plan can only announce one, so that of BeginTakeOut moves into its list of servers.
// A successor would reroute such a server's keys unannounced. That is safe because a majority has had its announcement by now, and the
// successor first waits for a permit's time. So no server may be listed as out any earlier.
func (c *Coordinator) failureOf(server int, reason string) func(*state.Plan) {
	return func(p *state.Plan) {
		if last := p.Change; last != nil && last == c.begun {
			p.Servers = slices.Clone(p.Servers)
			s := &p.Servers[last.Server]
			s.Down, s.Condition, s.Pending = last.Down, c.begunFor, true
		}
		p.Change = &state.Change{Server: server, Down: reason}
	}
}

// Hold implements topology.World.
func (c *Coordinator) Hold(server int, prepared router.View, _ []state.Vacated) {
	c.mon.Lock()
	defer c.mon.Unlock()
	arrives, roster := c.trustsRosters() && c.plan.Servers[server].Down != "", c.known[server].id
	if arrives {
		c.whole = ""
	}
	c.insist(func(p *state.Plan) {
		p.Change = &state.Change{Server: server, Next: state.WithView(p.Servers, prepared)}
		if arrives {
			p.Arrival = &state.Arrival{Address: p.Servers[server].Address, Epoch: p.Epoch}
		}
	})
	if arrives && c.known[server].id == roster {
		c.whole = roster
	}
}

// Announce implements topology.Lists. It only fails in a durable pool, where the nodes that are missing may need a failover.
func (c *Coordinator) Announce(ctx context.Context, servers []state.Use, view router.View) error {
	c.mon.Lock()
	defer c.mon.Unlock()
	next := c.declared.Layout
	change := &state.Change{Server: state.AllServers, Next: state.PlanServers(servers, view), Hashing: &next.Hashing, Vacated: next.Vacated}
	change.Anchor = next.AnchorName()
	edit := func(p *state.Plan) {
		p.Change = change
		now := p.Layout(c.set.Hashing)
		if !state.SameOwners(p.List(), state.ListOf(change.Next)) || now.Hashing != next.Hashing || !slices.Equal(now.Vacated, next.Vacated) ||
			now.AnchorName() != change.Anchor {
			p.Moved = p.Epoch
		}
	}
	if c.isDurable() {
		return c.propose(ctx, edit)
	}
	c.insist(edit)
	return nil
}

// insist announces a change, however long that takes. It returns early only if this proxy is no longer the coordinator.
func (c *Coordinator) insist(edit func(*state.Plan)) {
	p := c.storePlan(edit)
	if p == nil {
		return
	}
	isHeard := func() bool { return c.hasQuorum(p.Epoch) }
	if NodesStandAlone(p, c.isDurable()) {
		// They only get here with the first plan of a fleet. It moves no keys, so it need not reach a particular one.
		isHeard = func() bool { return c.hasTried(p.Epoch, func(*state.Planned) bool { return true }) }
	}
	if c.spreadUntil(c.ctx, pace.Never, isHeard) {
		c.outlastPermits(c.ctx, p)
	}
}

// propose announces a change of the list of a durable pool. It gives up soon, because commands wait meanwhile.
func (c *Coordinator) propose(ctx context.Context, edit func(*state.Plan)) error {
	p := c.storePlan(edit)
	if p == nil {
		return state.ErrStopping
	}
	isHeard := func() bool { return c.checkAnnounced(p.Epoch) == nil }
	if c.spreadChange(ctx, p.Epoch, isHeard) && c.outlastPermits(ctx, p) {
		c.sparesUntil = c.clock() + c.set.Permit
		return nil
	}
	if c.Lost() {
		return state.ErrStopping
	}
	return cmp.Or(context.Cause(ctx), c.checkAnnounced(p.Epoch)) // one of them is the reason
}

// spreadChange is spreadBriefly for a change of the list. If the primaries are not enough, it also reads the plan back from replicas.
func (c *Coordinator) spreadChange(ctx context.Context, epoch uint64, isHeard func() bool) bool {
	c.spreadBriefly(ctx, epoch, func() bool { return isHeard() || c.plan.Voters != "" && c.hasQuorum(epoch) })
	for giveUp := c.clock() + c.set.Permit/2; !isHeard(); {
		if c.plan.Voters == "" || !c.hasQuorum(epoch) || ctx.Err() != nil || c.Lost() || c.clock() >= giveUp {
			return false
		}
		c.readVoters(epoch)
		c.mon.Await(ctx, c.clock()+c.set.Retry, isHeard)
	}
	return true
}

// spreadUntil keeps sending notices until a condition holds. It returns false if ctx or the role ends first, or the clock reaches giveUp.
func (c *Coordinator) spreadUntil(ctx context.Context, giveUp time.Duration, holds func() bool) bool {
	for ctx.Err() == nil && !c.Lost() && c.clock() < giveUp {
		c.sendNotices()
		if c.mon.Await(ctx, min(giveUp, c.clock()+c.set.Retry), holds) {
			return true
		}
	}
	return false
}

// spreadBriefly is spreadUntil for half a permit, or until each server has had one attempt at the plan with an epoch.
func (c *Coordinator) spreadBriefly(ctx context.Context, epoch uint64, holds func() bool) bool {
	if c.spreadUntil(ctx, c.clock()+c.set.Permit/2, holds) {
		return true
	}
	c.mon.Await(ctx, pace.Never, func() bool { return holds() || c.hasTried(epoch, func(*state.Planned) bool { return true }) })
	return holds()
}

// outlastPermits is called when enough servers have a plan. It waits until no proxy has a permit from an earlier one, and returns false
// if ctx or the role ends first.
func (c *Coordinator) outlastPermits(ctx context.Context, p *state.Plan) bool {
	if !c.awaitPermits(ctx, p) {
		return false
	}
	c.closable = max(c.closable, p.Moved)
	return true
}

// hasQuorum reports whether a Quorum of the nodes has the plan with an epoch. Before the first view, another pool's server counts as
// such a node. It must not get the plan, and the start could not show the mistake while it waited for that server.
func (c *Coordinator) hasQuorum(epoch uint64) bool {
	isFirst := !hasBeenUsed(c.plan)
	confirmed := 0
	for server, s := range c.plan.Servers {
		if s.Name != "" && (c.hasNotice(server, epoch) || isFirst && s.Foreign) {
			confirmed++
		}
	}
	return confirmed >= Quorum(voters(c.plan.Servers), c.isDurable())
}

// checkAnnounced returns nil if no proxy gets a permit for any keys of a durable pool from a plan before the one with an epoch.
func (c *Coordinator) checkAnnounced(epoch uint64) error {
	switch {
	case NodesStandAlone(c.plan, true):
	case !c.hasQuorum(epoch):
		return errors.New("most nodes have not taken the plan")
	case c.hasSilencedVoters(epoch):
		return nil
	}
	return c.checkEachNode(epoch)
}

// checkEachNode returns nil if each node that must hear of a change has the plan with an epoch.
func (c *Coordinator) checkEachNode(epoch uint64) error {
	few := "fewer than three nodes"
	if !NodesStandAlone(c.plan, true) {
		few = "so few other servers"
	}
	for slot, s := range c.plan.Servers {
		switch intent := c.declared.Intent; {
		case c.hasNotice(slot, epoch) || !c.mustHear(slot):
		case s.Down != "" && intent != nil && intent.Name == s.Name:
			return state.Refused(fmt.Sprintf("node %q does not answer. With %s, a proxy that still reaches it would go on "+
				"using it. Stop its servers, then repeat the command with --force", s.Name, few))
		default:
			return fmt.Errorf("node %q has not taken the plan", s.Name)
		}
	}
	return nil
}

// mustHear reports whether a change of the list must reach a node that stands alone. Nothing else ends the permits for its keys, so only
// an operator can let the change go on without it.
func (c *Coordinator) mustHear(slot int) bool {
	s, intent := &c.plan.Servers[slot], c.declared.Intent
	stopped := s.Down != "" && intent != nil && intent.Stopped && intent.Name == s.Name
	return c.plan.Layout(c.set.Hashing).HasKeys(slot) && !stopped
}
