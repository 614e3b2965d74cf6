// Package channels executes the commands that subscribe, publish and count subscriptions, and has a loop's connections for
// subscriptions. Package pubsub keeps the books, without I/O.
//
// Everything in this package belongs to the event loop of its session.
package channels

import (
	"log/slog"
	"slices"

	"ringmain/internal/ioloop"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// Owner has the settings of a Loop, which a reload can change.
type Owner interface {
	Logger() *slog.Logger
	// Counts returns the numbers of subscriptions of all loops.
	Counts() *pubsub.Counts
	// RequestLimit returns limits.request, and MemoryLimit limits.memory, in bytes.
	RequestLimit() int
	MemoryLimit() int
}

// Loop has the subscriptions of a loop's clients, and the connections on which the loop subscribes on the
// servers.
type Loop struct {
	owner   Owner
	loop    ioloop.Loop
	servers *servers.Set

	groups      map[int32]*pubsub.Group       // for each pool; the key is the index of the pool's first server
	relays      map[*pubsub.Group]*subscriber // in a Redis Cluster: the only node whose messages are passed on, see subscriber.repeats
	subscribers []*subscriber
}

// NewLoop returns the state of an event loop without subscriptions.
func NewLoop(owner Owner, loop ioloop.Loop, set *servers.Set) Loop {
	return Loop{owner: owner, loop: loop, servers: set}
}

// minMessageLimit is the lowest limit for the size of messages to subscribers, in bytes. If limits.request is smaller,
// minMessageLimit applies instead. Programs that use the servers directly can publish messages that are larger than
// limits.request.
const minMessageLimit = 1 << 20

// group returns the group that has the subscriptions in a pool. If there is no such group yet,
// group creates the group, and opens its connections.
func (l *Loop) group(places router.PoolPlaces) *pubsub.Group {
	if g := l.groups[places.First]; g != nil {
		return g
	}
	g := pubsub.NewGroup(l.owner.Counts(), places.First)
	if l.servers.Snapshot().IsCluster(places.First) {
		g.InCluster(shards{l, places.First})
	}
	if l.groups == nil {
		l.groups = map[int32]*pubsub.Group{}
	}
	l.groups[places.First] = g
	l.addSubscribers(g, places)
	return g
}

// addSubscribers adds a subscriber to the group for each server that has none yet, and opens its connection. Unused
// server slots get a subscriber, too. So the index of a server in the group is always its index in the snapshot minus
// places.First.
func (l *Loop) addSubscribers(g *pubsub.Group, places router.PoolPlaces) {
	last := places.Place(places.Count - 1).Server
	first := len(l.subscribers)
	for server := places.First + int32(g.Servers()); server <= last; server++ {
		s := &subscriber{l: l, index: server, group: g}
		s.server = g.AddServer(s, l.servers.Snapshot().Servers[server].Name)
		l.subscribers = append(l.subscribers, s)
	}
	for _, s := range l.subscribers[first:] {
		s.conn = l.servers.Server(s.index).PubSub(s, max(minMessageLimit, l.owner.RequestLimit()))
	}
}

// Leave ends the loop's subscriptions on servers that are removed. numbers are the indexes of the servers. No client needs these
// subscriptions any more. The servers will not confirm anything, so Leave treats their connections as lost. Commands that wait
// for a confirmation then get their reply at once.
func (l *Loop) Leave(numbers []int32) {
	gone := func(number int32) bool { return slices.Contains(numbers, number) }
	var left []*subscriber
	l.subscribers = slices.DeleteFunc(l.subscribers, func(s *subscriber) bool {
		if gone(s.index) {
			left = append(left, s)
		}
		return gone(s.index)
	})
	for first, g := range l.groups {
		if gone(first) {
			delete(l.groups, first)
			delete(l.relays, g)
		}
	}
	for _, s := range left { // only now, because Down can finish a client's command
		if s.retry != nil {
			s.retry.Stop()
		}
		s.Down(true)
	}
}

// Bytes returns roughly how much memory the loop's subscriptions take.
func (l *Loop) Bytes() (n int) {
	for _, g := range l.groups {
		n += g.Bytes()
	}
	for _, s := range l.subscribers {
		n += s.conn.Buffered()
	}
	return n
}

// shards implements pubsub.Shards for a pool that is a Redis Cluster. first is the index of the pool's first server.
type shards struct {
	l     *Loop
	first int32
}

// HashSlot implements pubsub.Shards.
func (s shards) HashSlot(channel []byte) int {
	return int(s.l.servers.Snapshot().ChannelPlace(s.first, channel).HashSlot) - 1 // Place.HashSlot is the hash slot plus one
}

// Owner implements pubsub.Shards.
func (s shards) Owner(hashSlot int) int {
	return int(s.l.servers.Snapshot().HashSlotOwner(s.first, hashSlot) - s.first)
}

// Rename is called when another server has got a server's number.
func (l *Loop) Rename(server int32, name string) {
	for _, sub := range l.subscribers {
		if sub.index == server {
			sub.server.Rename(name)
		}
	}
}

// Listed is called when the list of a pool's servers has changed.
func (l *Loop) Listed(pool router.PoolPlaces) {
	if g := l.groups[pool.First]; g != nil {
		l.addSubscribers(g, pool)
	}
}

// HashSlotMoved is called when a hash slot has a new owner. first is the index of the pool's first server.
func (l *Loop) HashSlotMoved(first int32, hashSlot int) {
	if g := l.groups[first]; g != nil {
		g.Moved(hashSlot)
	}
}
