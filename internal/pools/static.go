package pools

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools/discovery"
	"ringmain/internal/pools/follow"
	"ringmain/proxy"
	"ringmain/router"
)

// staticList is the list of a pool's servers in the configuration. There is one for each pool whose list a reload can
// change.
type staticList struct {
	scope router.Scope
	// size is the number of server slots.
	size  int
	slots *discovery.Slots
	// listing is the current list in the form that event loops use. It is nil until a reload changes the list for the
	// first time. Any goroutine may read it.
	listing atomic.Pointer[router.Listing]
}

// A reload can add up to spareSlots servers to a pool. When a server leaves the pool, a new server can get its server slot.
const spareSlots = 32

// staticLists returns a staticList for each pool whose list of servers a reload can change. The key in the result is the
// name of the pool.
func (all *Pools) staticLists(snapshot *router.Snapshot) map[string]*staticList {
	lists := map[string]*staticList{}
	for name, p := range all.cfg().Pools {
		if p.ServersCanChange() {
			scope, _ := snapshot.ScopeOf(name)
			lists[name] = newStaticList(scope, p)
		}
	}
	return lists
}

func newStaticList(scope router.Scope, p *config.Pool) *staticList {
	size := len(p.Nodes) + spareSlots
	l := &staticList{scope: scope, size: size, slots: discovery.NewSlots(size)}
	l.slots.Take(time.Now(), labelsOf(p.Nodes))
	return l
}

// For each node, labelsOf returns a text that identifies the server. The text contains the address, so a node with a new
// address counts as another server.
func labelsOf(nodes []config.Node) (list []string) {
	for _, n := range nodes {
		list = append(list, n.Name+"\n"+n.Address)
	}
	return list
}

// change gives each of the nodes a server slot, and returns how this changes the list of servers.
func (l *staticList) change(snapshot *router.Snapshot, nodes []config.Node) (c listChange, err error) {
	labels := labelsOf(nodes)
	joined, left, leftLabels := l.slots.Take(time.Now(), labels)
	slotOf := map[string]int{}
	l.slots.Each(func(slot int, label string) { slotOf[label] = slot })
	var slots []router.Slot // in the order of nodes, because the distribution `jump` depends on this order
	for i, n := range nodes {
		slot := router.Slot{Index: slotOf[labels[i]], Name: n.Name, Address: n.Address, Weight: n.Weight}
		slots = append(slots, slot)
		if slices.Contains(joined, slot.Index) {
			c.joined = append(c.joined, slot)
		}
	}
	c.left = left
	for _, label := range leftLabels {
		name, _, _ := strings.Cut(label, "\n")
		c.leftNames = append(c.leftNames, name)
	}
	c.list, err = snapshot.List(l.scope, slots)
	return c, err
}

// placement returns the snapshot that says where keys are now. Any goroutine may call it.
func (all *Pools) placement() *router.Snapshot {
	s := all.servers()
	snapshot := s.snapshot
	for _, l := range s.static {
		if list := l.listing.Load(); list != nil {
			snapshot = snapshot.WithListing(l.scope, list)
		}
	}
	return snapshot
}

// routesOf returns the routes of a configuration. If a configuration has only one pool, it needs no routes, because all keys
// go to this pool. In this case, routesOf returns a route to this pool.
func routesOf(cfg *config.Config) (routes []router.Route) {
	if len(cfg.Routes) == 0 && cfg.PoolFor("") != "" {
		return []router.Route{{Pool: cfg.PoolFor("")}}
	}
	for _, r := range cfg.Routes {
		routes = append(routes, router.Route{Prefix: r.Prefix, Pool: r.Pool})
	}
	return routes
}

