package simtest

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"time"

	"ringmain/health"
	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/sim"
	"ringmain/internal/pools/topology"
	"ringmain/internal/testkit/history"
	"ringmain/proxy"
	"ringmain/proxy/fairness"
	"ringmain/proxy/fanout"
	"ringmain/resp"
	"ringmain/router"
)

// A fleet is a pool that reroutes: its servers, and a proxy in front of them that may be killed and restarted.

const (
	refuge = 15
	// watchInterval is the interval of the health checks of each server.
	watchInterval = 100 * time.Millisecond
)

// fleet is a simulation with a proxy whose pool reroutes.
type fleet struct {
	scene
	kind   fleetKind
	mutant fleetMutant
	log    *slog.Logger
	proxy  *incarnation // nil while no process of the proxy runs
	starts int
	// snapshot is the initial one, in which all servers are up.
	snapshot     *router.Snapshot
	history      *history.History
	writeTracker *writeTracker
	audit        audit
	sole         soleNear
	keys         []string // all that clients use
	coldKeys     []string // written once, during an outage
	// before has the placements that loops may still use: the last one that was served everywhere, and
	// newer ones.
	before []placement
	// gone is when the proxy died. But if keys were changing their places at that time, gone is when this change began.
	gone  time.Duration
	fault error
	// epoch is the newest epoch that was served.
	epoch uint64
	// When a server returns to service, several servers get a new marker. returned is called for each of them, unless it is
	// nil. on is the server that gets the marker, and own is set if this is the returning server itself.
	returned func(on *server, own bool)

	sessions, serials int
	patience          time.Duration // of clients
	stats             stats
	dedicated         dedicated
	closing           bool // clients finish, and there are no new faults
}

// dedicated has the ids of the dedicated connections at each server.
type dedicated map[*server]map[int64]bool

// stats counts the events of a run.
type stats struct {
	takenOut, rerouted, returns, emptied, starts, endings int
	reads, hits, writes, uncertain, coldKeys              int
	longest                                               time.Duration
}

// fleetKind has the properties of a fleet. The seed determines them.
type fleetKind struct {
	servers, loops int
	distribution   string
	flush          bool // on_node_return
	foreignWrites  bool // foreign keys are written into refuges, which ends rerouting
	maxOut         int  // the number of servers whose keys can be rerouted at the same time
}

// fleetMutant is a deliberate mistake in the fleet, which the checks must find, and the conditions
// under which it shows.
type fleetMutant struct {
	conditions
	// tap changes the traffic between the loops and the servers. control changes the traffic between the controller and the
	// servers.
	tap, control func(*fleet) tap
	// world changes what the controller's calls do.
	world func(*driver) topology.World
	// noBarrier makes loops carry out changes with random delays, and the controller does not wait for them.
	noBarrier bool
	// overflow hides that a loop's record of missed writes is incomplete.
	overflow bool
	// flushed makes clients treat the error reply to a flush as OK.
	flushed bool
	// started changes each new process.
	started func(*incarnation)
}

// conditions are circumstances that a correct fleet must cope with.
type conditions struct {
	// large fleets have five servers, of which two may be out. For foreignWrites, see fleetKind.
	large, foreignWrites bool
	// slowController delays the controller, and makes the run twice as long.
	slowController bool
	// manyWatches makes clients use WATCH often.
	manyWatches bool
	split       bool // the pool has split_transactions, and many transactions have two hash tags
	near        bool // the proxy has a near cache
	// frequentFaults are kinds of faults that occur more often.
	frequentFaults []int
}

// home is the place where a key is served.
type home struct {
	place router.Place
	there bool // false if the key is served nowhere
}

// incarnation is one process of the proxy.
type incarnation struct {
	f             *fleet
	number        int
	cores         []*proxy.Core
	driver        *driver
	healthChecker *healthChecker
	status        []topology.Status
}

