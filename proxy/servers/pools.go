package servers

import (
	"slices"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/router"
)

// Addition is a pool that joins the set.
type Addition struct {
	Pool *router.Addition
	// List is the pool's list of servers, or nil if Pool has it already.
	List *router.Listing
	// First is the number of the pool's first server. The pool's numbers are new, or all loops have released them (see
	// proxy.Core.ReleaseNumbers).
	First int
	// Backends has the settings of the pool's servers and server slots, followed by the settings of its replicas.
	// Primaries is the number of servers and server slots in Backends.
	Backends  []*backend.Options
	Primaries int
	// Readers has a list for each of the Primaries, see Set.Readers. It may be nil.
	Readers [][]int32
	// Ringmain connects to the places in Preconnect at once, and not only when a client needs them.
	Preconnect []router.Place
	// Unserved is set if the pool reroutes. Commands for its servers then wait for the first call of Serve or Follow.
	Unserved bool
}

// AddPool adds a pool. No route leads to this pool yet.
func (s *Set) AddPool(loop ioloop.Loop, a *Addition) {
	s.snapshot = s.snapshot.WithPool(a.Pool)
	if a.List != nil {
		s.snapshot = s.snapshot.WithListing(a.Pool.Scope(), a.List)
	}
	s.connect(loop, a.First, a.Backends, a.Primaries)
	if a.Unserved {
		s.holdUnserved(a.First, a.Primaries)
	}
	if s.readers != nil || a.Readers != nil {
		all := make([][]int32, len(s.snapshot.Servers))
		copy(all, s.readers)
		clear(all[a.First:min(a.First+len(a.Backends), len(all))])
		copy(all[a.First:], a.Readers)
		s.readers = all
	}
	s.preconnect(a.Preconnect)
}

// A pool is replaced by another version of it in two steps: HoldServers and DrainServers on all loops, then ReplacePool.

// HoldServers makes new commands for the servers with these numbers wait. ReplacePool ends this.
func (s *Set) HoldServers(numbers []int32) {
	for _, server := range numbers {
		s.servers[server].Hold()
	}
}

// ReplacePool is like AddPool, but the pool takes over all keys of an earlier pool with the same name. former has the numbers
// of the earlier pool's servers, server slots and replicas. Their connections are closed, and later commands for them fail with
// the given reason, such as "has left".
func (s *Set) ReplacePool(loop ioloop.Loop, a *Addition, former []int32, reason string) {
	s.AddPool(loop, a)
	s.retire(former, reason)
	s.observer.Moved()
}

// A pool is removed in two steps, DrainServers and RemovePool, so that every loop learns of all pending kills.

// DrainServers waits for the pending commands of the servers with these numbers, and then calls drained.
func (s *Set) DrainServers(numbers []int32, drained func()) { s.drain(numbers, drained) }

// RemovePool removes a pool and closes its connections. There must be no routes to this pool any more. numbers are the
// numbers of its servers, server slots and replicas. Later commands for these servers fail with the given reason, such as
// "has left".
func (s *Set) RemovePool(pool router.Scope, numbers []int32, reason string) {
	s.snapshot = s.snapshot.WithoutPool(pool)
	s.retire(numbers, reason)
}

// retire closes the connections of servers that have left for good. They stay in the set until other servers get their
// numbers. Most of the numbers are for server slots that were never used. retire replaces these servers by a single one.
func (s *Set) retire(numbers []int32, reason string) {
	for _, i := range numbers {
		server := s.servers[i]
		s.ForgetMissed(int(i))
		server.Retire(reason)
		if server.Name() != "" || len(server.PendingKills()) > 0 {
			continue
		}
		if s.unused == nil {
			s.unused = server
		}
		s.servers[i] = s.unused
	}
	s.neighbours = slices.Concat(s.servers, s.withKills)
}
