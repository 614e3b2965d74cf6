package app

import (
	"context"

	"ringmain/internal/admin/progress"
	"ringmain/internal/api"
)

// HiddenCounters implements api.Counters.
func (a *App) HiddenCounters() []api.HiddenCounters {
	return append(a.quorums.HiddenCounters(), a.pools.BlockedCounters()...)
}

// AdoptCounters implements api.Counters. Reloads and upgrades wait until it has returned. It continues when ctx ends, because the search
// through a large pool can outlast a request.
func (a *App) AdoptCounters(ctx context.Context, force bool) (api.Adoption, error) {
	r := &a.reloading
	defer r.lock(ctx, "the adoption of counters")()
	if err := r.ready(); err != nil {
		return api.Adoption{}, err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(r.checking, cancel)()
	result, err := a.quorums.AdoptCounters(ctx, force, func(what string) { progress.Set(ctx, what) })
	if result.Adopted.Count > 0 {
		a.log.Info("counters have adopted the numbers in their ordinary keys", "counters", result.Adopted.Count)
	}
	return result, err
}
