package pools

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/state"
)

// This file tells managed pools about the routes, so that a cache which gets keys back serves no old values. See topology/detours.go.

// routing returns rerouting.Settings.Routing for a pool that is being opened.
func (p *pool) routing() func() *state.Routing {
	opened := p.all.world.Now().UnixMilli()
	return func() *state.Routing {
		v := p.all.current.Load()
		r := &state.Routing{Pool: routeTo(p.name, p.Config()), Routes: routesOf(v.Config, p.name), Opened: opened, Checked: p.gainedAt.Load()}
		r.HasDirectKeys = hasListenerFor(v.Config, p.name)
		for name, other := range inOrder(v.pools) {
			if name != p.name && other.rerouter != nil && len(r.Routes) > 0 {
				history, isKnown := other.rerouter.RouteHistory()
				r.Witnesses = append(r.Witnesses, history)
				r.LacksWitness = r.LacksWitness || !isKnown
			}
		}
		return r
	}
}

// hasListenerFor reports whether a listener is bound to a pool, or with "" whether one follows the routes.
func hasListenerFor(cfg *config.Config, pool string) bool {
	return slices.ContainsFunc(cfg.KeyListeners(), func(l config.Listener) bool { return l.Pool == pool })
}

// routesOf returns the routes that the pool own stores. A sidecar from URLs has none, because it cannot know those of its fleet.
func routesOf(cfg *config.Config, own string) (routes state.Routes) {
	if cfg.FollowsFromURLs() || !hasListenerFor(cfg, "") || cfg.PoolFor("") == "" {
		return nil
	}
	written := cfg.Routes
	if len(written) == 0 {
		written = []config.Route{{Pool: cfg.PoolFor("")}}
	}
	for _, w := range written {
		r := routeTo(w.Pool, cfg.Pools[w.Pool])
		r.Prefix, r.Own = w.Prefix, w.Pool == own
		routes = append(routes, r)
	}
	slices.SortFunc(routes, func(a, b state.Route) int { return strings.Compare(a.Prefix, b.Prefix) })
	return routes
}

func routeTo(name string, pool *config.Pool) state.Route {
	r := state.Route{Pool: name, Cache: pool.Reroutes()}
	if r.Cache {
		var addresses []string
		for _, n := range pool.Nodes {
			addresses = append(addresses, n.Endpoint())
		}
		slices.Sort(addresses)
		r.Servers = state.ShortHash(fmt.Sprint(addresses))
	}
	return r
}

// noteGains is called before a reload takes effect. Its checks have judged the keys that pools gain.
func (c *Change) noteGains() {
	for _, name := range c.Gaining {
		c.next.pools[name].gainedAt.Store(c.all.world.Now().UnixMilli())
	}
}

// recordRoutesTimeout limits how long a reload waits for the markers.
const recordRoutesTimeout = time.Second

// recordRoutes is called after a reload has taken effect, so that the next start knows its routes.
func (c *Change) recordRoutes() {
	if routesOf(c.from.Config, "").AreLike(routesOf(c.written, "")) {
		return
	}
	ctx, cancel := c.all.world.WithTimeout(c.all.loops.ctx, recordRoutesTimeout)
	defer cancel()
	work := pace.Group{World: c.all.world}
	for _, p := range inOrder(c.next.pools) {
		if p.rerouter != nil {
			work.Go(func() { p.rerouter.RecordRoutes(ctx) })
		}
	}
	work.Wait()
}