// Placement converts the pools and the routes of a valid configuration to the types of package
// router. The pools are sorted by name. In the result, embedded servers have no addresses. If
// Ringmain finds the servers of a pool with DNS or a Redis Cluster, these servers are not known
// yet. In the result, such a pool has one server without an address.
func Placement(cfg *config.Config) (pools []router.Pool, routes []router.Route) {
	for _, name := range slices.Sorted(maps.Keys(cfg.Pools)) {
		p := cfg.Pools[name]
		pool := router.Pool{
			Name: name, HashTag: p.HashTag, Database: int32(p.Database), Distribution: p.Distribution, Hash: p.Hash,
		}
		if p.ByDNS() || p.ByCluster() {
			pool.Slots, pool.Cluster = discovery.MaxAddresses, p.ByCluster()
			pool.Servers = []router.Server{{Name: p.Nodes[0].Name, Weight: 1}}
			pools = append(pools, pool)
			continue
		}
		if p.Reroutes() {
			pool.Refuge = int32(p.RefugeDatabase)
		}
		for i := range p.Embedded {
			pool.Servers = append(pool.Servers, router.Server{Name: fmt.Sprintf("embedded-%d", i+1), Weight: 1})
		}
		for _, n := range p.Nodes {
			pool.Servers = append(pool.Servers, router.Server{Name: n.Name, Address: n.Address, Weight: n.Weight})
		}
		for _, s := range p.Shares {
			pool.Shares = append(pool.Shares, router.Share(s))
		}
		pools = append(pools, pool)
	}
	return pools, routesOf(cfg)
}

// CheckUpgrade is like Check, but a new process will use the configuration. Its embedded servers have no data at first.
func (all *Pools) CheckUpgrade(ctx context.Context, next *config.Config) (*Change, error) {
	gaining := slices.DeleteFunc(all.gainingPools(next), func(name string) bool { return next.Pools[name].Embedded > 0 })
	return all.check(ctx, next, gaining, false)
}

// Check returns an error if the pools cannot use a new configuration. Check also searches the servers for old copies of keys
// that clients would see again. This takes a while if there are many keys. If force is set, or if other proxies already use the
// new configuration (see package follow), Check skips this search.
func (all *Pools) Check(ctx context.Context, next *config.Config, force bool) (*Change, error) {
	return all.check(ctx, next, all.gainingPools(next), force)
}

// check does the work of Check. gaining has the pools to search.
func (all *Pools) check(ctx context.Context, next *config.Config, gaining []string, force bool) (*Change, error) {
	c, err := all.newChange(next)
	if err != nil {
		return nil, err
	}
	for name, l := range all.servers().static {
		if p := next.Pools[name]; p != nil && !c.replaced[name] && p.ServersCanChange() && len(p.Nodes) > l.size {
			return nil, fmt.Errorf("pools.%s.nodes: at most %d servers while Ringmain runs, are %d: restart Ringmain", name, l.size, len(p.Nodes))
		}
	}
	f := all.tryToFollow(ctx, c, gaining)
	c.undoes = f.undoes()
	for name := range c.replaced {
		if err := all.checkNewRefuges(ctx, c, name, force); err != nil {
			return nil, err
		}
	}
	all.findMoved(ctx, c)
	if force {
		all.prepareForced(ctx, c)
		if c.badge = f.nextBadge(); c.undoes {
			c.badge.From = nil // other proxies must not follow, because this one possibly reads old values
		}
		return c, nil
	}
	if err := all.cfg().CheckEndOfRerouting(next, gaining); err != nil {
		return nil, err
	}
	for name := range next.Pools {
		if err := all.checkRerouting(ctx, c, name, slices.Contains(gaining, name)); err != nil {
			return nil, err
		}
	}
	for _, name := range gaining {
		if f.covers(name) || all.badges.wasCleaned(name, follow.PlacementOf(next)) && f.othersUse(follow.PlacementOf(next)) {
			continue
		}
		if err := all.checkCopies(ctx, c, name); err != nil {
			f = all.tryToFollow(ctx, c, gaining) // another proxy may have changed during the search
			if !f.covers(name) {
				return nil, f.explain(err)
			}
		}
	}
	if f.refusal == nil {
		all.log.Info("another proxy already uses the new configuration, so the servers are not searched for old copies of keys")
	}
	c.badge = f.nextBadge()
	return c, nil
}

