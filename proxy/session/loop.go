package session

import (
	"sync/atomic"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/chunks"
	"ringmain/proxy/fairness"
	"ringmain/proxy/local"
	"ringmain/proxy/login"
	"ringmain/proxy/monitor"
	"ringmain/proxy/observe"
	"ringmain/proxy/pause"
	"ringmain/proxy/replica"
	"ringmain/proxy/scripts"
	"ringmain/proxy/servers"
	"ringmain/resp"
	"ringmain/router"
)

// Loop is the state that the sessions of one event loop share. Only this loop may use it, except
// for methods that say otherwise.
type Loop struct {
	*Config
	// Events is the event loop itself.
	Events ioloop.Loop
	// Servers has the connections to the servers, and knows where keys are served.
	Servers servers.Set
	// Chunks is the memory for stored requests and replies, and ClientMemory limits what the clients use.
	Chunks       chunks.Pool
	ClientMemory fairness.MemoryLoop
	// Scripts has the scripts that the loop has seen.
	Scripts scripts.Known
	// Heavy has the commands that get a dedicated connection, see SendHeavy.
	Heavy  fairness.HeavyCommands
	Logins login.Loop
	Paused *pause.Loop
	// FlushRequest returns the request that empties a server of a pool for the clients of a database, including its refuge.
	FlushRequest func(set *servers.Set, pool router.Scope, database int) []byte

	records   *local.Records // the same as Config.Local.Records
	sessions  []*Session     // all open sessions
	closed    bool
	idleTimer ioloop.Timer
	running   runningClock
	// drained is the function that was passed to Drain, or nil before Drain is called. The function is called once, when
	// the last session has ended.
	drained       func()
	drainReported bool // drained was called

	forbidden []forbidden   // see WhenUnblocked
	commands  atomic.Uint64 // the number of executed commands; only the loop changes it, and any goroutine may read it
	stats     Stats
	families  []*metric.Commands // by commandIndex: the counters for the command's family (see Families)
	counts    local.Counts       // the counters that INFO shows
	reset     metric.Clients     // the values of stats at the last CONFIG RESETSTAT
	slowLog   observe.SlowLog
	hotKeys   observe.HotKeys

	current
	unused

	queuedBytes int // the approximate size of all commands that are queued in transactions
	// redirectedBytes is the size of the invalidations on their way to other clients.
	redirectedBytes        int
	copiedBytes            int     // the size of all copies of pending requests
	heldBytes, parkedBytes int     // the sums of the sessions' heldReplies and parked
	openSlots              int     // of all sessions
	meanReply              float64 // the recent mean size of the servers' replies, in bytes
	rings                  ringPool
	featureBytes           func() int // see Open

	schedule
	loopQueries
	nearCaching
	mixedCounter scripts.MixedCounter
	loginLimits  resp.Limits // the limits of requests before the login
	floods       fairness.Turns
	monitors     *monitor.Loop
	slowCommands int // see MaxSlow
	replicaTurns replica.Turns
	tenures      tenures
	holdUps      holdUps
	debts        debts
}

// current has buffers for the command that is being executed. The next command overwrites them.
type current struct {
	Request     resp.Request
	scratch     []byte // see Session.Scratch
	noteBuffer  []byte // see Loop.requestText
	attempt     attempt
	lastFailure string // see sharedText
	lookupsAt   int32  // for the next slot, see LookUpAt
}

// unused has objects that are kept for reuse.
type unused struct {
	keptRequests, largeRequests FreeList[keptRequest]
}

// Open prepares a zero Loop, and starts connecting to the servers. It is called on the event loop. observer learns of changes of the
// servers. featureBytes returns the memory in use that belongs to no session and that this package does not know.
func (l *Loop) Open(events ioloop.Loop, cfg *Config, observer servers.Observer, featureBytes func() int) {
	l.meanReply, l.debts.payments = firstMean, map[int32]int{}
	l.Config = cfg
	l.Events = events
	l.records = cfg.Local.Records
	l.featureBytes = featureBytes
	l.loginLimits = login.Limits(cfg.Limits.Request)
	l.slowLog.Use(cfg.Local, cfg.Traces, &l.Servers)
	l.ClientMemory = cfg.Memory.Join(events, &l.Chunks, (*memoryOwner)(l))
	l.Logins = login.NewLoop(events, &l.stats.Clients, cfg.Log)
	l.floods = fairness.NewTurns(&cfg.Peers.floods, events)
	l.Scripts.Shared, l.Scripts.Lenient = &cfg.Peers.scripts, cfg.UndeclaredKeys
	l.Servers.Open(events, &servers.Options{
		Snapshot: cfg.Snapshot, Backends: cfg.Backends, Readers: cfg.Readers, Preconnect: cfg.Preconnect,
		Recorded: &cfg.Peers.recorded, Observer: observer, Intercepting: &cfg.Peers.intercepting,
	})
	if cfg.Near != nil {
		l.NearLoop = cfg.Near.Join(events)
		l.TrackNear()
	}
	l.counts.Commands = make([]local.CommandCount, command.Len()+1)
	l.stats.Commands = make([]metric.Commands, len(Families()))
	for _, family := range families {
		l.families = append(l.families, &l.stats.Commands[family])
	}
	l.Peers.Join(l)
}

// Close closes the connections to the servers, so pending commands fail. Sessions end when their
// clients' connections are closed.
func (l *Loop) Close() {
	l.closed = true
	l.Peers.Leave(l)
	l.Paused.Stop()
	l.Logins.Stop()
	l.ClientMemory.Stop()
	for _, timer := range []ioloop.Timer{l.idleTimer, l.nextTimer, l.tenures.timer, l.holdUps.timer, l.debts.timer} {
		if timer != nil {
			timer.Stop()
		}
	}
	l.Servers.Close()
}

// FreeUnused frees the memory that is kept for reuse.
func (l *Loop) FreeUnused() {
	l.current = current{}
	l.unused, l.rings = unused{}, ringPool{lent: l.rings.lent}
	l.Chunks.FreeUnused()
	l.hotKeys.FreeUnused()
	for _, s := range l.Servers.Servers() {
		s.FreeUnused()
	}
}

// Elapsed returns the time of the event loop's clock.
func (l *Loop) Elapsed() time.Duration { return l.Events.Elapsed() }

// After calls f on the event loop when d has passed.
func (l *Loop) After(d time.Duration, f func()) ioloop.Timer { return l.Events.After(d, f) }

// Sessions returns all open sessions. The slice belongs to the loop, and changes when a connection is opened or closed.
func (l *Loop) Sessions() []*Session { return l.sessions }

// addSession adds a session to l.sessions, the list of all open sessions.
func (l *Loop) addSession(s *Session) {
	s.index = int32(len(l.sessions))
	l.sessions = append(l.sessions, s)
}

// removeSession removes a session from l.sessions. The last session of this list moves to the free index.
func (l *Loop) removeSession(s *Session) {
	last := len(l.sessions) - 1
	moved := l.sessions[last]
	l.sessions[s.index] = moved
	moved.index = s.index
	l.sessions[last] = nil
	l.sessions = l.sessions[:last]
	l.reportDrained()
}
