package coordination

import (
	"slices"
	"time"

	"ringmain/internal/pools/state"
)

// TakeRole makes the caller the coordinator of a fleet. It begins a new fleet if the store has no plan, if the plan
// there is older than the plan that this proxy knows, or if the plan there is from proxies with other settings for the
// placement of keys. fleetName is the random name for this new fleet. TakeRole returns nil if the store does not answer
// or another proxy was faster.
func TakeRole(set CoordinatorSettings, world FleetWorld, fleetName string) *Coordinator {
	c := &Coordinator{set: set, world: world, fencedAt: map[string]bool{}}
	asked := world.Now()
	value, revision, err := world.Load()
	if err != nil {
		return nil
	}
	stored := &state.Plan{}
	if value != "" {
		if stored, err = state.DecodePlan(value); err != nil {
			return nil
		}
	}
	if stored.Format > state.Format {
		return nil
	}
	next := *stored
	// No server has heard of such a plan, so a mistake in its list can be corrected in the files.
	if stored.IsUnused() && set.Last.Epoch == 0 && !slices.Equal(stored.List(), set.Last.List()) {
		stored.Servers = nil
	}
	if !stored.Suits(set.Hashing, set.Refuge) || voters(stored.Servers) == 0 || stored.Epoch < set.Last.Epoch {
		next = set.newFleet(stored, fleetName)
	}
	next.By, next.Host = set.Name, set.Host
	next.Term++
	next.Epoch++
	value = next.Encode()
	revision, swapped, err := world.Swap(revision, value)
	if err != nil || !swapped {
		return nil
	}
	c.plan, c.value, c.revision = &next, value, revision
	c.declared = c.Resumed()
	c.confirm(asked)
	// Wait, because the previous coordinator may act until its permit expires.
	if !c.waitUntil(world.Now().Add(set.Permit + set.Margin)) {
		return nil
	}
	return c
}

// newFleet returns the first plan of a new fleet. It is called if the stored plan cannot be continued. In the new plan, no
// server is in use yet.
func (set *CoordinatorSettings) newFleet(stored *state.Plan, fleet string) state.Plan {
	last := set.Last
	latest := stored
	if stored.Epoch <= last.Epoch || voters(stored.Servers) == 0 { // the stored plan is not newer, or lists no servers
		latest = last
	}
	l := state.Layout{Hashing: set.Hashing, Servers: latest.List()}
	if latest.Suits(set.Hashing, set.Refuge) {
		l = latest.Layout(set.Hashing)
	}
	if fleet == last.Fleet { // this proxy has begun that one, too, and servers with a later plan of it would refuse all of the new one
		fleet += "b"
	}
	// Terms and epochs continue to grow, because they show which connections are older.
	next := state.Plan{Fleet: fleet, Term: max(stored.Term, last.Term), Epoch: max(stored.Epoch, last.Epoch), Servers: state.UnusedServers(l)}
	next.Declare(state.Declaration{Layout: l, ID: latest.ID}, set.Refuge)
	return next
}

// confirm is called when the store has confirmed this proxy's role. sent is the time when the request was sent to the
// store.
func (c *Coordinator) confirm(sent time.Time) {
	c.confirmed = sent
	c.world.MayActUntil(sent.Add(c.set.Permit))
}

// stop ends this proxy's role as the coordinator.
func (c *Coordinator) stop() {
	c.stopped = true
	c.world.MayActUntil(time.Time{})
}

// keepRole asks the store whether this proxy is still the coordinator, unless it has done so a short time ago.
func (c *Coordinator) keepRole() {
	if c.world.Now().Sub(c.confirmed) < c.set.Permit/3 {
		return
	}
	asked := c.world.Now()
	value, revision, err := c.world.Load()
	switch {
	case err != nil:
	case revision == c.revision && value == c.value:
		c.confirm(asked)
	default:
		// A later plan of the same fleet and term is from this coordinator, which has missed the reply. An earlier one is from a
		// backup. The store would then never confirm the role again, so it must be taken anew.
		if p, err := state.DecodePlan(value); err != nil || p.Term != c.plan.Term || p.Fleet != c.plan.Fleet || p.Epoch <= c.plan.Epoch {
			c.stop()
		}
	}
}
