package coordination

import (
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/pools/state"
)

// This file has the first step of a change: the Coordinator announces it, and waits until no proxy uses the places that keys will leave.

// insist announces a change, however long that takes. It returns early only if this proxy is no longer the coordinator.
func (c *Coordinator) insist(change state.Change) {
	if !c.storeChange(change) {
		return
	}
	// Nodes that stand alone only get here with the first plan of a fleet. It moves no keys, so it need not reach a particular one.
	alone := NodesStandAlone(c.plan, c.isDurable())
	for c.writeNotices(); !c.hasQuorum() && !alone; c.writeNotices() {
		if !c.Wait(c.world.Now().Add(c.set.Retry)) {
			return
		}
	}
	c.waitUntil(c.permitsExpired())
}

// propose announces a change of the list of a durable pool. It gives up soon, because no node can fail over meanwhile.
func (c *Coordinator) propose(change state.Change) error {
	if !c.storeChange(change) {
		return state.ErrStopping
	}
	giveUp := c.world.Now().Add(c.set.Permit / 2)
	for c.writeNotices(); c.checkAnnounced() != nil; c.writeNotices() {
		if !c.world.Now().Before(giveUp) {
			return c.checkAnnounced()
		}
		if !c.Wait(c.world.Now().Add(c.set.Retry)) {
			return state.ErrStopping
		}
	}
	if !c.waitUntil(c.permitsExpired()) {
		return state.ErrStopping
	}
	return nil
}

// storeChange stores a plan with a change. It returns false if this proxy is no longer the coordinator.
func (c *Coordinator) storeChange(change state.Change) bool {
	p := *c.plan
	p.Change = &change
	if now := p.Layout(c.set.Hashing); change.Server == state.AllServers &&
		(!state.SameOwners(p.List(), state.ListOf(change.Next)) || now.Hashing != *change.Hashing || !slices.Equal(now.Vacated, change.Vacated)) {
		p.Moved = p.Epoch + 1
	}
	return c.storePlan(p)
}

// hasQuorum reports whether a Quorum of the nodes has the present plan. Before the first view, another pool's server counts as such a
// node. It must not get the plan, and the start could not show the mistake while it waited for that server.
func (c *Coordinator) hasQuorum() bool {
	isFirst := c.Resume() == nil
	confirmed := 0
	for server, s := range c.plan.Servers {
		if s.Name != "" && (c.hasNotice(server) || isFirst && s.Foreign) {
			confirmed++
		}
	}
	return confirmed >= Quorum(voters(c.plan.Servers), c.isDurable())
}

// checkAnnounced returns nil if no proxy gets a permit for any keys of a durable pool from a plan before the present one.
func (c *Coordinator) checkAnnounced() error {
	if !NodesStandAlone(c.plan, true) {
		if !c.hasQuorum() {
			return errors.New("most nodes have not taken the plan")
		}
		return nil
	}
	for slot, s := range c.plan.Servers {
		switch intent := c.declared.Intent; {
		case c.hasNotice(slot) || !c.mustHear(slot):
		case s.Down != "" && intent != nil && intent.Name == s.Name:
			return state.Refused(fmt.Sprintf("node %q does not answer. With fewer than three nodes, a proxy that still reaches it would go on "+
				"using it. Stop its servers, then repeat the command with --force", s.Name))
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
