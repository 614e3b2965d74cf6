// Package simredis is a model of a Redis server for tests. Its handlers for package ioloop read commands and write replies
// as Redis 7.0 does. A Host runs the model on an event loop of the simulated network.
//
// It has strings, lists, numbered databases, transactions, blocking commands, publish and subscribe, client tracking, and
// the redirects of a Redis Cluster (JoinCluster). It executes scripts that consist of one call. For other scripts, the test
// must define the effect with DefineScript, or set Server.Interpret. A test compares the model's replies with those of a real server. The server has
// a clock of its own, which decides when keys expire. Tests can change this clock.
//
// Servers replicate each other over the simulated network, with the ids, offsets and partial resynchronisations of Redis (ReplicaOf).
//
// On a Host, commands and new connections can cost time (Server.Cost and Server.HandshakeTime).
//
// If the server crashes, a test can restart it with the data of an earlier Snapshot. After a connection was closed, some of
// its requests may still be in the buffers of the network or of a paused host. The server executes these requests when the
// loop reads them, unless a CLIENT KILL for this connection arrives first.
package simredis

import (
	"fmt"
	"math/rand/v2"
	"time"

	"ringmain/internal/ioloop"
)

const (
	databases = 16
	version   = "7.0.15"
)

// Options are a server's settings.
type Options struct {
	// Password is the password that clients must send with AUTH or HELLO. If it is empty, clients need none.
	Password string
	// Seed is the seed for all random choices: the run ids, and the keys that RANDOMKEY and Evict select.
	Seed uint64
}

// Server is a model of one server. Use it only on its loop, or while the loop does not run.
type Server struct {
	// OnExecute, if set, is called before each command is executed. This includes each command in a transaction or a
	// script. args is only valid during the call. If OnExecute makes the server crash, the command is not executed.
	OnExecute func(clientID int64, args [][]byte)
	// AfterExecute, if set, is called after a command was executed and before its reply is sent. It is called once
	// for a whole transaction or script.
	AfterExecute func(clientID int64, args [][]byte)
	// Full, if set, is called for each RESTORE. If it returns true, the server has no memory for the key.
	Full func() bool
	// OnFullSync, if set, is called on a replica before the data of its primary replaces its own.
	OnFullSync func()
	// SyncDelay is how long a primary waits before it sends all its data, and SyncLoad how long a replica takes to load it.
	SyncDelay, SyncLoad time.Duration
	// Skips, if set, is called on a replica for each change of a key in its stream. If it returns true, the command fails there.
	Skips func(key string) bool
	// Databases, if set, is the number of databases that CONFIG GET tells.
	Databases int
	// DiskFull makes the server answer writes and PING with MISCONF. A real replica would also exit at the next write in its stream,
	// which is left to the test.
	DiskFull bool
	// OutOfMemory makes the server refuse the commands that need memory, as above maxmemory with nothing to evict.
	OutOfMemory bool
	// Policy, if set, is the maxmemory-policy that INFO tells, together with a limit. The server evicts nothing by itself.
	Policy string
	// RewriteTime, if set, gives the server an append-only file, and is how long a rewrite takes. See OnDisk.
	RewriteTime time.Duration
	// SyncsAlways makes CONFIG GET tell of an append-only file with appendfsync always, as a quorum demands.
	SyncsAlways bool
	// TellsActivity makes CLIENT LIST show each client's latest command, and how long it has been idle instead of 0.
	TellsActivity bool
	// Interpret, if set, returns the effect of a script that DefineScript has not defined, or nil if it is invalid. See Lua.
	Interpret func(body string) Effect
	// HandshakeTime is how long each new connection keeps the server of a Host busy.
	HandshakeTime time.Duration
	// Cost, if set, is called before each command is executed, and returns how long it keeps the server of a Host busy. args is only
	// valid during the call.
	Cost func(args [][]byte) time.Duration

	replication
	settings
	saved   settings        // for the next process
	calls   map[string]int  // of this process, by the command's name
	skipped map[string]bool // by key
	file    appendOnlyFile

	// stall makes the process stand still. It is nil without a Host.
	stall func(time.Duration)
	// busyUntil is the end of the latest work that has taken time.
	busyUntil time.Time

	loop     ioloop.Loop
	options  Options
	rng      *rand.Rand
	clock    time.Duration // how far the server's own clock is ahead of the loop's clock
	loadedAt time.Time     // until this time, the server replies with the error LOADING
	dbs      [databases]database
	clients  []*client // sorted by id
	nextID   int64
	monitors []*client // some may have left
	runID    string
	started  time.Time
	executed map[string]int
	ready    []place // new lists for which serveBlocked has not been called yet
	waiting  []*client
	scripts  map[string]string // bodies by their SHA1
	effects  map[string]Effect // defined by DefineScript, by script body
	changes  []change          // changed keys that were not reported to clients in BCAST mode yet
	cluster  *hashSlots        // nil if the server is not a node of a cluster
}

