package pools

import (
	"context"
	"maps"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/pools/discovery"
	"ringmain/internal/pools/embedded"
	"ringmain/internal/pools/follow"
	"ringmain/internal/pools/rerouting"
	"ringmain/internal/pools/topology"
	"ringmain/proxy"
	proxyservers "ringmain/proxy/servers"
	"ringmain/router"
)

// A reload can add and remove whole pools. The number of a server is its index in servers.all. If a pool is removed, the
// elements of its servers become empty, and stay in the list. So the servers of all other pools keep their numbers. If a pool
// is added, its servers get such empty elements or are appended to the list, see freeNumbers.

// Change is a new configuration that Check has accepted. Call Prepare and then Use to apply it.
type Change struct {
	next *config.Config
	// replaced has the names of the pools that are in both configurations, but are replaced: Ringmain removes the earlier
	// version of the pool, and adds the new one.
	replaced map[string]bool
	// certificates has the certificates of all new and replaced pools that use TLS, by the name of the pool.
	certificates map[string]*credentials.Certificates
	badge        follow.Badge // the badge of this proxy after the change, or the zero Badge if it does not change
	// undoes is the result of following.undoes. guarded is the placement after the change, if ringmain clean must stop when another
	// proxy uses it. Otherwise, it is "".
	undoes  bool
	guarded string
	// unsearched has the names of servers that may have leftovers when their pool begins to reroute: they were down, or the reload
	// is forced. The key is the name of the pool.
	unsearched map[string][]string
	// moved is true for the nodes whose server at the new address has every write of the present one, see findMoved.
	moved  map[poolNode]bool
	forced bool // the operator has used --force
	// embedded has the embedded servers that Prepare has started, by the name of the pool.
	embedded map[string]*embedded.Servers
}

// newChange compares a new configuration with the configuration in force, and reads the certificates that it needs.
func (all *Pools) newChange(next *config.Config) (*Change, error) {
	c := &Change{next: next, replaced: all.cfg().ReplacedPools(next), certificates: map[string]*credentials.Certificates{}, unsearched: map[string][]string{}, embedded: map[string]*embedded.Servers{}}
	for name, p := range next.Pools {
		if !p.Secure.On || !c.isNew(all.cfg(), name) {
			continue
		}
		read, err := credentials.ReadCertificates("pools."+name+".tls", p.Secure.Files(), all.log, credentials.ForServers)
		if err != nil {
			return nil, err
		}
		c.certificates[name] = read
	}
	return c, nil
}

// isNew reports whether the change adds or replaces a pool. before is the configuration in force before the change.
func (c *Change) isNew(before *config.Config, pool string) bool {
	return before.Pools[pool] == nil || c.replaced[pool]
}

// Prepare does everything that is necessary for the change c and can fail. If it returns nil, the caller must call Use soon. After an error,
// nothing has changed.
func (all *Pools) Prepare(ctx context.Context, c *Change) (err error) {
	defer func() {
		if err != nil {
			for _, started := range c.embedded {
				_ = started.Close() // always nil
			}
		}
	}()
	for name, p := range c.next.Pools {
		if !all.startsEmpty(p, name) {
			continue
		}
		if c.embedded[name], err = all.startEmbedded(name, p.Embedded); err != nil {
			delete(c.embedded, name)
			return err
		}
	}
	for name := range c.replaced { // once more, because the search for old copies can have taken long
		if err := all.checkNewRefuges(ctx, c, name, true); err != nil {
			return err
		}
	}
	return all.freeze(ctx, c)
}

// clone returns a copy of s. A reload can add and remove pools in this copy, while other goroutines still use s.
func (s *servers) clone() *servers {
	c := *s
	c.all, c.options, c.replicas = slices.Clone(s.all), slices.Clone(s.options), slices.Clone(s.replicas)
	c.certificates, c.static = maps.Clone(s.certificates), maps.Clone(s.static)
	c.sentinels, c.dns = maps.Clone(s.sentinels), maps.Clone(s.dns)
	c.clusters, c.rerouting = maps.Clone(s.clusters), maps.Clone(s.rerouting)
	return &c
}

// addPool makes Ringmain use a new pool. The configuration in force already contains this pool, but no route leads to
// it yet.
func (all *Pools) addPool(ctx context.Context, c *Change, name string) error {
	all.useEmbedded(c, name)
	return all.startPool(ctx, name, all.findServers(ctx, name, c.certificates[name]), c.certificates[name], rerouting.Handover{Forced: c.forced}, (*proxy.Core).AddPool)
}

// useEmbedded makes a pool use the embedded servers that Prepare has started for it, if there are any.
func (all *Pools) useEmbedded(c *Change, name string) {
	if started := c.embedded[name]; started != nil {
		all.embedded[name] = started
	}
}

// found has the servers of a pool that uses discovery.
type found struct {
	dns       *dnsNames          // nil if the pool does not use DNS
	cluster   *clusterNodes      // nil if the pool is not a Redis Cluster
	sentinels *discovery.Watcher // nil if the pool does not use Redis Sentinel
}

