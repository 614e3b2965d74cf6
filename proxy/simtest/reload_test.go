package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/sim"
	"ringmain/internal/pools/pipeline"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy"
	"ringmain/proxy/local"
	"ringmain/proxy/near"
	"ringmain/proxy/users"
	"ringmain/router"
)

const (
	reloadServers   = 5 // processes
	reloadDatabases = 3 // that pools use; clients never select one
	reloadClients   = 6
	boundClients    = 2 // clients of the listener that is bound to a pool
	// lateWrites is the longest time between the loss of a client's connection and the execution of its last write. The
	// session soon notices the loss, and its requests time out within this time.
	lateWrites = time.Second
)

// reloader changes the configuration of a proxy while clients work, with the real reload and ringmain clean.
type reloader struct {
	*scene
	reloadMutant
	proxy     *program
	settings  *config.Config   // in force
	committed time.Duration    // when all loops had the places of the latest reload
	snapshot  *router.Snapshot // the places in force
	listener  *local.Listener
	bound     *local.Listener // is bound to the pool boundPool
	firstNear *near.Cache     // see forgetsNear
	users     *users.Set
	accounts  []*account
	stopped   bool // there are no more reloads
	busy      bool // a reload is under way
	// defaultChanges has the reloads that have made another pool the default.
	defaultChanges []reloadPeriod

	history  *history.History
	audit    writeAudit
	sessions int
	values   int
	fault    error
	stats    reloadStats
}

// reloadPeriod is the time in which the event loops have switched to another configuration.
type reloadPeriod struct{ began, ended time.Duration }

// reloadStats counts the relevant events in the runs, because a run without them proves nothing.
type reloadStats struct {
	reloads, denied, disconnected int
	refused                       int
	lists, replaced, rerouted     int
	reused                        int // new versions of pools that have got the numbers of earlier ones
	moved, copies, unsure         int // keys
	reads, hits, writes           int
	uncertain                     int
	nearHits, nearRenewed         int
	heard                         int           // messages during reloads
	defaults                      int           // changes of the default pool
	longest                       time.Duration // until a reply
}

func (s *reloadStats) add(r *reloader) {
	o, h := &r.stats, r.history.Stats()
	s.reloads += o.reloads
	s.refused += o.refused
	s.lists += o.lists
	s.replaced += o.replaced
	s.reused += o.reused
	s.rerouted += o.rerouted
	s.moved += o.moved
	s.copies += o.copies
	s.unsure += o.unsure
	s.denied += o.denied
	s.disconnected += o.disconnected
	s.longest = max(s.longest, o.longest)
	s.reads += h.Reads
	s.hits += h.Hits
	s.writes += h.Writes
	s.uncertain += h.Uncertain
	s.nearRenewed += o.nearRenewed
	s.heard += o.heard
	s.defaults += o.defaults
	for _, core := range r.cores {
		s.nearHits += int(core.Stats().Near.Hits)
	}
}

// reloadMutant has the mistakes of a reload that the tests must find.
type reloadMutant struct {
	// skipsHold uses a new list of servers without holding back new commands first.
	skipsHold bool
	// replacesEarly replaces a pool without first holding back new commands and waiting for the earlier ones.
	replacesEarly bool
	// reroutesEarly uses new routes in this way.
	reroutesEarly bool
	// forgetsLoop does not reconfigure one of the event loops if accounts only lose permissions.
	forgetsLoop bool
	// keepsCopies does not find old copies of keys.
	keepsCopies bool
	// ignoresDatabases only finds old copies of keys in database 0.
	ignoresDatabases bool
	// keepsConns does not kill the connections that were lost before the search for old copies, so their writes and the
	// deletions of failed searches may still arrive.
	keepsConns bool
	// skipsWatch deletes old copies although they have changed.
	skipsWatch bool
	// forgetsNear makes sessions report their writes to the first near cache, although it is no longer in use.
	forgetsNear bool
	// skipsDrain uses other servers while commands are pending.
	skipsDrain bool
}

// fail records the first fault.
func (r *reloader) fail(format string, args ...any) {
	if r.fault == nil {
		r.fault = fmt.Errorf(format, args...)
		r.w.Logf("reload", "FAULT %v", r.fault)
	}
}

