package pubsub

import (
	"ringmain/proxy/servers"
	"ringmain/router"
)

// During a move, a key is on two servers, and both send notifications about it. Only those of its owner count. So each connection
// needs a point in its stream of messages at which the owners change: after the copier's last write, and before the first one of a
// client. A sole proxy sends a barrier while commands wait. In a fleet, the copier publishes on servers.SealChannel.

// passage is how far a connection has got through a switch. It is zero at all other times.
type passage struct {
	// view has the owners for the messages that arrive now, unless it is nil. Then the pool's snapshot has them.
	view *router.Snapshot
	// next has the owners after the switch that a fleet has announced, or is nil. copies is set if the keys move with it.
	next   *router.Snapshot
	copies bool
	// sealed is set once the copier's message has arrived. doubted is set if a notification about a moving key has arrived
	// before, and may have been misjudged if that message never comes.
	sealed, doubted bool
	// crossing is set while the loop uses the new owners, but messages from before the switch may still arrive.
	crossing bool
}

// followSwitch is called when the pool has got another layout. before and was describe the previous one.
func (p *pool) followSwitch(before *router.Snapshot, was servers.Keeping) {
	if was.Shared && was.Next == nil {
		p.disconnect(missedSwitch, anyTopic)
	}
	for _, s := range p.subscribers {
		if s.sealed {
			s.passage = passage{}
			continue
		}
		s.view = before
		s.crossing = true
		s.barrier(func(bool) { s.crossed() })
	}
}

// crossed is called when all messages from before the switch have arrived.
func (s *subscriber) crossed() {
	if s.doubted {
		s.pool.disconnect(unclearSwitch, getsNotifications)
	}
	s.passage = passage{}
	s.followAnnouncement()
	s.pool.expiries.review()
	s.progressed()
}

// followAnnouncement begins or ends the time in which a fleet prepares a switch.
func (p *pool) followAnnouncement() {
	switch seals := p.keeping.Next != nil && p.keeping.Seals; {
	case seals && p.seal == nil:
		p.hearsSeal = false
		p.seal = p.group.subscribe(Channel, [][]byte{[]byte(servers.SealChannel)}, func(c *groupChange) {
			p.hearsSeal = p.hearsSeal || p.seal == nil || p.seal == c
		})
	case !seals && p.seal != nil:
		p.seal.finish(nil, nil)
		p.seal = nil
	}
	for _, s := range p.subscribers {
		s.followAnnouncement()
	}
}

func (s *subscriber) followAnnouncement() {
	k := &s.pool.keeping
	switch {
	case s.crossing:
	case k.Next != nil:
		s.next = k.Next
		s.copies = k.Seals
	case s.sealed:
		s.pool.disconnect(cancelledSwitch, getsNotifications)
		fallthrough
	default:
		s.passage = passage{}
	}
}

// seal is called for the copier's message.
func (s *subscriber) seal() {
	if s.next != nil && s.copies {
		s.view = s.next
		s.sealed = true
		s.doubted = false
	}
}

// owners returns the snapshot by which the next message is judged.
func (s *subscriber) owners() *router.Snapshot {
	if s.view != nil {
		return s.view
	}
	return s.pool.snapshot
}

// ownerIn returns the server of a key, even if commands on it wait for a switch.
func (p *pool) ownerIn(snapshot *router.Snapshot, key []byte) router.Place {
	if at := snapshot.Pick(p.scope, key); snapshot.Has(at.Server) {
		return at
	}
	return snapshot.Home(p.scope, key)
}

// isBystander reports whether a server of a managed pool has no share of the keys, because it joins or leaves. It can be a replica
// of another server, or that server under another address, and then repeats its messages.
func (s *subscriber) isBystander() bool {
	present := s.owners()
	if s.sealed { // the switch can still be cancelled, and other proxies may learn that first
		present = s.pool.snapshot
	}
	return present.Servers[s.index].Weight == 0 && (s.next == nil || s.next.Servers[s.index].Weight == 0)
}

// counts reports whether clients get a notification of a managed pool. raw is the whole message.
func (s *subscriber) counts(n *notification, raw []byte) bool {
	p := s.pool
	owner := p.ownerIn(s.owners(), n.key)
	own := owner.Server == s.index
	if s.next != nil && !s.sealed {
		next := p.ownerIn(s.next, n.key).Server
		switch {
		case next == owner.Server:
		case s.copies:
			s.doubted = true
		default: // there are no copies, and other proxies may already use the next server, and sweep the present one
			return next == s.index || own && string(n.event) != "del"
		}
	}
	if owner.Rerouted || !n.isExpiry() {
		return own
	}
	return p.expiries.announces(s, n, raw, own)
}

// isSwitching reports whether the copier may have read a server for the last time, while not all connections are past the switch.
func (p *pool) isSwitching() bool {
	if p.parked {
		return false
	}
	for _, s := range p.subscribers {
		if s.crossing || s.next != nil || s.carries && p.l.core.Servers.Server(s.index).Held() {
			return true
		}
	}
	return false
}