// findServers finds the servers of a pool in the configuration in force, if the pool uses discovery. If the pool does not use TLS,
// certificates is nil.
func (all *Pools) findServers(ctx context.Context, name string, certificates *credentials.Certificates) (f found) {
	cfg := all.cfg().Pools[name]
	switch {
	case cfg.ByDNS():
		f.dns = all.lookUp(ctx, name, cfg)
	case cfg.ByCluster():
		f.cluster = all.newCluster(name, cfg, certificates)
		f.cluster.askFirst(ctx)
	}
	f.sentinels = all.askSentinels(map[string]*config.Pool{name: cfg})[name]
	return f
}

// findReplacement finds the servers for the new version of a pool that had other settings before. This can take seconds, so it
// must be done before commands for the pool have to wait. The health checks of the earlier version must already have ended.
func (all *Pools) findReplacement(ctx context.Context, name string, certificates *credentials.Certificates) found {
	all.reuseLogins(name)
	return all.findServers(ctx, name, certificates)
}

// replacePool makes Ringmain use the configuration in force for a pool that had other settings before. f is the result of
// findReplacement, and before is the earlier version of the pool. No event loop uses the new settings before all commands that were
// sent to the earlier pool have ended.
func (all *Pools) replacePool(ctx context.Context, c *Change, name string, before *config.Pool, f found) error {
	final := all.endRerouting(ctx, name, c.moved) // a change of the view would release the servers
	if next := all.cfg().Pools[name]; next.Reroutes() && !config.SameRefuge(before, next) {
		final = topology.WithoutMarkers(final, rerouting.ListOf(before), func(s topology.Listed) bool { return slices.Contains(c.unsearched[name], s.Name) })
	}
	numbers := all.takeServers(name)
	all.drainLoops(ctx, func(core *proxy.Core, drained func()) {
		core.Servers.HoldServers(numbers)
		core.Servers.DrainServers(numbers, drained)
	})
	final.Collect(func(server int) topology.Missed {
		return rerouting.TakeMissed(ctx, &hostPool{all: all}, int(numbers[server]))
	})
	defer all.endEmbedded(name, all.embedded[name])
	all.useEmbedded(c, name)
	err := all.startPool(ctx, name, f, c.certificates[name], rerouting.Handover{Previous: final, Forced: c.forced}, func(core *proxy.Core, a *proxyservers.Addition) {
		core.ReplacePool(a, numbers, "is no longer in use: the settings of its pool have changed")
	})
	all.log.Info("pool replaced, because its settings have changed", "pool", name)
	return err
}

// takeServers makes Ringmain forget the servers of a pool, except on the event loops. It returns their numbers.
func (all *Pools) takeServers(name string) (numbers []int32) {
	s := all.servers().clone()
	for _, i := range s.indicesIn(name) {
		numbers = append(numbers, int32(i))
		s.all[i] = router.Server{}
	}
	all.dropOptions(s, numbers)
	delete(s.certificates, name)
	delete(s.static, name)
	delete(s.sentinels, name)
	delete(s.dns, name)
	delete(s.clusters, name)
	delete(s.rerouting, name)
	all.health.forget(name, numbers)
	all.inUse.Store(s)
	return numbers
}

// loginPaths returns the paths of the configuration sections with a pool's logins: the login to its servers, and the login to
// its sentinels.
func loginPaths(pool string) (servers, sentinels string) {
	return "pools." + pool + ".auth", "pools." + pool + ".sentinel.auth"
}

// reuseLogins prepares the logins of a pool for the next version of this pool. They keep the previous passwords, because the
// servers may not have the new password yet.
func (all *Pools) reuseLogins(name string) {
	servers, sentinels := loginPaths(name)
	all.passwords.ClearOnChange(servers)
	all.passwords.ClearOnChange(sentinels)
	if !all.cfg().Pools[name].BySentinel() {
		all.passwords.Forget(sentinels)
	}
}

// startPool prepares a pool of the configuration in force, calls use on every event loop, and starts the health checks. f is the
// result of findServers.
func (all *Pools) startPool(ctx context.Context, name string, f found, certificates *credentials.Certificates, from rerouting.Handover, use func(*proxy.Core, *proxyservers.Addition)) error {
	cfg := all.cfg().Pools[name]
	s := all.servers().clone()
	if certificates != nil {
		s.certificates[name] = certificates
	}
	added, err := all.prepare(s, name, f)
	if err != nil {
		return err
	}
	all.free.take(added.First, len(added.Backends))
	all.health.grow(added.First, added.Backends, time.Now())
	all.inUse.Store(s)
	checks := all.health.add(name, cfg, time.Now())
	var r *reroutingPool
	if cfg.Reroutes() {
		r = all.buildRerouting(name, from)
	}
	all.onAllLoops(ctx, func(core *proxy.Core) { use(core, added) })
	all.background(func(ctx context.Context) error { return all.health.run(ctx, checks) })
	if r != nil {
		all.startRerouting(ctx, name, r)
	}
	return nil
}

