package pubsub

import (
	"slices"

	"ringmain/internal/backend"
	"ringmain/proxy/servers"
)

// A new version of a pool takes over the connections for subscriptions, because a second connection to the same server would
// either miss messages or repeat some.

// Replace is called right before a new version takes the place of a pool. If the two can have servers in common, the connections
// go on listening until Moved finds the new version in use. Otherwise, the clients must move, see MustMove.
func (l *Loop) Replace(a *servers.Addition, toCluster bool) {
	i := slices.IndexFunc(l.pools, func(p *pool) bool { return slices.Contains(a.Former, p.first) })
	if i < 0 {
		return
	}
	p := l.pools[i]
	sharesServer := slices.ContainsFunc(a.Backends[:a.Primaries], func(opt *backend.Options) bool {
		return slices.ContainsFunc(p.subscribers, func(s *subscriber) bool { return s.address != "" && s.address == opt.Address })
	})
	if toCluster != p.snapshot.IsCluster(p.snapshot.AllPlaces(p.scope).First) || !sharesServer && !a.Unserved {
		p.end(toCluster)
		return
	}
	for _, s := range p.subscribers {
		if s.parking == nil {
			s.parking = s.conn.Detach()
		}
	}
	p.first = int32(a.First)
	p.parked = true
	p.awaitsPlan = a.Unserved
}

// end gives up the connections of a pool whose next version has other servers.
func (p *pool) end(toCluster bool) {
	p.ended = true
	if slices.ContainsFunc(p.subscribers, func(s *subscriber) bool { return s.carries && s.up && !s.flushed }) {
		p.missed(lostConnection)
	}
	if toCluster && p.keeping.Managed { // the copies have expired where nobody listened
		p.disconnect(otherKind, getsNotifications)
	}
}

// adopt gives the parked connections to the servers with their addresses, and closes the rest. was is the state of the earlier
// version.
func (p *pool) adopt(was servers.Keeping) {
	rest := slices.Clone(p.subscribers)
	var next []*subscriber
	var order []*groupServer
	for slot := range p.span() {
		number := p.first + int32(slot)
		server := p.l.core.Servers.Server(number)
		i := parkedAt(rest, server.Address())
		if i < 0 {
			next = append(next, p.newSubscriber(number))
		} else {
			rest[i].moveTo(number)
			next = append(next, rest[i])
			rest = slices.Delete(rest, i, i+1)
		}
		order = append(order, next[slot].server)
	}
	for _, s := range rest {
		if s.carries && s.up && (!s.flushed || was.Shared) {
			p.missed(lostConnection)
		}
		s.close()
	}
	p.parked = false
	p.subscribers = next
	p.group.renumber(p.first, order)
	for _, s := range next {
		if s.conn == nil {
			s.open()
		}
	}
	p.group.moved(allHashSlots)
}

// parkedAt returns the index of the parked subscriber whose connection leads to an address, or -1. After a server was renamed, the
// subscriber of its former slot can still have the address, but no connection any more.
func parkedAt(parked []*subscriber, address string) int {
	leadsThere := func(s *subscriber) bool { return address != "" && s.parking.Address() == address }
	if i := slices.IndexFunc(parked, func(s *subscriber) bool { return s.inUse && leadsThere(s) }); i >= 0 {
		return i
	}
	return slices.IndexFunc(parked, leadsThere)
}

// moveTo gives a parked connection to the server with this number.
func (s *subscriber) moveTo(number int32) {
	server := s.pool.l.core.Servers.Server(number)
	s.conn.HandTo(server)
	s.parking.Close()
	s.parking = nil
	s.index = number
	s.passage = passage{}
	s.server.rename(server.Name())
}
