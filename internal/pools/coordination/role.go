package coordination

import (
	"cmp"
	"context"
	"slices"
	"time"

	"ringmain/internal/pools/pace"
	"ringmain/internal/pools/state"
)

// role has the plan, and what the store has said about it.
type role struct {
	plan     *state.Plan
	value    string // the plan as it is in the store
	revision uint64 // the revision of value in the store
	// confirmed is the time at which the Coordinator sent its latest successful request to the store. With the reply, the
	// store has confirmed that this proxy is still the coordinator.
	confirmed time.Duration
	// loading and storing are set while keepRole and storePlan use the store. storeRequests counts the requests that have ended.
	loading, storing bool
	storeRequests    int
}

// TakeRole makes the caller the coordinator of a fleet. It begins a new fleet if the store has no plan, if the plan
// there is older than the plan that this proxy knows, or if the plan there is from proxies with other settings for the
// placement of keys. fleetName is the random name for this new fleet. TakeRole returns nil if the store does not answer
// or another proxy was faster. The role ends with ctx at the latest. The caller must call Coordinator.Run.
func TakeRole(ctx context.Context, set CoordinatorSettings, world FleetWorld, fleetName string) *Coordinator {
	asked := set.Pace.Clock()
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
	c := &Coordinator{set: set, world: world, mon: pace.Monitor{World: set.Pace}, role: role{plan: &next, value: value, revision: revision}}
	c.ctx, c.resign = context.WithCancel(ctx)
	c.fencedAt = map[string]bool{}
	c.electorate = electorate{readBack: map[string]uint64{}, reading: map[string]bool{}}
	c.standIns = standInSearch{asking: map[string]bool{}, found: map[string]string{}}
	c.declared = c.declarationOf(&next)
	c.renaming = renaming{closable: next.Moved}
	c.mon.Lock()
	defer c.mon.Unlock()
	c.confirm(asked)
	expired := c.permitsExpired() // the previous coordinator may act until then
	if set.Prepare != nil {
		c.mon.Unlocked(func() { set.Prepare(&next) })
	}
	c.mon.Sleep(c.ctx, expired)
	if c.keepRole(c.ctx, 0); c.Lost() {
		c.stop()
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
	next.Declare(state.Declaration{Layout: l, ID: latest.ID, Allowed: latest.Allowed}, set.Refuge)
	if latest.Suits(set.Hashing, set.Refuge) { // a proxy that is cut off may still get permits from these
		next.Voters, next.NextVoters = latest.Voters, latest.NextVoters
	}
	return next
}

// confirm is called when the store has confirmed this proxy's role. sent is the time when the request was sent to the
// store.
func (c *Coordinator) confirm(sent time.Duration) {
	if !c.Lost() && sent > c.confirmed {
		c.confirmed = sent
		c.world.MayActUntil(sent + c.set.Permit)
	}
}

// stop ends this proxy's role as the coordinator.
func (c *Coordinator) stop() {
	c.resign()
	c.world.MayActUntil(0)
	c.mon.Changed()
}

// checkRole returns an error if this proxy is no longer the coordinator. If Run is late with the renewal, it first asks the store.
func (c *Coordinator) checkRole(ctx context.Context) error {
	if c.keepRole(ctx, c.set.Permit*5/6); c.Lost() {
		return errNotCoordinator
	}
	return context.Cause(ctx)
}

// keepRole asks the store whether this proxy is still the coordinator, unless the latest confirmation is younger than maxAge. If a
// request to the store is under way, it waits for that instead, or until ctx ends.
func (c *Coordinator) keepRole(ctx context.Context, maxAge time.Duration) {
	if c.clock()-c.confirmed < maxAge || c.Lost() {
		return
	}
	if ended := c.storeRequests; c.loading || c.storing {
		c.mon.Await(ctx, pace.Never, func() bool { return c.storeRequests != ended || !c.loading && !c.storing })
		return
	}
	c.loading = true
	asked, known := c.clock(), c.revision
	value, revision, err := c.load()
	c.loading = false
	switch {
	case err != nil, c.storing, c.revision != known: // a Swap that has begun meanwhile has the later news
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

// useStore makes a request to the store.
func (c *Coordinator) useStore(request func()) {
	c.mon.Unlocked(request)
	c.storeRequests++
	c.mon.Changed()
}

func (c *Coordinator) load() (value string, revision uint64, err error) {
	c.useStore(func() { value, revision, err = c.world.Load() })
	return value, revision, err
}

// storePlan writes the next plan to the store, after those of earlier calls. edit gets a copy of the latest one, with the next epoch.
// The result is nil if this proxy is no longer the coordinator.
func (c *Coordinator) storePlan(edit func(*state.Plan)) *state.Plan {
	if !c.mon.Await(c.ctx, pace.Never, func() bool { return !c.storing }) {
		return nil
	}
	c.storing = true
	defer func() {
		c.storing = false
		c.mon.Changed()
	}()
	next := *c.plan
	next.Epoch++
	edit(&next)
	text := next.Encode()
	for !c.Lost() {
		asked := c.clock()
		revision, swapped, err := c.swap(text)
		switch {
		case err != nil:
			c.mon.Sleep(c.ctx, c.clock()+c.set.Retry)
		case !swapped:
			c.stop()
		default:
			c.noteReplicated(&next)
			c.plan, c.value, c.revision = &next, text, revision
			c.confirm(asked)
			return &next
		}
	}
	return nil
}

// swap replaces the value in the store, like FleetWorld.Swap. A request that has failed can still replace the value, even after it has been
// repeated. So unless it succeeds, swap reads the store to find out.
func (c *Coordinator) swap(text string) (revision uint64, swapped bool, err error) {
	known := c.revision
	c.useStore(func() { revision, swapped, err = c.world.Swap(known, text) })
	if err == nil && swapped {
		return revision, true, nil
	}
	value, latest, failed := c.load()
	switch {
	case failed == nil && value == text:
		return latest, true, nil
	case failed == nil && latest != known: // another coordinator has replaced the value
		return 0, false, nil
	}
	return 0, false, cmp.Or(err, failed)
}
