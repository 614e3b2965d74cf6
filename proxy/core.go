// Package proxy serves clients: it takes their commands, sends each one to the servers of its keys, and returns the
// replies in the order of the commands.
//
// A Core and its sessions belong to one event loop (package ioloop). They are state machines: they open no sockets,
// start no goroutines, and wait for no locks.
package proxy

import (
	"log/slog"
	"sync/atomic"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/chunks"
	"ringmain/proxy/cluster"
	"ringmain/proxy/fairness"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/proxy/login"
	"ringmain/proxy/monitor"
	"ringmain/proxy/near"
	"ringmain/proxy/observe"
	"ringmain/proxy/pause"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/replica"
	"ringmain/proxy/scripts"
	"ringmain/proxy/servers"
	"ringmain/proxy/settings"
	"ringmain/proxy/tenant"
	"ringmain/proxy/unlisted"
	"ringmain/proxy/users"
	"ringmain/resp"
	"ringmain/router"
)

// Limits has the limits for each client.
type Limits struct {
	Request resp.Limits
	// ClientOutput limits the bytes that Ringmain holds for a client that does not read its replies. At half of
	// this limit, Ringmain stops executing the client's commands.
	ClientOutput int
	// If a client has unread replies, but neither reads nor sends anything for this time, Ringmain disconnects it.
	ClientStall time.Duration
}

// Config is shared by the cores of all loops. It is never changed, but Core.Reconfigure can replace it.
type Config struct {
	Limits Limits
	// Snapshot says where keys are served when the core starts. Core.Servers.Snapshot returns the current one. The program
	// starts with router.Empty, and adds its pools with Commit.
	Snapshot *router.Snapshot
	// Backends has the options of the servers in Snapshot, in the same order, followed by the options of the replicas.
	Backends []*backend.Options
	// Readers[i] lists the servers that can execute reads of the keys of server i in Snapshot: the replicas of server i
	// and, with `reads: any`, server i itself. The elements are indexes in Backends. If the list is empty, server i
	// executes all reads. For a Redis Cluster, these lists are only used at the start, and Core.Servers has the current
	// ones. Readers is nil if each pool has `reads: primary` or no replicas.
	Readers [][]int32
	// Hedges has the settings of the pools with `hedge`, by the name of the pool. If a read in such a pool is late,
	// Ringmain also sends it to another server that can execute it (see Readers).
	Hedges map[string]replica.HedgeSettings
	// StrictKeys has the names of the pools with `strict_keys`, and SplitTransactions of those with `split_transactions`.
	StrictKeys, SplitTransactions map[string]bool
	// Waits is set if any pool has `on_node_down: wait`, see backend.Options.Wait.
	Waits bool
	// AllowConfigSet is the setting `allow_config_set`, by pool name. Reconfigure can change it.
	AllowConfigSet map[string]bool
	// Preconnect has the places to which the core connects at the start. It connects to other places when a client
	// needs them.
	Preconnect []router.Place
	// QuorumKeys are the patterns of locks and counters. If several patterns match a key, the first one applies.
	QuorumKeys []QuorumKeys
	// If a new Config changes which keys belong to which quorum, it has another QuorumKeysEpoch.
	QuorumKeysEpoch uint64
	// Locks answers RINGMAIN LOCKS; nil if there are no locks.
	Locks LockLister
	Local *local.Answers
	// Users has the accounts for clients without a listener (see Session.Through), which only exist in tests. If Users
	// is nil, these clients need no login.
	Users  *users.Set
	Memory *fairness.Memory
	Peers  *Peers
	// Near is the near cache; nil if no pool has one.
	Near *near.Cache
	// Traces is the queue for the commands that are traced; nil if no commands are traced.
	Traces *observe.TraceQueue
	Log    *slog.Logger
}

// Core is the state that the sessions of one event loop share. Only this loop may use it, except
// for methods that say otherwise.
type Core struct {
	*Config
	// Servers has the connections to the servers, and knows where keys are served.
	Servers servers.Set

	loop      ioloop.Loop
	records   *local.Records // the same as Config.Local.Records
	sessions  []*Session     // all open sessions
	closed    bool
	idleTimer ioloop.Timer
	// drained is the function that was passed to Drain, or nil before Drain is called. The function is called once, when
	// the last session has ended.
	drained       func()
	drainReported bool // drained was called

	retired   []retiredNumbers // see ReleaseNumbers
	forbidden []forbidden      // see WhenUnblocked
	commands  atomic.Uint64    // the number of executed commands; only the loop changes it, and any goroutine may read it
	stats     Stats
	families  []*metric.Commands // by commandIndex: the counters for the command's family (see Families)
	counts    local.Counts       // the counters that INFO shows
	reset     metric.Clients     // the values of stats at the last CONFIG RESETSTAT
	slowLog   observe.SlowLog
	hotKeys   observe.HotKeys

	current
	unused
	chunks chunks.Pool

	memory      fairness.MemoryLoop
	queuedBytes int // the approximate size of all commands that are queued in transactions
	// redirectedBytes is the size of the invalidations on their way to other clients.
	redirectedBytes int

	// The following fields have the state of individual features.
	schedule
	loopQueries
	nearCaching
	merges        fanout.Loop
	mixedCounter  scripts.MixedCounter
	settings      settings.Queries
	logins        login.Loop
	loginLimits   resp.Limits // the limits of requests before the login
	floods        fairness.Turns
	monitors      *monitor.Loop
	paused        *pause.Loop
	scripts       scripts.Known
	heavy         fairness.HeavyCommands
	slowCommands  int // see maxSlow
	hedgers       replica.Hedgers
	replicaTurns  replica.Turns
	learned       unlisted.Answers
	channels      pubsub.Loop
	guards        scripts.Planner
	redirects     cluster.Loop
	nodeDatabases cluster.Databases
}

