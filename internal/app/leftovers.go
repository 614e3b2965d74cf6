package app

import (
	"context"

	"ringmain/internal/api"
)

// CleanLeftovers implements api.Configuration. Reloads and upgrades wait until it has returned, except in a durable pool,
// whose controller orders the deletion with its moves. Any goroutine may call it.
func (a *App) CleanLeftovers(ctx context.Context, pool string, remove bool) ([]api.Copies, error) {
	found, err := a.cleanLeftovers(ctx, pool, remove)
	api.TellCosts(ctx, a.pools.CleanCosts(ctx, pool, found))
	return found, err
}

func (a *App) cleanLeftovers(ctx context.Context, pool string, remove bool) ([]api.Copies, error) {
	if a.pools.IsDurable(pool) {
		return a.pools.CleanStrays(ctx, pool, remove)
	}
	r := &a.reloading
	defer r.lock(ctx, "the search through all keys of pool "+pool)()
	if err := r.ready(); err != nil {
		return nil, err
	}
	found, err := a.pools.CleanLeftovers(r.checking, pool, remove)
	for _, c := range found {
		if remove && c.Keys > 0 {
			a.log.Info("leftovers deleted on request", "pool", pool, "node", c.Node, "keys", c.Keys)
		}
	}
	return found, err
}
