package servers

import (
	"slices"

	"ringmain/internal/backend"
	"ringmain/router"
)

// Some pools have server slots (see router.Listing). Their list of servers changes in two steps. So no loop uses the new
// list while another loop still sends commands to the places of the old list.

// HoldPool is the first step: commands for the pool wait until Relist is called.
func (s *Set) HoldPool(pool router.Scope) {
	for _, server := range s.listed(pool) {
		s.servers[server].Hold()
	}
}

// DrainPool waits for the pending commands of the pool's servers, and then calls drained (see backend.Server.Drain).
// Only then may the list change: if a Redis server has another name in the new list, later commands use another
// connection to it, and must not overtake the pending ones.
func (s *Set) DrainPool(pool router.Scope, drained func()) { s.drain(s.listed(pool), drained) }

// drain waits for the pending commands of the servers with the numbers in list, and then calls drained.
func (s *Set) drain(list []int32, drained func()) {
	pending := len(list) + 1 // one more for the call at the end, in case the list is empty
	done := func() {
		if pending--; pending == 0 {
			drained()
		}
	}
	for _, server := range list {
		s.servers[server].Drain(backend.AllDatabases, done)
	}
	done()
}

// PendingKills returns the pending kills for present and former servers. A pending kill is a connection that Ringmain
// has closed, although the server may still execute commands from this connection.
func (s *Set) PendingKills() (list []backend.PendingKill) {
	for _, server := range s.neighbours {
		list = append(list, server.PendingKills()...)
	}
	return list
}

// Relist is the second step: the new list determines the places of the pool's keys, and waiting commands continue.
// joined has the numbers of the servers that are new in the list. If a server is no longer listed, its connections
// are closed once nothing is pending on them. Later commands for this server fail with the given reason, such as
// "has left".
func (s *Set) Relist(pool router.Scope, list *router.Listing, joined []int, reason string) {
	before := s.snapshot
	s.snapshot = before.WithListing(pool, list)
	s.replace(pool, before, joined, reason)
	for _, server := range numbersOf(before, pool) {
		s.servers[server].Release()
	}
	s.observer.Moved()
}

// The routes, which select the pool of each key, change in three steps: HoldPools, Reroute and ReleaseAll. These steps only
// concern the pools that lose or gain keys, see router.Snapshot.ChangedPools. All other pools continue to work.

// HoldPools is the first step of a change of the routes: commands for these pools wait until ReleaseAll. This includes reads on
// replicas.
func (s *Set) HoldPools(changed []router.Scope) {
	for _, server := range s.slotsOf(changed) {
		s.servers[server].Pause()
	}
}

// DrainPools is DrainPool for several pools.
func (s *Set) DrainPools(changed []router.Scope, drained func()) {
	s.drain(s.slotsOf(changed), drained)
}

// Reroute is the second step: from now on, the new routes select the pool of each key. Commands for the changed pools still
// wait. Reroute also closes all dedicated connections to these pools, because their sessions can, for example, be watching keys
// that have moved. If the new routes are invalid, Reroute returns an error, and the old routes stay in use.
func (s *Set) Reroute(routes []router.Route, changed []router.Scope) error {
	next, err := s.snapshot.WithRoutes(routes)
	if err == nil {
		s.snapshot = next
	}
	for _, server := range s.slotsOf(changed) {
		s.servers[server].DrainDedicated()
	}
	s.observer.Moved()
	return err
}

// slotsOf returns the numbers of all servers, empty server slots and replicas of these pools. A server can get an empty server
// slot at any time.
func (s *Set) slotsOf(pools []router.Scope) (numbers []int32) {
	for _, pool := range pools {
		places := s.snapshot.AllPlaces(pool)
		for i := range places.Span {
			server := places.First + int32(i)
			numbers = append(numbers, server)
			if s.readers == nil {
				continue
			}
			for _, reader := range s.readers[server] {
				if s.IsReplica(reader) { // the list can also have the server itself
					numbers = append(numbers, reader)
				}
			}
		}
	}
	return numbers
}

// ReleaseAll is the last step of a change of the routes: all waiting commands continue.
func (s *Set) ReleaseAll() {
	for _, server := range s.servers {
		server.Resume()
	}
}

