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
	// If the pool replaces an earlier version of itself, Former has the numbers of that version's servers, server slots and replicas.
	Former []int32
}

// Removal is a pool that leaves the set. Neither routes nor listeners may use it any more.
type Removal struct {
	Pool    router.Scope
	Numbers []int32 // of its servers, server slots and replicas
}

// add adds a pool, or a new version of it.
func (s *Set) add(loop ioloop.Loop, a *Addition) {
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

// retire closes the connections of servers that have left for good. They stay in the set until other servers get their
// numbers. Most of the numbers are for server slots that were never used. retire replaces these servers by a single one.
func (s *Set) retire(numbers []int32, reason string) {
	for _, i := range numbers {
		server := s.servers[i]
		s.ForgetMissed(int(i))
		delete(s.records, i)
		delete(s.keeping, i)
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
