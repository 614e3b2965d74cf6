package simtest

import (
	"slices"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/pools/discovery"
	"ringmain/proxy"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// use makes all event loops use other pools and routes, in the same steps as pools.Pools.Use. The caller has made sure that
// clients will see no old copies of keys.
func (r *reloader) use(next *config.Config, done func()) {
	r.w.Logf("reload", "the configuration is now %s", describe(next))
	former, began, before := r.settings, r.w.Now(), r.snapshot
	r.settings = next
	replaced := former.ReplacedPools(next)
	var steps []func(done func())
	if former.PoolFor("") != next.PoolFor("") {
		r.stats.defaults++
	}
	if !slices.Equal(former.Routes, next.Routes) {
		r.stats.rerouted++
		steps = append(steps, r.useRoutes)
	}
	for _, name := range reloadPools {
		if replaced[name] {
			r.stats.replaced++
			steps = append(steps, func(done func()) { r.replacePool(name, done) })
		}
	}
	for _, name := range reloadPools {
		if !replaced[name] && !config.SameNodes(former.Pools[name], next.Pools[name]) {
			r.stats.lists++
			steps = append(steps, func(done func()) { r.relist(name, done) })
		}
	}
	if len(replaced) > 0 || r.w.Rand().IntN(8) == 0 { // a reload can also change the settings of the near cache
		steps = append(steps, r.renewNear)
	}
	if !slices.Equal(former.Routes, next.Routes) {
		steps = append(steps, func(done func()) { r.onAllLoops(func(c *proxy.Core) { c.Servers.ReleaseAll() }, done) })
	}
	inTurn(steps, func() {
		planned := placedBy(next)
		for _, key := range reloadKeys {
			now := homeOf(r.snapshot, key)
			if now != homeOf(planned, key) {
				r.fail("the home of %s is %v, but the search for old copies has assumed %v", key, now, homeOf(planned, key))
			}
			if now != homeOf(before, key) {
				r.stats.moved++
				r.history.Forget(began, r.w.Now(), key)
			}
		}
		done()
	})
}

// inTurn begins each step when the previous one is complete. Then it calls done.
func inTurn(steps []func(done func()), done func()) {
	if len(steps) == 0 {
		done()
		return
	}
	steps[0](func() { inTurn(steps[1:], done) })
}

// useRoutes makes all event loops use the routes of the current configuration. Commands wait until ReleaseAll is called.
func (r *reloader) useRoutes(done func()) {
	routes := routerRoutes(r.settings)
	changed := r.snapshot.ChangedPools(routes)
	hold := func(c *proxy.Core) { c.Servers.HoldPools(changed) }
	drain := func(c *proxy.Core, drained func()) { c.Servers.DrainPools(changed, drained) }
	r.holdAndDrain(r.reroutesEarly, hold, drain, func() {
		snapshot, err := r.snapshot.WithRoutes(routes)
		if err != nil {
			panic(err)
		}
		r.snapshot = snapshot
		r.onAllLoops(func(c *proxy.Core) {
			if err := c.Servers.Reroute(routes, changed); err != nil {
				r.fail("the routes are invalid: %v", err)
			}
		}, done)
	})
}

// replacePool makes all event loops use a new version of a pool, with the settings of the current configuration.
func (r *reloader) replacePool(name string, done func()) {
	former := r.numbersOf(name)
	hold := func(c *proxy.Core) { c.Servers.HoldServers(former) }
	drain := func(c *proxy.Core, drained func()) { c.Servers.DrainServers(former, drained) }
	r.holdAndDrain(r.replacesEarly, hold, drain, func() {
		pool := r.slotted(name)
		added := &servers.Addition{First: len(r.cfg.Backends), Primaries: reloadSlots}
		prepared, err := r.snapshot.Prepare(pool, added.First)
		if err != nil {
			panic(err)
		}
		added.Pool = prepared
		added.Backends, added.Preconnect = r.connections(pool, added.First)
		next := *r.cfg
		next.Backends = slices.Concat(next.Backends, added.Backends)
		r.cfg, r.snapshot = &next, r.snapshot.WithPool(prepared)
		r.onAllLoops(func(c *proxy.Core) {
			c.ReplacePool(added, former, "is no longer in use: the settings of its pool have changed")
		}, done)
	})
}

// numbersOf returns the numbers of a pool's server slots.
func (r *reloader) numbersOf(pool string) (numbers []int32) {
	places := r.snapshot.AllPlaces(r.scopeOf(pool))
	for i := range places.Span {
		numbers = append(numbers, places.First+int32(i))
	}
	return numbers
}

func (r *reloader) scopeOf(pool string) router.Scope {
	scope, _ := r.snapshot.ScopeOf(pool)
	return scope
}

// slotted puts the servers of a pool in the current configuration into new server slots.
func (r *reloader) slotted(name string) router.Pool {
	cfg := r.settings.Pools[name]
	r.slots[name] = discovery.NewSlots(reloadSlots)
	r.slots[name].Take(r.clients.Now(), identities(cfg.Nodes))
	pool := routerPool(name, cfg)
	pool.Slots = reloadSlots
	return pool
}

// connections returns the options for the server slots of a pool, and the places to which event loops connect at once. first is
// the number of the first server slot.
func (r *reloader) connections(pool router.Pool, first int) (options []*backend.Options, preconnect []router.Place) {
	for i := range reloadSlots {
		opt := *r.cfg.Backends[0]
		opt.Pool, opt.Name, opt.Address, opt.NoAddress = pool.Name, "", "", "is not in the configuration"
		opt.Facts, opt.Fence = &backend.Facts{}, &backend.Fence{}
		if i < len(pool.Servers) {
			opt.Name, opt.Address = pool.Servers[i].Name, pool.Servers[i].Address
		}
		options = append(options, &opt)
		preconnect = append(preconnect, router.Place{Server: int32(first + i), Database: pool.Database})
	}
	return options, preconnect
}

// relist makes all event loops use another list of servers in a pool. It has the same steps as the method useNodes of
// pools.Pools.
func (r *reloader) relist(name string, done func()) {
	scope, nodes := r.scopeOf(name), r.settings.Pools[name].Nodes
	came, left, _ := r.slots[name].Take(r.clients.Now(), identities(nodes))
	slotOf := map[string]int{}
	r.slots[name].Each(func(slot int, identity string) { slotOf[identity] = slot })
	var slots []router.Slot
	for i, identity := range identities(nodes) {
		slots = append(slots, router.Slot{Index: slotOf[identity], Name: nodes[i].Name, Address: nodes[i].Address, Weight: nodes[i].Weight})
	}
	list, err := r.snapshot.List(scope, slots)
	if err != nil {
		panic(err)
	}
	first := int(r.snapshot.AllPlaces(scope).First)
	for _, slot := range left {
		r.cfg.Backends[first+slot].Facts.Reset()
	}
	for i := range came {
		came[i] += first
	}
	hold := func(c *proxy.Core) { c.Servers.HoldPool(scope) }
	drain := func(c *proxy.Core, drained func()) { c.Servers.DrainPool(scope, drained) }
	r.holdAndDrain(r.skipsHold, hold, drain, func() {
		r.snapshot = r.snapshot.WithListing(scope, list)
		r.onAllLoops(func(c *proxy.Core) { c.Servers.Relist(scope, list, came, "is no longer in the configuration") }, done)
	})
}

// holdAndDrain makes all event loops hold new commands. When the servers have answered all earlier commands, it calls the
// function then. If early is true, it does so at once. The mutant skipsDrain does not wait for the answers.
func (r *reloader) holdAndDrain(early bool, hold func(*proxy.Core), drain func(c *proxy.Core, drained func()), then func()) {
	switch {
	case early:
		then()
	case r.skipsDrain:
		r.onAllLoops(hold, then)
	default:
		waiting := len(r.cores)
		r.onAllLoops(func(c *proxy.Core) {
			hold(c)
			drain(c, func() {
				if waiting--; waiting == 0 {
					r.chaos.After(0, then)
				}
			})
		}, func() {})
	}
}
