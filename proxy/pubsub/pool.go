package pubsub

import (
	"slices"
	"strings"

	"ringmain/proxy/servers"
	"ringmain/router"
)

// pool has a loop's subscriptions in one pool, and its connections for them.
type pool struct {
	l     *Loop
	name  string
	scope router.Scope
	first int32 // the number of the first server
	group *group
	// subscribers has an element for each server of the group, also for empty server slots.
	subscribers []*subscriber
	relay       *subscriber // in a Redis Cluster: the only node whose messages are passed on, see subscriber.repeats

	// snapshot and keeping are those of the latest call of update.
	snapshot *router.Snapshot
	keeping  servers.Keeping
	// seal keeps the loop subscribed to servers.SealChannel while a fleet completes its copies. Otherwise, it is nil.
	seal      *groupChange
	hearsSeal bool // the servers have confirmed it
	expiries  expiries
	notified  bool // a notification has arrived

	// parked is set while the connections of an earlier version of the pool wait for the next one, see Loop.Replace. awaitsPlan
	// is set if that version is managed. ended is set if no version takes them over.
	parked, awaitsPlan, ended bool
}

// minMessageLimit is the lowest limit for the size of messages to subscribers, in bytes. If limits.request is smaller,
// minMessageLimit applies instead. Programs that use the servers directly can publish messages that are larger than
// limits.request.
const minMessageLimit = 1 << 20

// newPool returns a pool without servers.
func (l *Loop) newPool(places router.PoolPlaces) *pool {
	p := &pool{l: l, name: places.Pool, first: places.First, group: newGroup(l.counts, places.First)}
	p.snapshot = l.core.Servers.Snapshot()
	p.scope, _ = p.snapshot.ScopeOf(places.Pool)
	p.expiries.pool = p
	if p.snapshot.IsCluster(p.first) {
		p.group.inCluster(shards{p})
	}
	return p
}

// span returns how many server slots of the pool need a subscriber: all up to the last one with a server, even one without keys.
func (p *pool) span() int {
	snapshot := p.l.core.Servers.Snapshot()
	n := snapshot.AllPlaces(p.scope).Span
	for n > 1 && !snapshot.Has(p.first+int32(n)-1) {
		n--
	}
	return n
}

// addSubscribers adds a subscriber for each server that has none yet, and opens its connection. So the index of a server in the
// group is always its number minus p.first.
func (p *pool) addSubscribers() {
	had := len(p.subscribers)
	for slot := had; slot < p.span(); slot++ {
		p.subscribers = append(p.subscribers, p.newSubscriber(p.first+int32(slot)))
	}
	for _, s := range p.subscribers[had:] {
		s.open()
	}
}

// update follows a change of the pool's servers, or of the places of its keys.
func (p *pool) update() {
	keeping := p.l.core.Servers.Keeping(p.first)
	if p.ended || p.parked && p.awaitsPlan && !keeping.Managed {
		return
	}
	before, was := p.snapshot, p.keeping
	p.snapshot = p.l.core.Servers.Snapshot()
	p.keeping = keeping
	if p.parked {
		p.adopt(was)
	} else if was.Managed && was.Layout != keeping.Layout && !keeping.FailedOver {
		p.followSwitch(before, was)
	}
	p.followAnnouncement()
	homes := p.snapshot.AllPlaces(p.scope)
	inUse := make([]bool, len(p.subscribers))
	for i := range homes.Count {
		if slot := int(homes.Place(i).Server - p.first); slot < len(inUse) {
			inUse[slot] = true
		}
	}
	for slot, s := range p.subscribers {
		s.followUse(inUse[slot], slices.Contains(was.Resting, s.index))
	}
	p.expiries.review()
}

// The reasons for pool.disconnect.
const (
	lostConnection = "the connection for subscriptions to a server was lost"
	subscribedLate = "a server was in use before the proxy had subscribed there"
	missedSwitch   = "this proxy has learnt too late that keys change servers"
	unclearSwitch  = "it is not known on which side of a switch a notification belongs: permit PUBLISH and SUBSCRIBE on " +
		servers.SealChannel
	cancelledSwitch   = "a switch was cancelled after its seal"
	otherKind         = "keys have moved to a Redis Cluster"
	refusedRenewal    = "a server has refused to renew their subscription"
	refusedConnection = "a server in use refuses the connection for subscriptions"
	tooManyExpiries   = "more keys expire during a move than the proxy can keep track of (limits.memory)"
)

// missed is called when messages of a server may have passed the loop by. All clients of a managed pool must know. In other pools,
// subscriptions outlive the servers unless a message is overdue, or the server itself is the publisher.
func (p *pool) missed(reason string) {
	p.disconnect(reason, func(t *topic) bool { return p.keeping.Managed || t.awaitsMessages() || p.notifies(t) })
}

// notifies reports whether the servers are likely to send notifications on a topic. A pattern such as * could get them, but most
// servers send none.
func (p *pool) notifies(t *topic) bool {
	return getsNotifications(t) && (p.notified || strings.Contains(t.name, "__"))
}

// disconnect ends the connections of the clients that are subscribed to any of the chosen topics, as Redis does with a client that
// cannot get its messages.
func (p *pool) disconnect(reason string, chosen func(*topic) bool) {
	p.cut(reason, p.group.giveUp(chosen))
}

// cut is disconnect for the result of giveUp.
func (p *pool) cut(reason string, receivers []receiver) {
	clients := 0
	for _, receiver := range receivers {
		if s, ok := receiver.(Caller); ok && s.MissMessages() {
			clients++
		}
	}
	if clients > 0 {
		p.l.core.Log.Warn("subscribers disconnected: they may have missed messages", "pool", p.name, "clients", clients,
			"cause", reason)
	}
}

func anyTopic(*topic) bool { return true }

// shards implements shardMap for a pool that is a Redis Cluster.
type shards struct{ p *pool }

// HashSlot implements shardMap.
func (s shards) HashSlot(channel []byte) int {
	return int(s.p.l.core.Servers.Snapshot().ChannelPlace(s.p.first, channel).HashSlot) - 1 // Place.HashSlot is the hash slot plus one
}

// Owner implements shardMap.
func (s shards) Owner(hashSlot int) int {
	return int(s.p.l.core.Servers.Snapshot().HashSlotOwner(s.p.first, hashSlot) - s.p.first)
}