// newReloader starts a proxy whose configuration can change. t is the tap for the connections of its cores, or nil. The caller must
// call stop.
func newReloader(seed uint64, trace io.Writer, m reloadMutant, t tap) *reloader {
	w := sim.New(seed)
	w.Trace(trace)
	r := &reloader{reloadMutant: m, history: history.New()}
	r.scene = &scene{w: w, clients: w.NewLoop(clientHost), chaos: w.NewLoop("chaos")}
	r.audit = newWriteAudit(r.fail)
	r.accounts = []*account{newAccount("ann", mayWrite), newAccount("bob", mayWrite), newAccount("cat", mayRead)}
	r.users = r.makeUsers()
	model := r.config(seed, trace, options{servers: reloadServers, configure: func(*scene, *proxy.Config, router.Pool) {}})
	for i := range 2 + seed%2 {
		r.loops = append(r.loops, w.NewLoop(fmt.Sprint(proxyHost, "/", i)))
	}
	r.proxy = &program{s: r.scene, host: proxyHost, loops: r.loops, control: w.NewLoop(proxyHost + "/control"),
		skew: 10 * time.Millisecond, loopTap: t, configured: r.configure}
	r.proxy.planned = func(from *pipeline.Table, c *pipeline.Change) {
		r.count(from, c)
		r.mutate(from, c)
	}
	r.proxy.begin()
	r.proxy.world.tap = r.tapSearch
	r.settings = r.firstSettings()
	if err := r.await(func() error {
		_, err := r.proxy.boot(r.settings, model, 1)
		return err
	}); err != nil {
		panic(err)
	}
	r.cores = r.proxy.cores
	r.snapshot = r.cores[0].Servers.Snapshot()
	r.firstNear = r.proxy.pools.Table().Near
	r.listener = r.listen(proxyAddress, "")
	r.bound = r.listen(boundAddress, boundPool)
	if seed%2 == 0 {
		for i, loop := range r.loops {
			freeOften(loop, r.cores[i])
		}
	}
	r.observe = func(_ *server, _ int64, args [][]byte) { r.audit.executed(args) }
	return r
}

// stop ends the tasks of the proxy.
func (r *reloader) stop() { r.proxy.pace.kill() }

// await calls f in a task of the proxy, and lets time pass until it has returned.
func (r *reloader) await(f func() error) error { return r.begin(f)() }

// begin is the first half of await, and returns the second.
func (r *reloader) begin(f func() error) (result func() error) {
	err := errors.New("a step takes more than 10 s")
	ended := false
	r.proxy.pace.Go(func() {
		err = f()
		ended = true
	})
	return func() error {
		r.w.RunUntil(func() bool { return ended }, 10*time.Second)
		return err
	}
}

// listen opens a listener on all loops. pool is the pool that it is bound to, or "".
func (r *reloader) listen(address func(loop int) string, pool string) *local.Listener {
	scope, _ := r.snapshot.ScopeOf(pool)
	l := local.NewListener(local.ListenerSettings{Scope: scope, Users: r.users})
	for i, loop := range r.loops {
		r.w.Listen(address(i), loop, func() ioloop.Handler {
			r.ids++
			return r.cores[i].NewSession(r.ids, scope).Through(l)
		})
	}
	return l
}

// firstSettings returns a configuration in which each pool has three servers. In three of four runs, the pools have a near cache for
// the keys of clients.
func (r *reloader) firstSettings() *config.Config {
	rng := r.w.Rand()
	text := fmt.Sprintf("loops: 1\nlisteners: ['127.0.0.1:6380', {address: '127.0.0.1:6480', pool: %s}]\n", boundPool)
	text += fmt.Sprintf("routes: [{pool: %s}]\npools:\n", reloadPools[0])
	cached := rng.IntN(4) > 0
	for i, name := range reloadPools {
		text += fmt.Sprintf("  %s:\n    distribution: %s\n    preconnect: true\n", name, reloadDistributions[rng.IntN(2)])
		text += fmt.Sprintf("    timeouts: {connect: 100ms, request: %v, slow: 1s}\n", requestTimeout)
		text += "    health: {interval: 1s, timeout: 200ms, rise: 1, hold: 50ms, hold_max: 400ms}\n"
		if cached {
			text += fmt.Sprintf("    near_cache: {keys: ['k*', '%sk*'], max_ttl: 1s}\n", boundPrefix)
		}
		text += "    nodes:\n"
		for k := i; k < i+3; k++ {
			text += fmt.Sprintf("    - {name: %c, address: '%s'}\n", 'a'+k, r.servers[k].Address())
		}
	}
	cfg, err := config.Parse("simulation", []byte(forgetsQueues+text))
	if err != nil {
		panic(err)
	}
	return cfg
}

// boundAddress returns the address at which a loop listens for clients of the pool boundPool.
func boundAddress(loop int) string { return fmt.Sprintf("10.0.0.1:%d", 6480+loop) }

// otherSettings returns a configuration with random changes to timeouts, queues and the near cache.
func (r *reloader) otherSettings(next *config.Config) *config.Config {
	rng := r.w.Rand()
	if rng.IntN(2) == 0 {
		request := config.Duration(r.between(requestTimeout/2, 3*requestTimeout/2))
		for _, name := range reloadPools {
			next = withPool(next, name, func(p *config.Pool) { p.Timeouts.Request = request })
		}
		next.Limits.NodeQueue = 1 << (8 + rng.IntN(12))
	}
	if rng.IntN(8) == 0 {
		next = withPool(next, reloadPools[0], func(p *config.Pool) { p.NearCache.Memory++ })
	}
	return next
}

