package pools

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/health"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools/topology"
	"ringmain/proxy"
	"ringmain/proxy/local"
)

// checker runs the health checks of all pools, and keeps the states of the servers.
type checker struct {
	pools        *Pools
	availability availability

	mu       sync.Mutex
	checks   map[string]*poolCheck // by pool
	statuses []status              // by index in servers.all
	// names and addresses are the current names and addresses of the servers, by index in servers.all. A name is "" if there
	// is no server at this index. An address is "" if it is not known.
	names, addresses []string
	// poolNames has the pool of each server, by index in servers.all. It is "" if a reload has removed the pool.
	poolNames []string
}

// status is the state of a server. If rerouted is set, the server is out, and other servers have taken over its keys.
type status struct {
	health.Verdict
	rerouted bool
}

// label returns the word for the state: up, down or rerouted.
func (s status) label() string {
	if s.rerouted {
		return "rerouted"
	}
	return s.State.String()
}

// poolCheck has the health checks of a pool. In the functions of checker, k is the index of a server within its pool, and i
// is the server's index in servers.all.
type poolCheck struct {
	indices []int // in servers.all
	monitor *health.Monitor
	probers []atomic.Pointer[prober] // nil if the address of the server is not known
	removed context.Context          // ends when a reload removes the pool
	remove  context.CancelFunc       // ends this context
	ended   chan struct{}            // closed when the health checks have ended
	// follow watches Sentinel, DNS or the Redis Cluster until its context ends. It is nil if the pool does not use discovery.
	follow func(context.Context) error
}

// buildHealth prepares the health checks. They begin when the event loops run.
func (all *Pools) buildHealth(s *servers) {
	all.health = &checker{pools: all, checks: map[string]*poolCheck{}, availability: availability{pools: all}}
	now := time.Now()
	all.health.grow(0, s.options, now)
	for name, pool := range all.cfg().Pools {
		w := all.health.add(name, pool, now)
		all.work = append(all.work, func(ctx context.Context) error { return all.health.run(ctx, w) })
	}
}

// servers returns the servers of all pools.
func (h *checker) servers() *servers { return h.pools.servers() }

// grow adds states, names and addresses for servers that are new in servers.all. added has the options of these
// servers, and first is the index of the first one.
func (h *checker) grow(first int, added []*backend.Options, now time.Time) {
	h.availability.grow(first, len(added))
	h.mu.Lock()
	defer h.mu.Unlock()
	for k, opt := range added {
		i := first + k
		h.statuses = overwrite(h.statuses, i, status{Verdict: health.Verdict{Since: now}})
		h.names, h.addresses, h.poolNames = overwrite(h.names, i, opt.Name), overwrite(h.addresses, i, opt.Address), overwrite(h.poolNames, i, opt.Pool)
	}
}

// check returns the health checks of a pool.
func (h *checker) check(pool string) *poolCheck {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.checks[pool]
}

// all returns the health checks of all pools.
func (h *checker) all() map[string]*poolCheck {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.checks)
}

// forget deletes the health checks of a removed pool and the states of its servers. numbers are the indices of these
// servers in servers.all.
func (h *checker) forget(pool string, numbers []int32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.checks, pool)
	for _, i := range numbers {
		h.names[i], h.addresses[i], h.poolNames[i], h.statuses[i] = "", "", "", status{}
	}
}

