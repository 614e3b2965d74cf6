package fleet

import (
	"context"
	"math/rand/v2"
	"sync/atomic"

	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// A member that may have a store of its own does not coordinate servers that another coordinator or a sole proxy manages. It follows
// their plan, if they have one.

// rivalry is the state of that check.
type rivalry struct {
	rivals peers.Rivals // only used by coordinate
	// condition is nil unless this member yields to a rival.
	condition atomic.Pointer[state.Condition]
	// isOverruled is set when an operator has declared that rival ended.
	isOverruled atomic.Bool
}

// claimServers reports whether this member may become the coordinator. If so, it must call release when it no longer tries or leads.
func (f *Fleet) claimServers(ctx context.Context) (release func(), ok bool) {
	latest, r := f.latest.Load(), &f.rivalry
	if latest == nil || !f.host.MayHaveOwnStore() {
		return func() {}, true
	}
	stored, _, err := f.plans.Load(ctx)
	if err != nil {
		return nil, false
	}
	if latest.IsOfSameFleet(stored) {
		r.end()
		return func() {}, true
	}
	if r.isOverruled.Swap(false) {
		r.rivals.Forget()
	}
	verdict, release := f.host.ClaimServers(ctx, latest.List(), &r.rivals)
	switch verdict {
	case peers.NoRival:
		r.end()
		return release, true
	case peers.MaybeRival:
		f.world.Wait(ctx, f.world.Clock()+peers.RivalPause(rand.New(f.world)), nil)
	default:
		c := state.RivalOf(verdict == peers.ActiveRival, r.rivals.Last.Node, r.rivals.Last.Address)
		if before := r.condition.Swap(&c); before == nil || before.Code != c.Code {
			f.log.Warn("this member only follows, because "+advice.Obstacle(advice.Subject{Pool: f.pool}, c), "pool", f.pool)
		}
	}
	return nil, false
}

// end is called when this member has no rival.
func (r *rivalry) end() {
	r.rivals.Forget()
	r.condition.Store(nil)
}

// pause is called while this member does not try to coordinate. It may only lack its store, so it remembers the rivals.
func (r *rivalry) pause() { r.condition.Store(nil) }

// present returns why this member yields, or no condition.
func (r *rivalry) present() state.Condition {
	if c := r.condition.Load(); c != nil {
		return *c
	}
	return state.Condition{}
}
