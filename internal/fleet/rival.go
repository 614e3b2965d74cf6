package fleet

import "context"

// yields reports whether this member leaves the servers to a coordinator that has another store, or cannot tell yet whether there is one.
// warned is set while it has logged that there is.
func (f *Fleet) yields(ctx context.Context, warned *bool) bool {
	latest := f.latest.Load()
	if latest == nil || !f.host.MayHaveOwnStore() {
		return false
	}
	stored, _, err := f.plans.Load(ctx)
	if err != nil {
		return true
	}
	rival, answered := "", true
	if !latest.IsOfSameFleet(stored) {
		rival, answered = f.host.FindCoordinator(ctx, latest.List())
	}
	if !answered {
		return true
	}
	if rival != "" && !*warned {
		f.log.Warn("this member only follows, because a member with another store coordinates its servers: stop one of them, "+
			"or give both the same list of members", "pool", f.pool, "other", rival)
	}
	*warned = rival != ""
	return rival != ""
}
