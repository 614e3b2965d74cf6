package fleet

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// routeGate delays the first plan of a proxy whose routes that plan does not know. Notices outlast a fleet, so after a stop of all proxies,
// clients would be served before a coordinator has recorded the new routes, or has deleted the keys that they expose.
type routeGate struct {
	// routing is rerouting.Settings.Routing.
	routing func() *state.Routing
	// history is that of the latest plan, or nil before the first plan of a pool that has started.
	history atomic.Pointer[state.RouteHistory]
	// stored is that of the plan in the store, or nil. It is proof while no server answers, but the servers may know more.
	stored atomic.Pointer[state.RouteHistory]
	// isJudged is set if the gate has opened with all witnesses. The pool has been in use ever since.
	isJudged atomic.Bool
	// Only Fleet.Run uses the rest. began is when the first plan came, attended since when a coordinator has run, and asked when the
	// servers were last asked for that. Each is 0 until then.
	began, attended, asked time.Duration
}

const (
	// witnessPatience is how long a cache waits for the plans of the other pools.
	witnessPatience = time.Second
	// A coordinator that has not acted after coordinatorPatience has other routes, as in a rolling deployment, which must go on.
	coordinatorPatience = 2 * time.Second
	// recordPatience is how long a member waits for a coordinator if no key is outdated yet.
	recordPatience = 10 * time.Second
)

// holds reports whether a proxy must not begin with a plan yet. hasCoordinator asks the servers whether one runs.
func (g *routeGate) holds(p *state.Plan, hasStore bool, now time.Duration, hasCoordinator func() bool) bool {
	if g.routing == nil || !p.UsesServers() {
		return false
	}
	g.began = cmp.Or(g.began, now)
	r := g.routing()
	// A follower may list only some of the members' pools, so it goes by what the cache has served, if the plan says that.
	r.HasDirectKeys = r.HasDirectKeys || !hasStore && len(p.Routes) > 0
	isOutdated := slices.ContainsFunc(r.Detours(p.Routes, true), func(d state.Detour) bool { return !d.IsChecked })
	isUnrecorded := hasStore && r.Routes.TakeFromCache(p.Routes.Latest().Routes) && now-g.began < recordPatience
	switch {
	case r.Pool.Cache && r.LacksWitness && now-g.began < witnessPatience, isOutdated && p.DeletesOutdated:
		return true
	case (isOutdated || isUnrecorded) && !g.isAttended(now, hasCoordinator):
		return true
	}
	g.isJudged.Store(!r.LacksWitness)
	return false
}

// isAttended reports whether a coordinator has run for coordinatorPatience. It asks at most once in a permit.
func (g *routeGate) isAttended(now time.Duration, hasCoordinator func() bool) bool {
	if g.asked == 0 || now-g.asked >= fleetPermit {
		g.asked, g.attended = now, cmp.Or(g.attended, now)
		if !hasCoordinator() {
			g.attended = 0
		}
	}
	return g.attended != 0 && now-g.attended >= coordinatorPatience
}

// awaitsRoutes is called with the latest plan in each round. It reports whether the event loops must not get it yet.
func (f *Fleet) awaitsRoutes(ctx context.Context, p *state.Plan) bool {
	if !p.IsUnused() {
		f.routes.history.Store(&p.Routes)
	}
	hasCoordinator := func() bool {
		ctx, cancel := f.world.WithTimeout(ctx, askInterval) // a silent server must not hold up the rounds, which a takeover needs
		defer cancel()
		return f.host.FindCoordinator(ctx, p.List()) != ""
	}
	now := f.world.Clock()
	if f.applied.Load() != nil || !f.routes.holds(p, f.plans != nil, now, hasCoordinator) {
		return false
	}
	if now-f.routes.began > coordinatorPatience+askInterval {
		f.report("the routes have changed, so a coordinator must first record them, and delete the old values in a cache that gets "+
			"keys back. If this lasts, check that a member of the fleet runs, and reaches its store", advice.NoSteps)
	}
	return true
}

// RouteHistory implements rerouting.Rerouter.
func (f *Fleet) RouteHistory() (state.RouteHistory, bool) {
	if h := f.routes.history.Load(); h != nil {
		return *h, true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.controller != nil {
		if h, isKnown := f.controller.RouteHistory(); isKnown {
			return h, true
		}
	}
	if stored := f.routes.stored.Load(); stored != nil {
		return *stored, false
	}
	return nil, false
}

// RecordRoutes implements rerouting.Rerouter. Only the coordinator's routes are recorded.
func (f *Fleet) RecordRoutes(ctx context.Context) {
	f.mu.Lock()
	c := f.controller
	f.mu.Unlock()
	if c != nil {
		c.RecordRoutes(ctx)
	}
}