// replace connects to the servers that have joined a pool. before is the previous snapshot. If a server of this snapshot is
// no longer in the pool, replace closes its connections once nothing is pending on them. If it is still in the pool, only
// its dedicated connections are closed, because their sessions can rely on keys that have moved.
func (s *Set) replace(pool router.Scope, before *router.Snapshot, joined []int, reason string) {
	for _, server := range joined {
		s.join(pool, server)
	}
	for _, server := range numbersOf(before, pool) {
		n := s.servers[server]
		switch {
		case !s.snapshot.Has(server):
			n.Drain(backend.AllDatabases, func() { s.drop(server, reason) })
		case !slices.Contains(joined, int(server)):
			n.DrainDedicated()
		}
	}
	s.observer.Listed(s.snapshot.AllPlaces(pool))
}

// holdMoving makes commands wait if their keys are about to move. In the snapshot, the place of all these keys is an
// empty server slot (router.Snapshot.Moving), so holdMoving only has to hold the commands for this slot. It also closes
// the dedicated connections, because their sessions can rely on keys that are about to move.
func (s *Set) holdMoving(pool router.Scope) {
	n := s.servers[s.snapshot.Moving(pool).Server]
	n.SetDown("")
	n.Hold()
	s.moving[pool] = n
	for _, server := range s.listed(pool) {
		s.servers[server].DrainDedicated()
	}
}

// releaseMoving ends the effect of holdMoving: the commands that have waited continue.
func (s *Set) releaseMoving(pool router.Scope) {
	if n := s.moving[pool]; n != nil {
		delete(s.moving, pool)
		n.Release()
	}
}

// UseNodes replaces the list of the primaries of a Redis Cluster. It has the same parameters as Relist.
func (s *Set) UseNodes(pool router.Scope, list *router.Listing, joined []int, reason string) {
	oldServers, oldSnapshot := s.listed(pool), s.snapshot
	s.snapshot = s.snapshot.WithListing(pool, list)
	for _, server := range joined {
		s.join(pool, server)
	}
	for _, server := range oldServers {
		if !s.snapshot.Has(server) {
			s.servers[server].Drain(backend.AllDatabases, func() { s.drop(server, reason) })
		}
	}
	places := s.snapshot.AllPlaces(pool)
	s.observer.Listed(places)
	s.observer.Moved()
	if !s.snapshot.SameOwners(oldSnapshot, pool) {
		s.observer.HashSlotMoved(places.First, AllHashSlots)
	}
}

// SetHashSlot records that a node of a Redis Cluster owns a hash slot. The loops need not agree on this, because a node
// refuses commands on hash slots that it does not own.
func (s *Set) SetHashSlot(server int32, hashSlot int) {
	before := s.snapshot
	if s.snapshot = before.WithHashSlot(server, hashSlot); s.snapshot != before {
		s.observer.HashSlotMoved(s.snapshot.FirstOf(server), hashSlot)
	}
}

// listed returns the numbers of the pool's servers.
func (s *Set) listed(pool router.Scope) []int32 { return numbersOf(s.snapshot, pool) }

// numbersOf returns the numbers of the servers that a pool has in a snapshot.
func numbersOf(snapshot *router.Snapshot, pool router.Scope) (numbers []int32) {
	places := snapshot.AllPlaces(pool)
	for i := range places.Span {
		if server := places.First + int32(i); snapshot.Has(server) {
			numbers = append(numbers, server)
		}
	}
	return numbers
}

// join connects to a server that is new in the list.
func (s *Set) join(pool router.Scope, server int) {
	n, listed := s.servers[server], s.snapshot.Servers[server]
	if n.Name() == listed.Name && n.Address() == listed.Address { // the server left the list, but was listed again before drop was called
		n.SetDown("")
		return
	}
	n.ReplaceWith(listed.Name, listed.Address)
	s.observer.Replaced(int32(server), listed.Name)
}

// drop closes the connections to a server that has left the list, unless it is listed again.
func (s *Set) drop(server int32, reason string) {
	if !s.snapshot.Has(server) {
		s.servers[server].Disconnect(reason)
		s.servers[server].SetDown(reason)
	}
}