// current has buffers for the command that is being executed. The next command overwrites them.
type current struct {
	request     resp.Request
	scratch     []byte // see Session.scratch
	guardBuffer []byte // see Session.sendScript
	noteBuffer  []byte // see Core.requestText
	split       router.Split
	call        local.Call
	tenants     tenant.Buffer
	attempt     attempt
}

// unused has objects that are kept for reuse.
type unused struct {
	rings          ringPool
	scriptCalls    freeList[scriptCall]
	keptRequests   freeList[keptRequest]
	quorumRequests quorumkeys.Pool
}

// FreeUnused frees the memory that is kept for reuse. It is called on the loop.
func (c *Core) FreeUnused() {
	c.current, c.unused = current{}, unused{}
	c.chunks.FreeUnused()
	c.hotKeys.FreeUnused()
	c.merges.FreeUnused()
	c.redirects.FreeUnused()
	c.hedgers.FreeUnused()
	for _, s := range c.Servers.Servers() {
		s.FreeUnused()
	}
}

// NewCore creates the core of an event loop and starts connecting to the servers. It is called on
// the loop.
func NewCore(loop ioloop.Loop, cfg *Config) *Core {
	c := &Core{Config: cfg, loop: loop, records: cfg.Local.Records}
	c.loginLimits = login.Limits(cfg.Limits.Request)
	c.slowLog.Use(cfg.Local, cfg.Traces)
	c.memory = cfg.Memory.Join(loop, &c.chunks, (*memoryOwner)(c))
	c.merges = fanout.NewLoop(&c.chunks, &c.memory, c.addTask)
	c.logins = login.NewLoop(loop, &c.stats.Clients, cfg.Log)
	c.floods = fairness.NewTurns(&cfg.Peers.floods, loop)
	c.redirects, c.nodeDatabases = cluster.NewLoop(loop, &c.Servers, &c.memory), cluster.Databases{}
	c.channels = pubsub.NewLoop((*channelsOwner)(c), loop, &c.Servers)
	c.guards = scripts.NewPlanner(&c.scripts)
	c.scripts.Shared = &cfg.Peers.scripts
	c.Servers.Open(loop, &servers.Options{
		Snapshot: cfg.Snapshot, Backends: cfg.Backends, Readers: cfg.Readers, Preconnect: cfg.Preconnect,
		Recorded: &cfg.Peers.recorded, Observer: (*serverChanges)(c),
	})
	if cfg.Near != nil {
		c.near = cfg.Near.Join(loop)
		c.TrackNear()
	}
	c.counts.Commands = make([]local.CommandCount, command.Len()+1)
	c.stats.Commands = make([]metric.Commands, len(Families()))
	for _, family := range families {
		c.families = append(c.families, &c.stats.Commands[family])
	}
	c.hedgers.Use(c.loop, c.Hedges, c.Backends)
	c.Peers.join(c)
	c.watchIdle()
	return c
}

// Close closes the connections to the servers, so pending commands fail. Sessions end when their
// clients' connections are closed.
func (c *Core) Close() {
	c.closed = true
	c.redirects.Close()
	c.Peers.leave(c)
	c.paused.Stop()
	c.logins.Stop()
	c.memory.Stop()
	for _, timer := range []ioloop.Timer{c.idleTimer, c.nextTimer} {
		if timer != nil {
			timer.Stop()
		}
	}
	c.hedgers.Stop()
	c.Servers.Close()
}

// NewSession creates the handler of a client's connection. id is unique in the process, and scope
// selects the pools that the client can use. Any goroutine may call NewSession, but the session is
// used on the core's loop only.
func (c *Core) NewSession(id int64, scope router.Scope) *Session {
	return &Session{core: c, identity: identity{scope: scope, listenerScope: scope}, traffic: traffic{replyEstimate: firstEstimate}, client: local.Client{ID: id, Protocol: 2}}
}

// Through sets the listener that has accepted the client. The session then uses the scope of this listener, and not the
// scope that was passed to NewSession. Through is called before the session is opened.
func (s *Session) Through(l *local.Listener) *Session {
	s.client.Listener = l
	s.listenerScope = l.Settings().Scope
	return s
}

// freeList keeps unused objects for reuse.
type freeList[T any] struct{ free []*T }

// get returns an unused object from the list or, if there is none, a new one.
func (l *freeList[T]) get() *T {
	n := len(l.free)
	if n == 0 {
		return new(T)
	}
	last := l.free[n-1]
	l.free = l.free[:n-1]
	return last
}

// put adds an object that is no longer used, unless the list is full: it keeps at most limit objects.
func (l *freeList[T]) put(object *T, limit int) {
	if len(l.free) < limit {
		l.free = append(l.free, object)
	}
}

// scratch returns an empty buffer, which is valid until the next call of scratch.
func (s *Session) scratch() []byte { return s.core.scratch[:0] }

// maxScratch is the capacity of the largest scratch buffer that a core keeps for reuse, in bytes.
const maxScratch = 256 << 10

// keepScratch stores b, so that the next call of scratch returns this buffer. b is the buffer that scratch has
// returned, or the larger one that append has made from it. Buffers that exceed maxScratch are not stored.
func (c *Core) keepScratch(b []byte) {
	if cap(b) <= maxScratch {
		c.scratch = b[:0]
	}
}