// add prepares the health checks of a pool. The checks begin when checker.run is called.
func (h *checker) add(name string, pool *config.Pool, now time.Time) *poolCheck {
	w := &poolCheck{indices: h.servers().indicesIn(name), ended: make(chan struct{})}
	w.removed, w.remove = context.WithCancel(context.Background())
	h.mu.Lock()
	h.checks[name] = w
	h.mu.Unlock()
	w.probers = make([]atomic.Pointer[prober], len(w.indices))
	detector := health.NewDetector(len(w.indices), healthSettings(pool), now, rand.Float64)
	w.monitor = health.NewMonitor(detector, len(w.indices))
	w.monitor.Probe = func(ctx context.Context, k int) health.Outcome { return h.probe(ctx, w, k) }
	w.monitor.Slow = func(k int) bool { return h.servers().options[w.indices[k]].Facts.Slow() }
	for k, i := range w.indices {
		h.servers().options[i].Suspect = func(refused bool) { w.monitor.Suspect(k, refused) }
		h.availability.setStrict(i, pool.Reroutes() || h.servers().isReplica(i))
		h.setFirstState(w, detector, k)
		h.mu.Lock()
		h.statuses[i].Verdict = detector.Verdict(k)
		h.mu.Unlock()
	}
	h.pools.login(name, pool).OnChange(func() { // check the servers again soon, because they may accept the new password
		for k := range w.indices {
			w.monitor.Suspect(k, false)
		}
	})
	h.watchDiscovery(w, name, pool)
	return w
}

// setFirstState sets the state that a server has before its first check. k is the server's index in the pool.
func (h *checker) setFirstState(w *poolCheck, detector *health.Detector, k int) {
	i := w.indices[k]
	opt := h.servers().options[i]
	if opt.Name == "" {
		detector.Retire(k)
		return
	}
	if opt.Address == "" {
		detector.StartDown(k, h.servers().noAddressYet(opt.Pool, k))
		return
	}
	if h.servers().isReplica(i) {
		detector.StartDown(k, "has yet to show that it is a replica")
	}
	w.probers[k].Store(h.prober(i, opt.Address))
}

// watchDiscovery makes Ringmain update the servers of a pool when Sentinel, DNS or the Redis Cluster returns other
// addresses.
func (h *checker) watchDiscovery(w *poolCheck, name string, pool *config.Pool) {
	if sentinels := h.servers().sentinels[name]; sentinels != nil {
		h.watchSentinels(w, sentinels)
	}
	if dns := h.servers().dns[name]; dns != nil {
		h.watchDNS(w, dns)
	}
	if cluster := h.servers().clusters[name]; cluster != nil {
		h.watchCluster(w, cluster, pool)
	}
}

// run checks the servers of a pool until ctx ends, or until the pool is removed.
func (h *checker) run(ctx context.Context, w *poolCheck) error {
	defer close(w.ended)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.removed, cancel)()
	w.monitor.Changed = func(c health.Change) { h.changed(ctx, w.indices[c.Server], c.Verdict) }
	var following sync.WaitGroup
	var failure error
	if w.follow != nil {
		following.Go(func() {
			if failure = w.follow(ctx); failure != nil {
				cancel()
			}
		})
	}
	err := w.monitor.Run(ctx)
	cancel()
	following.Wait()
	for k := range w.probers {
		w.setProber(k, nil)
	}
	return errors.Join(err, failure)
}

// healthSettings returns the settings for the health checks of a pool.
func healthSettings(pool *config.Pool) health.Settings {
	return health.Settings{
		Interval: time.Duration(pool.Health.Interval), Fall: pool.Health.Fall, Rise: pool.Health.Rise,
		Hold: time.Duration(pool.Health.Hold), HoldMax: time.Duration(pool.Health.HoldMax), Slow: time.Duration(pool.Timeouts.Slow),
	}
}

// target returns the settings for checking server i at this address.
func (h *checker) target(i int, address string) health.Target {
	opt := h.servers().options[i]
	pool := h.pools.cfg().Pools[opt.Pool]
	t := health.Target{
		Username: pool.Auth.Username, Password: opt.Password, NextPassword: h.pools.login(opt.Pool, pool).NextInFile,
		ClientName: opt.ClientName, Timeout: time.Duration(pool.Health.Timeout), Replica: h.servers().isReplica(i),
		ReadOnly: !pool.Reroutes() && !pool.BySentinel(), AnyRole: pool.ByCluster(), Writable: pool.Reroutes(),
	}
	if h.pools.inFleet(opt.Pool) {
		t.ClientName = topology.NamePrefix + topology.FollowerName // health checks write nothing, so the coordinator need not close this connection
	}
	if pool.Embedded == 0 && !pool.Reroutes() {
		t.NameSuffix = h.pools.badges.suffix
	}
	t.Network, t.Address = health.SplitAddress(cmp.Or(pool.Through[address], address))
	if certificates := h.servers().certificates[opt.Pool]; certificates != nil {
		t.TLS = func() *tls.Config { return certificates.For(address, &pool.Secure) }
	}
	return t
}

