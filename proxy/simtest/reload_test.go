package simtest

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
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
	reloadServers = 5 // processes
	reloadSlots   = 7 // server slots of each pool
	reloadClients = 6
	boundClients  = 2 // clients of the listener that is bound to a pool
	// lateWrites is the longest time between the loss of a client's connection and the execution of its last write. The
	// session soon notices the loss, and its requests time out within this time.
	lateWrites = time.Second
)

// reloader changes the configuration of a proxy while clients work, with package pipeline and the other steps of app.App.Reload.
type reloader struct {
	*scene
	reloadMutant
	cfg       *proxy.Config
	settings  *config.Config // only what the pipeline needs
	world     pipelineWorld
	pipeline  *pipeline.Pipeline
	table     *pipeline.Table
	template  *backend.Options // for all servers
	snapshot  *router.Snapshot // the places in force
	listener  *local.Listener
	bound     *local.Listener // is bound to the pool boundPool
	firstNear *near.Cache     // see forgetsNear
	users     *users.Set
	accounts  []*account
	cleaner   ioloop.Loop           // searches for old copies of keys
	abandoned []backend.PendingKill // searches whose deletions have got no reply
	stopped   bool                  // there are no more reloads
	busy      bool                  // a reload is under way

	history  *history.History
	audit    writeAudit
	sessions int
	values   int
	fault    error
	stats    reloadStats
}