// configure is program.configured. It changes limits and accounts.
func (r *reloader) configure(next *proxy.Config) []*proxy.Core {
	rng := r.w.Rand()
	r.committed = r.w.Now()
	if rng.IntN(2) == 0 {
		next.Limits.ClientOutput = 64 << 10 << rng.IntN(5)
		next.Limits.Request.Arguments = 100 + rng.IntN(1000)
	}
	if r.forgetsNear {
		next.Near = r.firstNear
	}
	gained := r.changeAccounts()
	if r.forgetsLoop && !gained {
		forgotten := rng.IntN(len(r.cores))
		return slices.Delete(slices.Clone(r.cores), forgotten, forgotten+1)
	}
	return r.cores
}

// changeAccounts changes the access of random accounts. It reports whether any account has gained access.
func (r *reloader) changeAccounts() (gained bool) {
	rng := r.w.Rand()
	for _, a := range r.accounts[1:] { // the first one may always write, so that there is something to check
		if rng.IntN(2) == 0 {
			before := a.now()
			a.change(r.w.Now(), access(rng.IntN(int(mayWrite)+1)))
			gained = gained || a.now() > before
		}
	}
	r.users = r.makeUsers()
	r.listener.Use(local.ListenerSettings{Scope: router.ByRoutes, Users: r.users})
	r.bound.Use(local.ListenerSettings{Scope: r.bound.Settings().Scope, Users: r.users})
	return gained
}

// reloadUnderFaults runs clients while the configuration changes and servers fail.
func reloadUnderFaults(seed uint64, trace io.Writer, m reloadMutant) (*reloader, error) {
	r := newReloader(seed, trace, m, nil)
	defer r.stop()
	var all []*reloadClient
	for i := range reloadClients + boundClients {
		c := &reloadClient{r: r, number: i, account: r.accounts[i%len(r.accounts)], address: proxyAddress(i / 2 % len(r.loops))}
		if i >= reloadClients {
			c.account, c.address, c.prefix = r.accounts[0], boundAddress(i%len(r.loops)), boundPrefix
		}
		all = append(all, c)
		c.dial()
	}
	pubSub := r.startPubSub()
	const span = time.Second
	r.proxy.pace.Go(r.keepReloading)
	r.injectFaults(span, r.w.Rand().IntN(4))
	for range r.w.Rand().IntN(3) { // data that is delayed for long is the greatest danger when servers leave and return
		host, lasts := r.servers[r.w.Rand().IntN(len(r.servers))], r.between(time.Millisecond, 3*requestTimeout)
		r.chaos.After(r.between(0, span), func() { r.scene.fault(delaysCommands, host, lasts) })
	}
	r.run(span)
	r.stopped = true
	ended := func() bool {
		return !r.busy && !slices.ContainsFunc(all, func(c *reloadClient) bool { return !c.ended })
	}
	if r.fault == nil && !r.w.RunUntil(ended, time.Minute) {
		r.fail("after a minute, clients still wait, or a reload is not complete")
	}
	if r.fault == nil {
		r.run(lateWrites)
	}
	if r.fault == nil {
		r.fault = pubSub.check()
	}
	return r, cmp.Or(r.fault, r.audit.check(), r.history.Check())
}

func TestClientsKeepTheirPromisesWhileTheConfigurationChanges(t *testing.T) {
	var mu sync.Mutex
	var total reloadStats
	explore(t, costlySeeds(60, 20_000), func(seed uint64, trace io.Writer) error {
		r, err := reloadUnderFaults(seed, trace, reloadMutant{})
		mu.Lock()
		defer mu.Unlock()
		total.add(r)
		return err
	})
	t.Logf("%+v", total)
	if _, _, replay := oneSeed(t); !replay && (total.hits < total.reads/2 || total.moved < total.reloads || total.refused > total.reloads/2 || total.reused == 0 || total.nearHits == 0 || total.rerouted == 0 || total.copies == 0 || total.uncertain == 0) {
		t.Error("the runs have too few changes and faults, or too many, to prove anything")
	}
}

func TestReloadsDependOnlyOnTheSeed(t *testing.T) {
	for i := range uint64(costlySeeds(5, 500)) {
		seed := tier.FirstSeed(t) + i
		outcome := func() string {
			r, err := reloadUnderFaults(seed, nil, reloadMutant{})
			return fmt.Sprint(r.stats, r.w.Now(), r.w.Rand().Uint64(), err)
		}
		if first, second := outcome(), outcome(); first != second {
			t.Errorf("seed %d: %s, and then %s", seed, first, second)
		}
	}
}
