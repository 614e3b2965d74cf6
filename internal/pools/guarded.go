package pools

import (
	"context"
	"errors"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/internal/pools/copies"
	"ringmain/internal/pools/direct"
	"ringmain/proxy"
	"ringmain/router"
)

// Clean is copies.Change.Clean for the configuration next.
func (all *Pools) Clean(ctx context.Context, next *config.Config, pool string, remove bool) ([]api.Copies, error) {
	c, err := all.newChange(next)
	if err != nil {
		return nil, api.Refused("%v", err)
	}
	c.findMoved(ctx)
	if cfg := next.Pools[pool]; cfg != nil && cfg.IsManaged() && !next.Topology.Shared() {
		if found := (hasData{}); errors.As(c.checkNewServers(ctx, pool), &found) && found.isPrecious {
			return nil, api.Refused("%v", found)
		}
	}
	return c.Clean(ctx, pool, remove)
}

// CleanLeftovers is copies.Guard.CleanLeftovers.
func (all *Pools) CleanLeftovers(ctx context.Context, pool string, remove bool) ([]api.Copies, error) {
	return all.guard.CleanLeftovers(ctx, pool, remove)
}

// guarded implements copies.Proxy.
type guarded struct{ all *Pools }

func (g guarded) Present() *copies.Present {
	s := g.all.current.Load()
	now := &copies.Present{File: s.Config, Config: s.withPrimaries(s.Config), Access: map[string]*direct.Access{}}
	for name, p := range s.pools {
		now.Access[name] = p.access.Load()
	}
	for _, m := range s.members() {
		server := copies.Server{Replica: m.replica, Down: m.label() == "down", Condition: m.condition}
		if m.pool != nil {
			server.Server = router.Server{Pool: m.pool.name, Name: m.Name, Address: m.Address, Weight: m.Weight}
			server.Process = m.facts.Process()
		}
		now.Servers = append(now.Servers, server)
	}
	return now
}

func (g guarded) Snapshot(ctx context.Context) (*router.Snapshot, error) {
	var used *router.Snapshot
	done := make(chan struct{})
	loop := g.all.loops.list[0]
	ioloop.PostWithRetry(ctx, loop, func() {
		used = loop.Core.Servers.Snapshot()
		close(done)
	})
	if !g.all.world.Wait(ctx, pace.Never, done) {
		return nil, ctx.Err()
	}
	return used, nil
}

func (g guarded) PendingKills(ctx context.Context) (list []backend.PendingKill) {
	parts := make(chan []backend.PendingKill, g.all.loops.Loops())
	g.all.loops.each(ctx, func(core *proxy.Core) { parts <- core.Servers.PendingKills() })
	for range len(parts) {
		for _, c := range <-parts {
			if !slices.Contains(list, c) {
				list = append(list, c)
			}
		}
	}
	return list
}

func (g guarded) ShowBadge(ctx context.Context, pool, address string) {
	if p := g.all.pool(pool); p != nil {
		p.checks.showBadge(ctx, address)
	}
}