// newFleet starts the servers and the proxy of a fleet. The seed determines its kind.
func newFleet(seed uint64, trace io.Writer, m fleetMutant) *fleet {
	w := sim.New(seed)
	w.Trace(trace)
	rng := w.Rand()
	f := &fleet{mutant: m, history: history.New()}
	f.w, f.clients, f.chaos = w, w.NewLoop(clientHost), w.NewLoop("chaos")
	f.kind = fleetKind{servers: 3, loops: 1 + rng.IntN(2), flush: rng.IntN(4) == 0, maxOut: 1,
		distribution: []string{"ring", "ketama", "jump", "maglev"}[rng.IntN(4)]}
	f.kind.foreignWrites = rng.IntN(16) == 0
	f.kind.foreignWrites = f.kind.foreignWrites || m.foreignWrites
	if rng.IntN(4) == 0 || m.large {
		f.kind.servers, f.kind.maxOut = 5, 2
	}
	level := slog.LevelError
	if trace != nil {
		level = slog.LevelDebug
	}
	f.log = slog.New(slog.NewTextHandler(fleetLog{f}, &slog.HandlerOptions{Level: level}))
	f.audit.init(f)
	f.dedicated = dedicated{}
	f.patience = 6 * requestTimeout
	for _, keys := range [][]string{plainKeys, counterKeys, setnxKeys, lifetimeKeys, taggedKeys} {
		f.keys = append(f.keys, keys...)
	}
	for i := range f.kind.servers {
		host := f.startServer(fmt.Sprintf("10.0.1.%d:6379", i+1), seed<<8+uint64(i))
		host.DefineScript(topology.FlushRefuge, flushRefuge)
		host.DefineScript(fanout.FlushHome, flushHome)
	}
	f.observe = f.audit.executed
	for i := range f.kind.loops {
		f.loops = append(f.loops, w.NewLoop(fmt.Sprintf("%s/%d", proxyHost, i)))
	}
	f.loops = append(f.loops, w.NewLoop(proxyHost+"/control"))
	f.start()
	return f
}

// control is the proxy's loop for everything but the data path.
func (f *fleet) control() *sim.Loop { return f.loops[f.kind.loops] }

// start starts a new process of the proxy.
func (f *fleet) start() {
	f.starts++
	p := &incarnation{f: f, number: f.starts, status: make([]topology.Status, f.kind.servers)}
	f.proxy = p
	f.writeTracker = newWriteTracker(f)
	name := fmt.Sprintf("%032d", p.number)
	cfg := p.config(topology.NamePrefix + name)
	f.useNear(cfg)
	p.healthChecker = newHealthChecker(&f.scene, f.control(), f.kind.servers, healthSettings, func(i int) string { return f.servers[i].Address() },
		func(server int, down string) { p.driver.healthChanged(server, down) })
	p.driver = newDriver(p, name, cfg)
	for i := range f.kind.loops {
		loop := f.loops[i]
		core := proxy.NewCore(tapped{loop, f.tap(f.mutant.tap)}, cfg)
		for server := range f.servers {
			core.Servers.TakeOut(server, "is not in use yet")
		}
		p.cores = append(p.cores, core)
		f.w.Listen(proxyAddress(i), loop, func() ioloop.Handler {
			f.ids++
			return &trackedSession{Session: core.NewSession(f.ids, 0), f: f}
		})
	}
	if f.mutant.started != nil {
		f.mutant.started(p)
	}
	p.driver.begin()
	p.healthChecker.begin()
}

// tap returns the tap of the write tracker, with a mutant's tap, if any, on the server's side of it.
func (f *fleet) tap(mutant func(*fleet) tap) tap {
	if mutant == nil {
		return f.writeTracker.tap
	}
	return both(f.writeTracker.tap, mutant(f))
}

// kill ends the proxy's process.
func (f *fleet) kill() {
	p := f.proxy
	if p == nil {
		return
	}
	f.sole.hits, f.proxy = f.nearHits(), nil
	if f.gone = f.w.Now(); p.driver.changing {
		f.gone = p.driver.change
	}
	f.w.Logf(proxyHost, "is killed")
	for _, loop := range f.loops {
		loop.Crash()
	}
	p.driver.halt()
	f.writeTracker.closeAll()
	f.audit.proxyGone()
}

