package coordination

import (
	"cmp"
	"context"
	"slices"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
)

// role has the plan, and what the store has said about it.
type role struct {
	plan     *state.Plan
	value    string // the plan as it is in the store
	revision uint64 // the revision of value in the store
	// confirmed is the time at which the Coordinator sent its latest successful request to the store. With the reply, the
	// store has confirmed that this proxy is still the coordinator.
	confirmed time.Duration
	// storing is set while storePlan uses the store, and proposed is the text that it is writing.
	storing  bool
	proposed string
	// renewals counts the requests of renewRole that are under way. It has sent the latest at the time asked, and sends none before retry.
	renewals     int
	asked, retry time.Duration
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
	if set.Refuge != 0 && !next.TrustsRosters() { // a cache, whose proxies may have permits without an entry
		next.Rosters = state.RostersBegin
	}
	next.By, next.Host = set.Name, set.Host
	next.Term++
	next.Epoch++
	set.markPatterns(&next)
	value = next.Encode()
	revision, swapped, err := set.storeFirstPlan(ctx, world, revision, value)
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
	for c.clock() < expired && c.mon.Sleep(c.ctx, min(expired, c.clock()+set.Retry)) {
		c.renewRole()
	}
	if c.checkRole(c.ctx) != nil {
		c.stop()
		c.mon.Join()
		return nil
	}
	return c
}

// maxFirstWrites limits how often a new coordinator tries to write its first plan.
const maxFirstWrites = 10

// storeFirstPlan is swapOrLearn, but tries again while the outcome is unknown. A write that takes effect late would otherwise leave the fleet
// without a coordinator until the next takeover.
func (set *CoordinatorSettings) storeFirstPlan(ctx context.Context, world FleetWorld, known uint64, text string) (revision uint64, swapped bool, err error) {
	for writes := 1; ; writes++ {
		revision, swapped, err = swapOrLearn(world, known, text)
		if err == nil || writes == maxFirstWrites {
			return revision, swapped, err
		}
		if set.Pace.Wait(ctx, set.Pace.Clock()+set.Retry, nil); ctx.Err() != nil {
			return 0, false, err
		}
	}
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
	next.Declare(state.Declaration{Layout: l, ID: latest.ID, Backups: latest.Backups, Routes: latest.Routes}, set.Refuge)
	next.Patterns = latest.Patterns
	next.KnowsPatterns = latest.KnowsPatterns
	if latest.Suits(set.Hashing, set.Refuge) { // a proxy that is cut off may still get permits from these
		next.Voters, next.NextVoters = latest.Voters, latest.NextVoters
	}
	return next
}

// ResetPlan returns the first plan of a fleet that begins a cache with a layout in place of latest, whose servers are lost. fleet is a new
// name. The next coordinator continues this plan if the store has it.
func ResetPlan(latest *state.Plan, l state.Layout, refuge int, fleet string) *state.Plan {
	relisted := *latest
	relisted.Servers, relisted.Hashing, relisted.Vacated, relisted.Anchor = state.UnusedServers(l), &l.Hashing, nil, ""
	relisted.Refuge = refuge
	set := CoordinatorSettings{Last: &relisted, Hashing: l.Hashing, Refuge: refuge}
	next := set.newFleet(&state.Plan{}, fleet)
	next.Epoch++
	next.Reset = next.Epoch
	return &next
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

// checkRole waits until enough of the role is left to send a command, however long the store needs. It returns an error if this proxy is
// no longer the coordinator, or ctx ends first.
func (c *Coordinator) checkRole(ctx context.Context) error {
	isSettled := func() bool { return c.Lost() || c.clock()-c.confirmed < c.set.Permit*5/6 }
	for !isSettled() && ctx.Err() == nil {
		c.renewRole()
		c.mon.Await(ctx, c.clock()+c.set.Retry, func() bool { return isSettled() || c.isRenewalDue() })
	}
	if c.Lost() {
		return errNotCoordinator
	}
	return context.Cause(ctx)
}

// maxRenewals limits the requests of renewRole that are under way.
const maxRenewals = 4

// isRenewalDue reports whether to ask the store now. The role counts from the request, so a late answer brings little of it, and the next
// request must not wait for that.
func (c *Coordinator) isRenewalDue() bool {
	now, interval := c.clock(), c.set.Permit/3
	if c.Lost() || now-c.confirmed < interval || now < c.retry {
		return false
	}
	return c.renewals == 0 || c.renewals < maxRenewals && now-c.asked >= interval
}

// renewRole begins to ask the store whether this proxy is still the coordinator, if that is due.
func (c *Coordinator) renewRole() {
	if !c.isRenewalDue() {
		return
	}
	c.renewals++
	c.asked = c.clock()
	c.mon.Go(func() {
		if !c.askStore() {
			c.retry = c.clock() + c.set.Retry
		}
		c.renewals--
		c.mon.Changed()
	})
}

// askStore reads the plan, and reports whether it is this coordinator's. It also works while a plan is being stored, which can take
// longer than the role lasts.
func (c *Coordinator) askStore() bool {
	asked, knownValue, known := c.clock(), c.value, c.revision
	var value string
	var revision uint64
	var err error
	c.mon.Unlocked(func() { value, revision, err = c.world.Load() })
	switch {
	case err != nil:
	case revision == known && value == knownValue, revision == c.revision && value == c.value, c.storing && value == c.proposed:
		c.confirm(asked)
		return true
	case c.storing, c.revision != known: // a Swap that has begun meanwhile has the later news
	default:
		// A later plan of the same fleet and term is from this coordinator, which has missed the reply. An earlier one is from a
		// backup. The store would then never confirm the role again, so it must be taken anew.
		if p, err := state.DecodePlan(value); err != nil || p.Term != c.plan.Term || p.Fleet != c.plan.Fleet || p.Epoch <= c.plan.Epoch {
			c.stop()
		}
	}
	return false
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
	next.UnsettleCounters(c.plan)
	c.set.markPatterns(&next)
	text := next.Encode()
	c.proposed = text
	for !c.Lost() {
		asked, revision := c.clock(), c.revision
		var swapped bool
		var err error
		c.mon.Unlocked(func() { revision, swapped, err = swapOrLearn(c.world, revision, text) })
		switch {
		case err != nil:
			c.mon.Sleep(c.ctx, c.clock()+c.set.Retry)
		case !swapped:
			c.stop()
		default:
			c.noteReplicated(&next)
			c.plan, c.value, c.revision = &next, text, revision
			c.confirm(asked)
			c.forgetRosters()
			return &next
		}
	}
	return nil
}

// swapOrLearn is FleetWorld.Swap. A request that has failed can still replace the value, even after it has been repeated. So unless it
// succeeds, swapOrLearn reads the store to find out.
func swapOrLearn(world FleetWorld, known uint64, text string) (revision uint64, swapped bool, err error) {
	revision, swapped, err = world.Swap(known, text)
	if err == nil && swapped {
		return revision, true, nil
	}
	value, latest, failed := world.Load()
	switch {
	case failed == nil && value == text:
		return latest, true, nil
	case failed == nil && latest != known: // another coordinator has replaced the value
		return 0, false, nil
	}
	return 0, false, cmp.Or(err, failed)
}