// reloadStats counts the relevant events in the runs, because a run without them proves nothing.
type reloadStats struct {
	reloads, denied, disconnected int
	changes, refused              int // of pools and routes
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
	s.changes += o.changes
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
	// keepsCopies does not delete old copies of keys.
	keepsCopies bool
	// ignoresDatabases does not find old copies of keys whose server stays the same, but not their database.
	ignoresDatabases bool
	// keepsConns does not kill the connections that were lost before the search for old copies, so their writes may still
	// arrive.
	keepsConns bool
	// keepsDeleters does not kill the connections of failed searches, so their deletions may still arrive.
	keepsDeleters bool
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

// newReloader starts a proxy whose configuration can change.
func newReloader(seed uint64, trace io.Writer, m reloadMutant, t tap) *reloader {
	r := &reloader{reloadMutant: m, table: pipeline.Empty(), history: history.New()}
	r.world.r, r.pipeline = r, pipeline.New(&r.world)
	r.audit = newWriteAudit(r.fail)
	r.accounts = []*account{newAccount("ann", mayWrite), newAccount("bob", mayWrite), newAccount("cat", mayRead)}
	r.users = r.makeUsers()
	r.listener = local.NewListener(local.ListenerSettings{Scope: router.ByRoutes, Users: r.users})
	r.scene = newScene(seed, trace, options{
		servers: reloadServers, loops: 2 + int(seed%2), dedicated: 16, configure: r.configure, tap: t,
		front: func(_ ioloop.Loop, h ioloop.Handler) ioloop.Handler { return h.(*proxy.Session).Through(r.listener) },
	})
	started := false
	r.use(r.settings, func() { started = true })
	r.w.RunUntil(func() bool { return started }, time.Second)
	r.firstNear = r.table.Near
	scope, _ := r.snapshot.ScopeOf(boundPool)
	r.bound = local.NewListener(local.ListenerSettings{Scope: scope, Users: r.users})
	for i, loop := range r.loops {
		r.w.Listen(boundAddress(i), loop, func() ioloop.Handler {
			r.ids++
			return r.cores[i].NewSession(r.ids, scope).Through(r.bound)
		})
	}
	r.observe = func(_ *server, _ int64, args [][]byte) { r.audit.executed(args) }
	r.cleaner = r.w.NewLoop(proxyHost + "/clean")
	return r
}

// configure makes the proxy begin without servers, see options.configure. In the first settings, each pool has three servers, and
// room for more. In three of four runs, the pools have a near cache for the keys of clients.
func (r *reloader) configure(s *scene, cfg *proxy.Config, pool router.Pool) {
	r.scene, r.cfg, r.template = s, cfg, cfg.Backends[0]
	r.settings = &config.Config{Loops: 1, Limits: config.Limits{NodeQueue: config.Size(r.template.Queue)},
		Pools: map[string]*config.Pool{}, Routes: []config.Route{{Pool: reloadPools[0]}}, Listeners: []config.Listener{{}, {Pool: boundPool}}}
	cached := s.w.Rand().IntN(4) > 0
	for i, name := range reloadPools {
		p := &config.Pool{HashTag: "{}", Hash: router.Hashes()[0], Distribution: reloadDistributions[s.w.Rand().IntN(2)], Preconnect: true}
		p.Timeouts.Connect, p.Timeouts.Request, p.Timeouts.Slow = config.Duration(r.template.Connect), config.Duration(r.template.Request), config.Duration(r.template.Slow)
		if cached {
			p.NearCache = config.NearCache{Keys: []string{"k*", boundPrefix + "k*"}, MaxTTL: config.Duration(time.Second)}
		}
		for _, server := range pool.Servers[i:][:3] {
			p.Nodes = append(p.Nodes, config.Node{Name: server.Name, Address: server.Address, Weight: 1})
		}
		r.settings.Pools[name] = p
	}
	cfg.Snapshot, cfg.Backends, cfg.Preconnect = router.Empty(), nil, nil
}

// boundAddress returns the address at which a loop listens for clients of the pool boundPool.
func boundAddress(loop int) string { return fmt.Sprintf("10.0.0.1:%d", 6480+loop) }

// keepReloading reloads the configuration again and again, until stopped is set.
func (r *reloader) keepReloading() {
	if r.stopped {
		return
	}
	r.busy = true
	r.reload(func() {
		r.busy = false
		r.chaos.After(r.between(0, 150*time.Millisecond), r.keepReloading)
	})
}

// reload applies another configuration, and then calls done.
func (r *reloader) reload(done func()) {
	r.stats.reloads++
	r.change(r.otherSettings(r.otherPlacement()), func() { r.useSettings(done) })
}

// onAllLoops calls f on each event loop, at different times, and then calls done.
func (r *reloader) onAllLoops(f func(*proxy.Core), done func()) {
	waiting := len(r.cores)
	for i, core := range r.cores {
		r.loops[i].After(r.between(0, 10*time.Millisecond), func() {
			f(core)
			if waiting--; waiting == 0 {
				r.chaos.After(0, done)
			}
		})
	}
}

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

// useSettings changes limits and accounts on all event loops, and gives them the timeouts and queues in force.
func (r *reloader) useSettings(done func()) {
	rng := r.w.Rand()
	next := *r.cfg
	if rng.IntN(2) == 0 {
		next.Limits.ClientOutput = 64 << 10 << rng.IntN(5)
		next.Limits.Request.Arguments = 100 + rng.IntN(1000)
	}
	if r.table.Configure(&next); r.forgetsNear {
		next.Near = r.firstNear
	}
	r.cfg = &next
	gained := r.changeAccounts()
	forgotten := -1
	if r.forgetsLoop && !gained {
		forgotten = rng.IntN(len(r.cores))
	}
	r.onAllLoops(func(c *proxy.Core) {
		if forgotten < 0 || c != r.cores[forgotten] {
			c.Reconfigure(&next)
		}
	}, func() {
		for _, a := range r.accounts {
			a.settle(r.w.Now())
		}
		done()
	})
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
	defer func() { r.world.stop() }()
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
	r.chaos.After(r.between(0, 100*time.Millisecond), r.keepReloading)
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
	explore(t, tier.Seeds(60, 20_000), func(seed uint64, trace io.Writer) error {
		r, err := reloadUnderFaults(seed, trace, reloadMutant{})
		mu.Lock()
		defer mu.Unlock()
		total.add(r)
		return err
	})
	t.Logf("%+v", total)
	if _, _, replay := oneSeed(t); !replay && (total.hits < total.reads/2 || total.moved < total.reloads || total.refused > total.changes/2 || total.reused == 0 || total.nearHits == 0 || total.rerouted == 0 || total.copies == 0 || total.uncertain == 0) {
		t.Error("the runs have too few changes and faults, or too many, to prove anything")
	}
}