// config returns the configuration of a proxy process.
func (p *incarnation) config(clientName string) *proxy.Config {
	f := p.f
	pool := router.Pool{Name: "main", HashTag: "{}", Distribution: f.kind.distribution, Refuge: refuge}
	cfg := &proxy.Config{
		Limits: proxy.Limits{
			Request:      resp.Limits{Request: 1 << 20, Arguments: 1 << 10, Bulk: 1 << 20, Inline: 64 << 10},
			ClientOutput: 1 << 20,
			ClientStall:  30 * time.Second,
		},
		Memory: fairness.NewMemory(1<<30, f.kind.loops),
		Peers:  &proxy.Peers{},
		Local:  f.answers(),
		Log:    f.log,
	}
	if f.mutant.split {
		cfg.SplitTransactions = map[string]bool{pool.Name: true}
	}
	for i, host := range f.servers {
		name := string(rune('a' + i))
		pool.Servers = append(pool.Servers, router.Server{Name: name, Address: host.Address(), Weight: 1})
		cfg.Backends = append(cfg.Backends, &backend.Options{
			Pool: "main", Name: name, Address: host.Address(),
			Connect: 100 * time.Millisecond, Request: requestTimeout, Slow: slowTimeout,
			ClientName: clientName, Queue: queueLimit, Dedicated: 8, Rand: f.w.Rand().Float64, Log: f.log,
			Facts: &backend.Facts{}, Fence: &backend.Fence{},
			Suspect: func(refused bool) { p.healthChecker.suspect(i, refused) },
			Changed: func() { p.driver.changed(i) },
		})
	}
	cfg.Snapshot = fleetSnapshot(pool)
	f.snapshot = cfg.Snapshot
	return cfg
}

const (
	queueLimit = 1 << 20
	// slowTimeout is for commands that may take long.
	slowTimeout = time.Second
)

// fleetSnapshot returns the initial snapshot of a pool, in which all servers are up.
func fleetSnapshot(pool router.Pool) *router.Snapshot {
	key := fmt.Sprint(pool.Distribution, len(pool.Servers))
	if s, ok := snapshots.Load(key); ok {
		return s.(*router.Snapshot)
	}
	s, err := router.New(1, []router.Pool{pool}, nil)
	if err != nil {
		panic(err)
	}
	snapshots.Store(key, s)
	return s
}

// flushRefuge is the script topology.FlushRefuge for the model servers: it flushes the refuge, but
// keeps or replaces the marker.
func flushRefuge(call func(...string) []byte, keys, argv [][]byte) []byte {
	marker := string(argv[0])
	if marker == "" {
		kept, _ := resp.Bulk(call("get", string(keys[0])))
		marker = string(kept)
	}
	call("flushdb", "async")
	if marker != "" {
		call("set", string(keys[0]), marker)
	}
	return []byte(":1\r\n")
}

// flushHome is the script fanout.FlushHome for the model servers: it executes FLUSHALL or FLUSHDB, but
// keeps the given keys of the refuge.
func flushHome(call func(...string) []byte, keys, argv [][]byte) []byte {
	flush := []string{string(argv[1])}
	for _, arg := range argv[2:] {
		flush = append(flush, string(arg))
	}
	call("select", string(argv[0]))
	kept := map[string]string{}
	for _, key := range keys {
		if value, ok := resp.Bulk(call("get", string(key))); ok {
			kept[string(key)] = string(value)
		}
	}
	call(flush...)
	if flush[0] == "FLUSHDB" {
		call("select", "0")
		call(flush...)
		call("select", string(argv[0]))
	}
	for _, key := range keys {
		if value, ok := kept[string(key)]; ok {
			call("set", string(key), value)
		}
	}
	return []byte("+OK\r\n")
}

// fleetLog counts the log lines that matter to the test, and writes all into the trace.
type fleetLog struct{ f *fleet }

func (l fleetLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("rerouting has ended")) {
		l.f.stats.endings++
	}
	return traceLog{l.f.w}.Write(line)
}

// owner returns the server of a key while all are up.
func (f *fleet) owner(key string) *server {
	return f.servers[f.snapshot.Pick(0, []byte(key)).Server]
}

// outage reports whether the proxy has taken a server out.
func (f *fleet) outage() bool {
	if f.proxy == nil {
		return false
	}
	for _, s := range f.proxy.status {
		if !s.InUse {
			return true
		}
	}
	return false
}

// healthy reports whether the proxy uses all servers.
func (f *fleet) healthy() bool { return f.proxy != nil && f.proxy.driver.served && !f.outage() }

// healthSettings has short intervals.
var healthSettings = health.Settings{
	Interval: watchInterval, Fall: 2, Rise: 2, Hold: 50 * time.Millisecond, HoldMax: 400 * time.Millisecond, Slow: time.Second,
}

// fail records the first error.
func (f *fleet) fail(format string, args ...any) {
	if f.fault == nil {
		f.fault = fmt.Errorf(format, args...)
		f.w.Logf("fleet", "FAULT %v", f.fault)
	}
}