// New returns an empty server on a loop.
func New(loop ioloop.Loop, options Options) *Server {
	s := &Server{loop: loop, options: options, rng: rand.New(rand.NewPCG(options.Seed, 6379)), executed: map[string]int{}}
	s.skipped = map[string]bool{}
	s.Restart(Snapshot{})
	return s
}

// Accept returns the handler of a new connection.
func (s *Server) Accept() ioloop.Handler { return &client{s: s, proto: 2, user: defaultUser} }

// RunID returns the run id, 40 hexadecimal digits. It changes with each restart.
func (s *Server) RunID() string { return s.runID }

// Executed returns how often a command was executed since New was called. Restarts do not reset this number. The name of the
// command must be in lower case.
func (s *Server) Executed(command string) int { return s.executed[command] }

// Snapshot is a copy of a server's data. The zero value is empty.
type Snapshot struct {
	dbs [databases]database
	// history and offset are the position in the replication stream. history is "" if there was no stream.
	history string
	offset  int64
}

// Snapshot copies the data.
func (s *Server) Snapshot() Snapshot {
	if s.backlog == nil {
		return Snapshot{dbs: copyAll(s.dbs)}
	}
	s.propagate()
	return Snapshot{copyAll(s.dbs), s.history, s.offset}
}

// AppendOnly returns the data as an append-only file has it, without the position in the replication stream.
func (s Snapshot) AppendOnly() Snapshot { return Snapshot{dbs: s.dbs} }

// Restart restarts the server with the data of a snapshot. The server gets a new run id, and the ids of its clients begin at 1
// again. Commands of earlier clients are no longer executed, and get no reply.
func (s *Server) Restart(from Snapshot) {
	s.forgetClients()
	s.dbs = copyAll(from.dbs)
	s.nextID = 0
	s.scripts = map[string]string{}
	s.started, s.loadedAt, s.busyUntil = s.loop.Now(), time.Time{}, time.Time{}
	s.runID = fmt.Sprintf("%016x%016x%08x", s.rng.Uint64(), s.rng.Uint64(), s.rng.Uint32())
	s.calls = map[string]int{}
	s.file = appendOnlyFile{}
	s.settings = s.saved.clone()
	s.restartReplication(from)
}

// Load makes the server refuse all commands that need its data, for the time d. The error is LOADING. Redis does the same
// after a restart, while it reads its data from the disk.
func (s *Server) Load(d time.Duration) { s.loadedAt = s.loop.Now().Add(d) }

// spend keeps the server busy for d longer. Meanwhile, it executes nothing else, and sends no reply.
func (s *Server) spend(d time.Duration) {
	if d > 0 && s.stall != nil {
		now := s.loop.Now()
		s.busyUntil = now.Add(max(0, s.busyUntil.Sub(now)) + d)
		s.stall(s.busyUntil.Sub(now))
	}
}

// isBusy reports whether the server is within the time that it has spent.
func (s *Server) isBusy() bool { return s.loop.Now().Before(s.busyUntil) }

// StepClock moves the server's own clock forward by d, or back if d is negative. This clock decides when keys expire.
func (s *Server) StepClock(d time.Duration) { s.clock += d }

// now returns the time of the server's own clock.
func (s *Server) now() time.Time { return s.loop.Now().Add(s.clock) }

// forgetClients removes all clients from the server. No more of their commands are executed.
func (s *Server) forgetClients() {
	for _, c := range s.clients {
		c.gone = true
		c.stopWaiting()
	}
	s.clients, s.ready, s.changes = nil, nil, nil
	s.upstream = nil
}

// Get returns the string at a key. If there is none, it returns false.
func (s *Server) Get(db int, key string) (string, bool) {
	v := s.lookup(place{db, key})
	if v == nil || v.kind() != "string" {
		return "", false
	}
	return string(v.text), true
}

// Has reports whether a key of any type exists, without a command.
func (s *Server) Has(db int, key string) bool { return s.lookup(place{db, key}) != nil }

// Set sets a key directly, without a command.
func (s *Server) Set(db int, key, text string) {
	s.database(db)[key] = &value{text: []byte(text)}
	s.changed(nil, place{db, key})
	s.propagate()
}

// List returns the elements of the list at a key, if there is one.
func (s *Server) List(db int, key string) (elements []string) {
	if v := s.lookup(place{db, key}); v != nil {
		for _, element := range v.list {
			elements = append(elements, string(element))
		}
	}
	return elements
}

// Len returns the number of keys in a database that have not expired.
func (s *Server) Len(db int) int { return s.dbs[db].len(s.now()) }

// Blocked returns the number of clients that wait in a blocking command.
func (s *Server) Blocked() int { return len(s.waiting) }

// database returns the database with the number i. If it does not exist yet, database creates it.
func (s *Server) database(i int) database {
	if s.dbs[i] == nil {
		s.dbs[i] = database{}
	}
	return s.dbs[i]
}
