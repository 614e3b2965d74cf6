package coordination

import (
	"context"

	"ringmain/internal/state"
)

// IsFounding reports whether no plan of the fleet has been in use yet. Its first view will outlast all earlier permits.
func (c *Coordinator) IsFounding() bool { return !hasBeenUsed(c.Plan()) }

// markPatterns sets KnowsPatterns in a plan that is about to be stored. In a new fleet, or a stored plan without it, that waits until the
// coordinator's patterns are binding, or a proxy that starts would refuse them.
func (set *CoordinatorSettings) markPatterns(p *state.Plan) {
	p.KnowsPatterns = p.KnowsPatterns || set.HasBound == nil || set.HasBound(p.Patterns)
}

// StorePatterns replaces the patterns in the plan, and reports whether it has. It does not delay a change that is being prepared.
func (c *Coordinator) StorePatterns(patterns *state.Patterns) bool {
	c.mon.Lock()
	defer c.mon.Unlock()
	if c.plan.Change != nil && hasBeenUsed(c.plan) {
		return false
	}
	return c.storePlan(func(p *state.Plan) { p.Patterns = patterns }) != nil
}

// OutlastEarlierPlans waits until no proxy has a permit from a plan before the present one. It soon returns false if too few servers take
// the plan.
func (c *Coordinator) OutlastEarlierPlans(ctx context.Context) bool {
	c.mon.Lock()
	defer c.mon.Unlock()
	if !c.serves || c.hushed {
		return false
	}
	epoch := c.plan.Epoch
	isHeard := func() bool {
		if c.isDurable() {
			return c.checkAnnounced(epoch) == nil
		}
		return c.hasQuorum(epoch)
	}
	return c.spreadChange(ctx, epoch, isHeard) && !c.mon.Await(ctx, c.permitsExpired(), c.Lost) && ctx.Err() == nil
}
