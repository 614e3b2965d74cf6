package servers

import (
	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/router"
)

// Change is a change of pools, routes or lists of servers. Every loop calls Prepare, and when all have done so, every loop calls
// Commit. So no loop uses the new place of a key while another one still uses the old place. Neither step can fail. Loops share a
// Change, and must not modify it. Changes can overlap, unless both give the same pool other servers.
type Change struct {
	// Held has the numbers of the servers whose commands wait from Prepare until Commit.
	Held []int32
	// Drained has the numbers of the servers whose pending commands must end first. If a server has another name after the change,
	// later commands use another connection to it, and must not overtake the pending ones.
	Drained []int32
	// Awaited has the numbers of the servers whose commands wait from Commit until Proceed, because clients may subscribe there.
	Awaited []int32

	Added   []*Addition
	Lists   []*List
	Removed []Removal
	// Routes are the new routes, if Reroutes is set. They must be valid. Rerouted has the numbers of all servers of the pools
	// that lose or gain keys through them.
	Reroutes bool
	Routes   []router.Route
	Rerouted []int32
}

// Prepare stops using the places that keys will leave. It calls ready when no command is pending on the drained servers, perhaps
// before it returns.
func (s *Set) Prepare(c *Change, ready func()) { s.prepare(c, s.after(c), ready) }

// prepare is Prepare. Blocking commands and watches whose keys have the same place in next go on. next may be nil.
func (s *Set) prepare(c *Change, next *router.Snapshot, ready func()) {
	for _, server := range c.Held {
		s.servers[server].Pause()
	}
	pending := len(c.Drained) + 1 // one more for the call at the end, in case the list is empty
	done := func() {
		if pending--; pending == 0 {
			ready()
		}
	}
	for _, l := range c.Lists {
		for _, m := range l.Moved {
			pending++
			s.servers[m.Number].Leave(l.Left, done)
		}
	}
	for _, server := range c.Drained {
		s.servers[server].DrainUnless(s.staying(server, next), backend.AllDatabases, done)
	}
	done()
}

// Commit uses the new places, and lets the waiting commands continue.
func (s *Set) Commit(loop ioloop.Loop, c *Change) {
	for _, server := range c.Held {
		defer s.servers[server].Resume() // by then, the number can have another Server
	}
	moved := c.Reroutes
	for _, a := range c.Added {
		s.add(loop, a)
	}
	s.await(c.Awaited)
	before := s.snapshot
	for _, l := range c.Lists {
		s.relist(l)
		moved = moved || l.Listing != nil
	}
	if c.Reroutes {
		s.reroute(c)
	}
	for _, a := range c.Added {
		s.retire(a.Former, "is no longer in use: the settings of its pool have changed")
		moved = moved || a.Former != nil
	}
	for _, r := range c.Removed {
		s.snapshot = s.snapshot.WithoutPool(r.Pool)
		s.retire(r.Numbers, "is no longer in the configuration")
	}
	if moved {
		s.interruptMoved()
		s.observer.Moved()
	}
	for _, l := range c.Lists {
		if first := s.snapshot.AllPlaces(l.Pool).First; s.snapshot.IsCluster(first) && !s.snapshot.SameOwners(before, l.Pool) {
			s.observer.HashSlotMoved(first, AllHashSlots)
		}
	}
}

// reroute uses the new routes. It closes the dedicated connections to the pools concerned, because their sessions can, for example,
// be watching keys that have moved.
func (s *Set) reroute(c *Change) {
	next, err := s.snapshot.WithRoutes(c.Routes)
	if err != nil {
		panic("the routes of a change were not checked: " + err.Error())
	}
	s.snapshot = next
	for _, server := range c.Rerouted {
		s.drainDedicated(server)
	}
}
