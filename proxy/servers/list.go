package servers

import (
	"slices"

	"ringmain/internal/backend"
	"ringmain/router"
)

// List has the new servers of a pool that stays.
type List struct {
	Pool router.Scope
	// Listing says which server slots have a server (see router.Listing), or is nil if this does not change. Joined has the numbers
	// of the servers that are new in it. If a server is no longer listed, its connections are closed once nothing is pending on
	// them. Later commands for this server fail with the reason Left, such as "has left".
	Listing *router.Listing
	Joined  []int
	Left    string
	// Moved has the servers that keep their keys, but get another address. Their pending commands fail.
	Moved []Member
	// Readers has a list for each server slot of the pool (see Set.Readers), or is nil if no replica answers reads. NewReplicas
	// have joined the pool. FormerReplicas has the numbers of those that have left it, whose pending commands fail.
	Readers        [][]int32
	NewReplicas    []Member
	FormerReplicas []int
}

// Member is a server or a replica, with its number.
type Member struct {
	Number        int
	Name, Address string
}

// relist uses the new servers of a pool.
func (s *Set) relist(l *List) {
	before, first := s.snapshot, s.snapshot.AllPlaces(l.Pool).First
	if l.Listing != nil {
		s.snapshot = before.WithListing(l.Pool, l.Listing)
		s.replace(l.Pool, before, l.Joined, l.Left)
	}
	for _, m := range l.Moved {
		s.servers[m.Number].Move(m.Address, "")
	}
	if l.Readers != nil {
		s.useReplicas(first, l)
	}
}

// PendingKills returns the pending kills for present and former servers. A pending kill is a connection that Ringmain
// has closed, although the server may still execute commands from this connection.
func (s *Set) PendingKills() (list []backend.PendingKill) {
	for _, server := range s.neighbours {
		list = append(list, server.PendingKills()...)
	}
	return list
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
			n.Release() // the commands that have waited look for their places again
		case !slices.Contains(joined, int(server)) && !s.snapshot.IsCluster(server): // a cluster itself redirects such sessions
			s.drainDedicated(server)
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
		s.drainDedicated(server)
	}
}

// releaseMoving ends the effect of holdMoving: the commands that have waited continue.
func (s *Set) releaseMoving(pool router.Scope) {
	if n := s.moving[pool]; n != nil {
		delete(s.moving, pool)
		n.Release()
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

// inPool reports whether a number is that of one of the pool's server slots.
func (s *Set) inPool(pool router.Scope, server int32) bool {
	places := s.snapshot.AllPlaces(pool)
	return server >= places.First && server < places.First+int32(places.Span)
}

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
		s.servers[server].Replicate(nil)
	}
}
