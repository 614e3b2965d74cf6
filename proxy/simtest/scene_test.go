package simtest

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/sim"
	"ringmain/internal/testkit/simredis"
	"ringmain/proxy"
	"ringmain/proxy/fairness"
	"ringmain/proxy/local"
	"ringmain/proxy/scripts"
	"ringmain/resp"
	"ringmain/router"
)

const (
	proxyHost      = "proxy"
	clientHost     = "clients"
	requestTimeout = 200 * time.Millisecond
)

// options are the settings of a scene.
type options struct {
	servers, loops int
	clientOutput   int  // limit for the unread replies of one client, in bytes; at least 1 MiB
	memory         int  // limit for all clients together, in bytes; 1 GiB if it is 0
	arguments      int  // limit for the arguments of one request; 1024 if it is 0
	dedicated      int  // limit for the dedicated connections of one loop to one server
	cluster        bool // the servers are the nodes of a Redis Cluster
	near           bool // all keys are in the near cache
	split          bool // the pool has split_transactions
	spares         int  // limit for the spare connections of a shared one; random if it is 0, and none if it is negative
	// The following functions may be nil.

	// configure changes the configuration and the pool, and sets Snapshot unless the servers are a cluster.
	configure func(*scene, *proxy.Config, router.Pool)
	// tap sits between the cores and their connections to servers.
	tap tap
	// front sits between a client's connection and its session.
	front func(ioloop.Loop, ioloop.Handler) ioloop.Handler
	// quorumKeys returns the patterns of locks and counters.
	quorumKeys func(*scene) []proxy.QuorumKeys
}

// scene is a simulation with a proxy, its servers, and a loop for clients.
type scene struct {
	w       *sim.World
	servers []*server
	loops   []*sim.Loop
	cores   []*proxy.Core
	clients *sim.Loop
	chaos   *sim.Loop // runs the faults
	memory  *fairness.Memory
	ids     int64
	// observe, if set, is called for each command that a server executes.
	observe func(on *server, clientID int64, args [][]byte)
	nodes   *nodes // nil if the servers are no cluster
}

// server is a model server, with callbacks that faults use.
type server struct {
	*simredis.Host
	before, after func() // called once, before and after the next command
	marked        func() // called once, when the server gets a marker
	saved         simredis.Snapshot
}

// newScene starts a proxy and its servers. If trace is not nil, every event is written to it.
func newScene(seed uint64, trace io.Writer, o options) *scene {
	w := sim.New(seed)
	w.Trace(trace)
	s := &scene{w: w, clients: w.NewLoop(clientHost), chaos: w.NewLoop("chaos")}
	cfg := s.config(seed, trace, o)
	if o.quorumKeys != nil {
		cfg.QuorumKeys = o.quorumKeys(s)
	}
	s.memory = cfg.Memory
	for i := range o.loops {
		loop := w.NewLoop(fmt.Sprintf("%s/%d", proxyHost, i))
		var seen ioloop.Loop = loop
		if o.tap != nil {
			seen = tapped{loop, o.tap}
		}
		core := proxy.NewCore(seen, cfg)
		s.loops, s.cores = append(s.loops, loop), append(s.cores, core)
		// In a cluster, the timers would hide a mistake that TestMistakesInTheOrderOfCommandsAreCaught must find.
		if seed%2 == 0 && !o.cluster {
			freeOften(loop, core)
		}
		w.Listen(proxyAddress(i), loop, func() ioloop.Handler {
			s.ids++
			session := core.NewSession(s.ids, router.ByRoutes)
			if o.front != nil {
				return o.front(loop, session)
			}
			return session
		})
	}
	return s
}

// freeOften frees the core's unused memory every few milliseconds. The clients must not notice this.
func freeOften(loop ioloop.Loop, core *proxy.Core) {
	loop.After(3*time.Millisecond, func() {
		core.FreeUnused()
		freeOften(loop, core)
	})
}

// proxyAddress returns the address of one of the proxy's loops. In the simulation each loop has a listener of its
// own.
func proxyAddress(loop int) string { return fmt.Sprintf("10.0.0.1:%d", 6380+loop) }

// forgetsQueues lets a cache take blocking commands, so that simulations can follow them through outages and moves.
const forgetsQueues = "may_forget: ['*']\n"

