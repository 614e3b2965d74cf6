package pools

import (
	"context"
	"maps"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/proxy"
	"ringmain/proxy/near"
)

// nearCaches has the near cache of the process.
type nearCaches struct {
	cache *near.Cache // nil if no pool has a near cache
	// invalidated is the counter near.Stats.Invalidated of all earlier caches.
	invalidated uint64
}

// stats returns the counters of the current cache and of all earlier ones.
func (n *nearCaches) stats() near.Stats {
	stats := near.Stats{}
	if n.cache != nil {
		stats = n.cache.Stats()
	}
	stats.Invalidated += n.invalidated
	return stats
}

// NearStats returns the counters of the near cache.
func (all *Pools) NearStats() near.Stats { return all.near.Load().stats() }

// nearCache returns a new near cache for the configuration in force, or nil if no pool has a near cache.
func (all *Pools) nearCache(s *servers) *near.Cache {
	var list []near.Pool
	for name, p := range all.cfg().Pools {
		n := &p.NearCache
		if len(n.Keys) == 0 {
			continue
		}
		pool := near.Pool{Keys: n.Keys, MaxTTL: time.Duration(n.MaxTTL), Store: near.NewStore(int(n.Memory))}
		for _, i := range s.indicesIn(name) {
			pool.Servers = append(pool.Servers, int32(i))
		}
		list = append(list, pool)
	}
	if list == nil {
		return nil
	}
	return near.New(time.Now(), len(s.all), list...)
}

// nearSettings returns the settings of all near caches, by the name of the pool.
func nearSettings(cfg *config.Config) map[string]config.NearCache {
	byPool := map[string]config.NearCache{}
	for name, p := range cfg.Pools {
		if len(p.NearCache.Keys) > 0 {
			byPool[name] = p.NearCache
		}
	}
	return byPool
}

// renewNearCache is called after the change c of the configuration before. If the settings of near caches have changed, or if
// a pool with a near cache was replaced, renewNearCache replaces the near cache of the process by an empty one.
func (all *Pools) renewNearCache(ctx context.Context, before *config.Config, c *Change) {
	next := nearSettings(c.next)
	same := maps.EqualFunc(nearSettings(before), next, func(a, b config.NearCache) bool {
		return slices.Equal(a.Keys, b.Keys) && a.Memory == b.Memory && a.MaxTTL == b.MaxTTL
	})
	for name := range next {
		same = same && !c.replaced[name]
	}
	if same {
		return
	}
	former := all.near.Load()
	if former.cache != nil {
		former.cache.Retire()
	}
	renewed := &nearCaches{all.nearCache(all.servers()), former.stats().Invalidated}
	all.onAllLoops(ctx, func(core *proxy.Core) { core.UseNear(renewed.cache) })
	all.onAllLoops(ctx, (*proxy.Core).TrackNear)
	all.near.Store(renewed)
}