// drainLoops calls f on every event loop. f must call its parameter drained when nothing is pending any more. drainLoops
// returns when this has happened on all loops, or when ctx ends.
func (all *Pools) drainLoops(ctx context.Context, f func(core *proxy.Core, drained func())) {
	done := make(chan struct{}, len(all.loops))
	all.onAllLoops(ctx, func(core *proxy.Core) { f(core, func() { done <- struct{}{} }) })
	for range all.loops {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

// useRoutes makes all event loops use other routes. All loops stop using the old routes before any of them uses the new
// ones. Pools that neither lose nor gain keys continue to work.
//
// When useRoutes returns, commands for the other pools still wait. The caller must first change the lists of servers, and then
// call ReleaseAll on all event loops. The reason is that Check has searched for old copies only with the new routes and the new
// lists. With the new routes and an old list, clients could still read old copies.
func (all *Pools) useRoutes(ctx context.Context, routes []router.Route) {
	changed := all.servers().snapshot.ChangedPools(routes)
	all.drainLoops(ctx, func(core *proxy.Core, drained func()) {
		core.Servers.HoldPools(changed)
		core.Servers.DrainPools(changed, drained)
	})
	all.onAllLoops(ctx, func(core *proxy.Core) {
		if err := core.Servers.Reroute(routes, changed); err != nil { // should not happen: the configuration is valid
			all.log.Error("cannot use the routes of the new configuration", "cause", err)
		}
	})
	s := all.servers().clone()
	if routed, err := s.snapshot.WithRoutes(routes); err == nil {
		s.snapshot = routed
		all.inUse.Store(s)
	}
}

// useNodes makes all event loops use another list of servers in a pool. No loop uses the new list before all commands that
// were sent to the old servers have ended.
func (all *Pools) useNodes(ctx context.Context, pool string, nodes []config.Node) {
	l := all.servers().static[pool]
	c, err := l.change(all.servers().snapshot, nodes)
	if err != nil { // should not happen: the configuration is valid
		all.log.Error("cannot use the servers of the new configuration", "pool", pool, "cause", err)
		return
	}
	all.health.replaceServers(ctx, all.health.check(pool), c, "is new in the configuration", func(joined []int) {
		all.drainLoops(ctx, func(core *proxy.Core, drained func()) {
			core.Servers.HoldPool(l.scope)
			core.Servers.DrainPool(l.scope, drained)
		})
		all.onAllLoops(ctx, func(core *proxy.Core) {
			core.Servers.Relist(l.scope, c.list, joined, "is no longer in the configuration")
		})
	})
	l.listing.Store(c.list)
}

// Use makes all event loops use another configuration. It must not be called concurrently. After this call, the caller must
// call Reconfigure. When the clients of all removed listeners are disconnected, the caller must also call RemoveUnused.
func (all *Pools) Use(ctx context.Context, c *Change) {
	all.collectNumbers(ctx)
	before, next := all.cfg(), c.next
	defer all.showBadge(ctx, c)()
	if follow.PlacementOf(before) != follow.PlacementOf(next) {
		defer all.keysMoved()
	}
	for name := range before.Pools {
		if next.Pools[name] == nil || c.replaced[name] {
			all.endChecks(ctx, name) // the health checks use the settings of the pool, and the new configuration does not have them
		}
	}
	all.current.Store(next)
	for _, name := range slices.Sorted(maps.Keys(next.Pools)) {
		if before.Pools[name] == nil {
			if err := all.addPool(ctx, c, name); err != nil { // should not happen: the configuration is valid
				all.log.Error("cannot add a pool of the new configuration", "pool", name, "cause", err)
			}
		}
	}
	replacements := map[string]found{} // by pool
	for name := range c.replaced {
		replacements[name] = all.findReplacement(ctx, name, c.certificates[name])
	}
	if routes := routesOf(next); !slices.Equal(routes, routesOf(before)) {
		all.useRoutes(ctx, routes)
		defer all.onAllLoops(ctx, func(core *proxy.Core) { core.Servers.ReleaseAll() })
	}
	for _, name := range slices.Sorted(maps.Keys(replacements)) {
		if err := all.replacePool(ctx, c, name, before.Pools[name], replacements[name]); err != nil { // should not happen: the configuration is valid
			all.log.Error("cannot use the new settings of a pool", "pool", name, "cause", err)
		}
	}
	for name := range all.servers().static {
		if old, pool := before.Pools[name], next.Pools[name]; old != nil && pool != nil && !c.replaced[name] && !config.SameNodes(old, pool) {
			all.useNodes(ctx, name, pool.Nodes)
		}
	}
	all.renewNearCache(ctx, before, c)
	for name, pool := range next.Pools {
		if old := before.Pools[name]; old != nil && !c.replaced[name] && (old.Health != pool.Health || old.Timeouts != pool.Timeouts || old.Auth.Username != pool.Auth.Username) {
			all.health.configure(ctx, name)
		}
	}
}