// changed is called when the state of a server has changed. It passes the new state on to the log, to INFO and to all event
// loops.
func (h *checker) changed(ctx context.Context, i int, v health.Verdict) {
	server, reason := h.servers().all[i], ""
	if v.State == health.Down {
		reason = v.Reason
	}
	if rerouter := h.servers().rerouting[server.Pool]; rerouter != nil {
		rerouter.HealthChanged(ctx, i-h.servers().indicesIn(server.Pool)[0], reason) // the rerouter then publishes the state of the server
		return
	}
	h.mu.Lock()
	h.statuses[i].Verdict = v
	name, address := h.names[i], h.addresses[i]
	h.mu.Unlock()
	log := h.pools.log.With("pool", server.Pool, "node", name, "address", address)
	if v.State == health.Down {
		log.Warn("server is down", "reason", "it "+v.Reason, "falls", v.Falls)
	} else {
		log.Info("server is up", "reason", "it "+v.Reason)
	}
	h.availability.setDown(ctx, i, reason)
}

// markUnused sets the initial state of a server in a pool that reroutes.
func (h *checker) markUnused(i int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.statuses[i].Verdict = health.Verdict{State: health.Down, Since: h.statuses[i].Since, Reason: "is not in use yet"}
}

// setStatus sets the state of a server in a pool that reroutes. In such a pool, this state comes from the controller, and
// not from the health checks.
func (h *checker) setStatus(i int, s topology.Status) {
	h.mu.Lock()
	defer h.mu.Unlock()
	was := h.statuses[i].Verdict
	now := health.Verdict{State: health.Down, Since: s.Since, Reason: s.Reason, Falls: was.Falls}
	if s.InUse {
		now.State = health.Up
	} else if was.State == health.Up {
		now.Falls++
	}
	h.statuses[i] = status{now, s.Rerouted}
}

// onAllLoops calls f on every event loop. It returns when all loops have called f, or when ctx ends.
func (all *Pools) onAllLoops(ctx context.Context, f func(*proxy.Core)) {
	done := make(chan struct{}, len(all.loops))
	all.postToAllLoops(ctx, func(core *proxy.Core) {
		f(core)
		done <- struct{}{}
	})
	for range all.loops {
		select {
		case <-ctx.Done():
		case <-done:
		}
	}
}

// postToAllLoops makes every event loop call f soon. It does not wait for these calls.
func (all *Pools) postToAllLoops(ctx context.Context, f func(*proxy.Core)) {
	for _, loop := range all.loops {
		ioloop.PostWithRetry(ctx, loop, func() { f(loop.Core) })
	}
}

// serverNames returns the current names of the servers, by index in servers.all. A name is "" if there is no server.
func (h *checker) serverNames() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.names)
}

// serverAddresses returns the current addresses of the servers, by index in servers.all. An address is "" if it is not
// known.
func (h *checker) serverAddresses() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.addresses)
}

// states returns the current states of the servers, by index in servers.all.
func (h *checker) states() []status {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.statuses)
}

// listedServer is a server with its state. name is "" if there is no server at this index.
type listedServer struct {
	pool, name string
	status
}

// list returns all servers, by index in servers.all. A reload can change the configuration and the result of the method
// servers between two calls. The elements of this list all belong to the same moment.
func (h *checker) list() []listedServer {
	h.mu.Lock()
	defer h.mu.Unlock()
	list := make([]listedServer, len(h.names))
	for i := range list {
		list[i] = listedServer{h.poolNames[i], h.names[i], h.statuses[i]}
	}
	return list
}

// verdict returns the state of the server for INFO.
func (s *listedServer) verdict() local.Verdict {
	return local.Verdict{Down: s.State == health.Down, State: s.label(), Since: s.Since, Reason: s.Reason}
}
