// Package servers has what one event loop knows about the Redis servers: which place serves each key, the connections
// to each server, and which servers are out.
//
// Pools, routes and lists of servers change through Prepare and Commit (change.go). health.go has the methods for results of
// health checks, and reroute.go those for rerouting.
package servers

import (
	"slices"
	"sync/atomic"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/router"
)

// Set has the servers of all pools. It belongs to one event loop and is used only there. Servers have the same numbers as
// in the snapshot. Replicas that answer reads are not in the snapshot. They have numbers of their own, which no server in
// the snapshot has.
type Set struct {
	snapshot *router.Snapshot
	servers  []*backend.Server
	replicas []bool            // see IsReplica
	readers  [][]int32         // see Readers
	missed   map[int32]*missed // for each server that is out; the key is its number
	recorded *Recorded
	records  map[int32]*sharedRecord // takes the place of missed in a fleet
	unsent   []*sharedRecord         // see SendRecords
	observer Observer
	// While some keys of a pool are about to move, commands on them wait at an empty server slot, see holdMoving. moving
	// has this server slot for each such pool.
	moving  map[router.Scope]*backend.Server
	keeping map[int32]Keeping // by the number of the pool's first server
	unused  *backend.Server   // see retire; nil until needed
	latest  backend.Exchange  // see Latest
	// withKills has the former servers that have pending kills, but no number any more. neighbours has these and all
	// servers with a number, see backend.Server.ShareKills.
	withKills, neighbours []*backend.Server
	// switches counts how often a server's shared connection was replaced, see Switches.
	switches uint32
	// The next fields are for HoldBusy and BeginGrace.
	loop         ioloop.Loop
	intercepting *atomic.Int32
	busy         []busyHold
	graces       []*Grace
	busyWaiters  []backend.Waiter
}

// Observer is told about changes that affect sessions. Its methods are called on the loop.
type Observer interface {
	// Replaced reports that a server with this name has joined, and has got the number of a server that has left.
	Replaced(server int32, name string)
	// Listed reports that the list of a pool's servers was replaced.
	Listed(pool router.PoolPlaces)
	// Moved reports that the places of keys may have changed. It is called after Listed.
	Moved()
	// HashSlotMoved reports that a hash slot of a Redis Cluster has another owner. first is the first server of the pool.
	// If several hash slots may have moved, hashSlot is AllHashSlots.
	HashSlotMoved(first int32, hashSlot int)
	// Flush, Listen and EndListen do the work of the methods of Set with these names.
	Flush(numbers []int32, done func())
	Listen(numbers []int32, done func())
	EndListen(numbers []int32)
	// IsListening reports whether the loop has its subscriptions on those of these servers that it reaches.
	IsListening(numbers []int32) bool
}

// AllHashSlots stands for all hash slots.
const AllHashSlots = -1

// While a server is out, other servers store its keys. The loops record which of these keys are written (see
// missed.go). Recorded counts how many bytes these records take, in all loops of the process together. The zero value
// is ready.
type Recorded struct{ bytes atomic.Int64 }

// Options are the settings of a Set.
type Options struct {
	// Snapshot has the servers at the start, and the places of the keys.
	Snapshot *router.Snapshot
	// Backends has the settings of the servers in Snapshot, in the same order, followed by the replicas.
	Backends []*backend.Options
	// Readers has a list for each server of Snapshot, see Set.Readers. It may be nil.
	Readers [][]int32
	// Ringmain connects to the places in Preconnect at once, and not only when a client needs them.
	Preconnect []router.Place
	Recorded   *Recorded
	Observer   Observer
	// Intercepting is shared by all loops. HoldBusy adds to it, so that sessions check each command.
	Intercepting *atomic.Int32
}

// Open initialises the set and connects to the servers. It must be called on the loop.
func (s *Set) Open(loop ioloop.Loop, opt *Options) {
	*s = Set{snapshot: opt.Snapshot, readers: slices.Clone(opt.Readers), missed: map[int32]*missed{}, records: map[int32]*sharedRecord{},
		moving: map[router.Scope]*backend.Server{}, keeping: map[int32]Keeping{}, recorded: opt.Recorded, observer: opt.Observer,
		loop: loop, intercepting: opt.Intercepting}
	s.connect(loop, 0, opt.Backends, len(opt.Snapshot.Servers))
	s.preconnect(opt.Preconnect)
}

// connect adds servers to the set. The first elements of backends are servers in the snapshot, and primaries is their
// number. All other elements are replicas. The servers get the numbers from first on.
func (s *Set) connect(loop ioloop.Loop, first int, backends []*backend.Options, primaries int) {
	added := max(0, first+len(backends)-len(s.servers))
	s.servers, s.replicas = append(s.servers, make([]*backend.Server, added)...), append(s.replicas, make([]bool, added)...)
	for i, b := range backends {
		server, isReplica := backend.NewServer(loop, b), i >= primaries
		server.Report(&s.latest)
		server.CountSwitches(&s.switches)
		server.ShareKills(&s.neighbours)
		if isReplica {
			server.SetDown(UnprovenReplica)
		}
		if former := s.servers[first+i]; former != nil && len(former.PendingKills()) > 0 {
			s.withKills = append(s.withKills, former)
		}
		s.servers[first+i], s.replicas[first+i] = server, isReplica
	}
	s.neighbours = slices.Concat(s.servers, s.withKills)
}

// preconnect opens a shared connection to each of these places.
func (s *Set) preconnect(places []router.Place) {
	for _, p := range places {
		s.servers[p.Server].Conn(2, int(p.Database))
	}
}

// Close closes all connections. Pending requests fail.
func (s *Set) Close() {
	for _, n := range s.neighbours {
		n.Close()
	}
}

// Latest describes the request whose reply was completed last, on any of the servers. When a Receiver gets the end of a
// reply, Latest already describes this reply's request. So the Receiver can get the times of its request from Latest.
func (s *Set) Latest() *backend.Exchange { return &s.latest }

// Sometimes a spare connection becomes the shared connection of a server, because replies had to wait on the former shared
// connection. Switches returns how often this has happened.
func (s *Set) Switches() uint32 { return s.switches }

// Snapshot returns the current places of the keys.
func (s *Set) Snapshot() *router.Snapshot { return s.snapshot }

// Server returns the connections to a server.
func (s *Set) Server(server int32) *backend.Server { return s.servers[server] }

// Servers returns all servers. The index of a server is its number. The slice must not be changed.
func (s *Set) Servers() []*backend.Server { return s.servers }
