package fleet

import "context"

// yields reports whether this member leaves the servers to a coordinator that has another store. before is the previous result.
func (f *Fleet) yields(ctx context.Context, before bool) bool {
	latest := f.latest.Load()
	if latest == nil || !f.host.MayHaveOwnStore() {
		return false
	}
	stored, _, err := f.plans.Load(ctx)
	if err != nil {
		return true
	}
	rival := ""
	if !latest.IsOfSameFleet(stored) {
		rival = f.host.FindCoordinator(ctx, latest.List())
	}
	if rival != "" && !before {
		f.log.Warn("this member only follows, because a member with another store coordinates its servers: stop one of them, "+
			"or give both the same list of members", "pool", f.pool, "other", rival)
	}
	return rival != ""
}