// prepare adds a pool of the configuration in force to s. The result has what event loops need to add the pool, too.
func (all *Pools) prepare(s *servers, name string, f found) (*proxyservers.Addition, error) {
	cfg := all.cfg().Pools[name]
	list, _ := Placement(&config.Config{Pools: map[string]*config.Pool{name: cfg}})
	all.addSpareSlots(&list[0], cfg)
	if f.dns != nil && len(f.dns.servers()) > 0 {
		list[0].Servers = f.dns.servers()
	}
	if cfg.Embedded > 0 {
		all.locateEmbedded(&list[0])
	}
	added := &proxyservers.Addition{Primaries: max(list[0].Slots, len(list[0].Servers)), Unserved: cfg.Reroutes()}
	added.First = all.free.find(added.Primaries+maxReplicas(cfg), len(s.all))
	defer s.cut(added.First)()
	var err error
	if added.Pool, err = s.snapshot.Prepare(list[0], added.First); err != nil {
		return nil, err
	}
	s.snapshot = s.snapshot.WithPool(added.Pool)
	if added.List, err = s.useFound(name, f, added.Pool.Scope()); err != nil {
		return nil, err
	}
	if cfg.ServersCanChange() {
		s.static[name] = newStaticList(added.Pool.Scope(), cfg)
	}
	added.Readers = s.addMembers(added.First, added.Primaries, name, cfg)
	if s.readers == nil {
		s.readers = added.Readers
	}
	added.Preconnect = all.addOptions(s, added.First+added.Primaries)
	if f.sentinels != nil {
		s.useSentinels(name, cfg, f.sentinels)
	}
	if cfg.Reroutes() {
		all.nameConns(s, added.First)
	}
	added.Backends = s.options[added.First:]
	return added, nil
}

// useFound sets the servers of a new pool that uses DNS or is a Redis Cluster. For a Redis Cluster, it returns the list of
// servers.
func (s *servers) useFound(name string, f found, scope router.Scope) (list *router.Listing, err error) {
	switch {
	case f.dns != nil:
		s.dns[name], f.dns.scope = f.dns, scope
	case f.cluster != nil:
		s.clusters[name], f.cluster.scope = f.cluster, scope
		if list, err = f.cluster.firstList(s.snapshot); list != nil {
			s.snapshot = s.snapshot.WithListing(scope, list)
		}
	}
	return list, err
}

// addMembers appends the servers of a new pool to s.all, and then the replicas of these servers. first is the number of
// the pool's first server, and primaries is the number of its servers and server slots. The result says which servers can
// execute reads, see proxyservers.Addition.Readers.
func (s *servers) addMembers(first, primaries int, name string, cfg *config.Pool) (readers [][]int32) {
	own := s.snapshot.Servers[first:][:primaries]
	s.all = append(s.all, own...)
	byServer := make([][]int32, len(own))
	for i, server := range own {
		if byServer[i] = s.addReplicasOf(first+i, server, cfg); byServer[i] != nil {
			readers = byServer
		}
	}
	if cfg.ByCluster() && cfg.Reads != "primary" {
		return s.clusters[name].addReplicas(s, name, cfg.Reads == "any")
	}
	return readers
}

// endChecks stops the health checks of a pool that will be removed, and waits until they have ended.
func (all *Pools) endChecks(ctx context.Context, name string) {
	checks := all.health.check(name)
	checks.remove()
	select {
	case <-checks.ended:
	case <-ctx.Done():
	}
}

// RemoveUnused removes all pools that the configuration in force no longer contains. The clients of these pools must
// already be disconnected, but some of their commands may still be pending. So RemoveUnused first waits for all replies
// from the servers of these pools.
func (all *Pools) RemoveUnused(ctx context.Context) {
	s := all.servers()
	for name := range all.health.all() {
		if all.cfg().Pools[name] == nil {
			scope, _ := s.snapshot.ScopeOf(name)
			all.removePool(ctx, name, scope)
		}
	}
}

// removePool removes a pool. Call endChecks first.
func (all *Pools) removePool(ctx context.Context, name string, scope router.Scope) {
	all.endRerouting(ctx, name, nil)
	numbers := all.takeServers(name)
	servers, sentinels := loginPaths(name)
	all.passwords.Forget(servers)
	all.passwords.Forget(sentinels)
	all.drainLoops(ctx, func(core *proxy.Core, drained func()) { core.Servers.DrainServers(numbers, drained) })
	all.onAllLoops(ctx, func(core *proxy.Core) { core.RemovePool(scope, numbers, "is no longer in the configuration") })
	s := all.servers().clone()
	s.snapshot = s.snapshot.WithoutPool(scope)
	all.inUse.Store(s)
	all.endEmbedded(name, all.embedded[name])
	all.log.Info("pool removed", "pool", name)
}