// config makes the proxy's configuration, and starts the servers.
func (s *scene) config(seed uint64, trace io.Writer, o options) *proxy.Config {
	pool := router.Pool{Name: "main", HashTag: "{}"}
	cfg := &proxy.Config{
		Limits: proxy.Limits{
			Request:      resp.Limits{Request: 1 << 20, Arguments: cmp.Or(o.arguments, 1<<10), Bulk: 1 << 20, Inline: 64 << 10},
			ClientOutput: max(o.clientOutput, 1<<20),
			ClientStall:  30 * time.Second,
		},
		Memory: fairness.NewMemory(cmp.Or(o.memory, 1<<30), o.loops),
		Peers:  &proxy.Peers{},
		Local:  s.answers(),
		Log:    slog.New(slog.DiscardHandler),

		Forgettable: []command.Glob{command.NewGlob("*")}, // see forgetsQueues
	}
	if trace != nil {
		cfg.Log = slog.New(slog.NewTextHandler(traceLog{s.w}, nil))
	}
	spares := max(0, cmp.Or(o.spares, 1+int(seed%3)))
	for i := range o.servers {
		host := s.startServer(fmt.Sprintf("10.0.1.%d:6379", i+1), seed<<8+uint64(i))
		name := string(rune('a' + i))
		cfg.Preconnect = append(cfg.Preconnect, router.Place{Server: int32(i)})
		pool.Servers = append(pool.Servers, router.Server{Name: name, Address: host.Address(), Weight: 1})
		cfg.Backends = append(cfg.Backends, &backend.Options{
			Pool: "main", Name: name, Address: host.Address(),
			Connect: 100 * time.Millisecond, Request: requestTimeout, Slow: time.Second,
			ClientName: "ringmain-test", Queue: 1 << 20, Dedicated: o.dedicated, Rand: s.w.Rand().Float64, Log: cfg.Log,
			Facts: &backend.Facts{}, Fence: &backend.Fence{}, Spares: spares, LargeReply: 50 << (seed % 6),
		})
	}
	if o.split {
		cfg.SplitTransactions = map[string]scripts.Splitting{pool.Name: scripts.SplitAll}
	}
	if o.cluster {
		s.formCluster(cfg, pool)
	}
	if o.configure != nil {
		o.configure(s, cfg, pool)
	} else if !o.cluster {
		cfg.Snapshot = snapshotOf(pool)
	}
	if o.near {
		cfg.Near = s.cacheAll(cfg)
	}
	return cfg
}

// snapshots caches a snapshot for each number of servers, because the ring is expensive to build.
// The pools of different simulations only differ in that number.
var snapshots sync.Map

// snapshotOf returns the pool's snapshot, which simulations with the same number of servers share.
func snapshotOf(pool router.Pool) *router.Snapshot {
	if s, ok := snapshots.Load(len(pool.Servers)); ok {
		return s.(*router.Snapshot)
	}
	s, err := router.New(1, []router.Pool{pool}, nil)
	if err != nil {
		panic(err)
	}
	snapshots.Store(len(pool.Servers), s)
	return s
}

// startServer starts a model server that calls the scene's callbacks.
func (s *scene) startServer(address string, seed uint64) *server {
	host := &server{Host: simredis.Start(s.w, address, simredis.Options{Seed: seed})}
	s.servers = append(s.servers, host)
	host.OnExecute = func(id int64, args [][]byte) {
		s.w.Logf(address, "executes %.60q of client %d", args, id)
		if !callOnce(&host.before) && s.observe != nil {
			s.observe(host, id, args)
		}
	}
	host.AfterExecute = func(int64, [][]byte) { callOnce(&host.after) }
	return host
}

// callOnce calls and clears a callback, and reports whether there was one.
func callOnce(f *func()) bool {
	g := *f
	*f = nil
	if g != nil {
		g()
	}
	return g != nil
}

func (s *scene) answers() *local.Answers {
	return &local.Answers{
		Version: "test", Incarnation: strings.Repeat("0", 40), Port: 6380,
		RedisVersion: func() string { return local.RedisVersion },
		Clients:      func() int { return 0 },
		Memory:       func() int { return 0 },
		Now:          func() time.Time { return s.clients.Now() },
		Records:      local.NewRecords(0, 10*time.Millisecond, 128),
	}
}

// traceLog puts the proxy's log into the trace.
type traceLog struct{ w *sim.World }

func (l traceLog) Write(line []byte) (int, error) {
	_, text, _ := strings.Cut(strings.TrimSpace(string(line)), "level=")
	l.w.Logf(proxyHost, "log: %s", text)
	return len(line), nil
}

// owner returns the server of a key.
func (s *scene) owner(key string) *server {
	return s.servers[s.cores[0].Snapshot.Pick(router.ByRoutes, []byte(key)).Server]
}

// between returns a random duration.
func (s *scene) between(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(s.w.Rand().Int64N(int64(hi-lo)+1))
}

// run lets virtual time pass.
func (s *scene) run(d time.Duration) { s.w.Run(s.w.Now() + d) }
