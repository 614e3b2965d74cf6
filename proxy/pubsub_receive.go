package proxy

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/redirect"
	"ringmain/resp"
	"ringmain/router"
)

// subscriptions has the subscriptions of a loop's clients, and the connections on which the loop subscribes on the
// servers.
type subscriptions struct {
	groups      map[int32]*pubsub.Group       // for each pool; the key is the index of the pool's first server
	relays      map[*pubsub.Group]*subscriber // in a Redis Cluster: the only node whose messages are passed on, see subscriber.repeats
	subscribers []*subscriber
}

// subscriber is a loop's connection for subscriptions to one server.
type subscriber struct {
	core   *Core
	index  int32 // of the server in Snapshot.Servers
	group  *pubsub.Group
	server *pubsub.Server
	conn   *backend.PubSubConn
	// refused is set when the server has refused a subscription on this connection. Further refusals on this connection
	// are not logged.
	refused bool
	up      bool         // the connection is up
	retry   ioloop.Timer // see retryLater
}

// minMessageLimit is the lowest limit for the size of messages to subscribers, in bytes. If limits.request is smaller,
// minMessageLimit applies instead. Programs that use the servers directly can publish messages that are larger than
// limits.request.
const minMessageLimit = 1 << 20

// subscriptionGroup returns the group that has the subscriptions in a pool. If there is no such group yet,
// subscriptionGroup creates the group, and opens its connections.
func (c *Core) subscriptionGroup(places router.PoolPlaces) *pubsub.Group {
	if g := c.groups[places.First]; g != nil {
		return g
	}
	g := pubsub.NewGroup(&c.Peers.subscriptionCounts, places.First)
	if c.Servers.Snapshot().IsCluster(places.First) {
		g.InCluster(shards{c, places.First})
	}
	if c.groups == nil {
		c.groups = map[int32]*pubsub.Group{}
	}
	c.groups[places.First] = g
	c.addSubscribers(g, places)
	return g
}

// addSubscribers adds a subscriber to the group for each server that has none yet, and opens its connection. Unused
// server slots get a subscriber, too. So the index of a server in the group is always its index in the snapshot minus
// places.First.
func (c *Core) addSubscribers(g *pubsub.Group, places router.PoolPlaces) {
	last := places.Place(places.Count - 1).Server
	first := len(c.subscribers)
	for server := places.First + int32(g.Servers()); server <= last; server++ {
		s := &subscriber{core: c, index: server, group: g}
		s.server = g.AddServer(s, c.Servers.Snapshot().Servers[server].Name)
		c.subscribers = append(c.subscribers, s)
	}
	for _, s := range c.subscribers[first:] {
		s.conn = c.Servers.Server(s.index).PubSub(s, max(minMessageLimit, c.Limits.Request.Request))
	}
}

// leave ends the loop's subscriptions on servers that are removed. numbers are the indexes of the servers. No client needs these
// subscriptions any more. The servers will not confirm anything, so leave treats their connections as lost. Commands that wait
// for a confirmation then get their reply at once.
func (l *subscriptions) leave(numbers []int32) {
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

// subscriptionBytes returns roughly how much memory the loop's subscriptions take.
func (c *Core) subscriptionBytes() (n int) {
	for _, g := range c.groups {
		n += g.Bytes()
	}
	for _, s := range c.subscribers {
		n += s.conn.Buffered()
	}
	return n
}

// Up implements backend.PubSubHandler.
func (s *subscriber) Up() {
	s.refused, s.up = false, true
	s.server.Up()
}

// Down implements backend.PubSubHandler.
func (s *subscriber) Down(unreachable bool) {
	s.up = false
	s.server.Down(unreachable)
}

// Published implements backend.PubSubHandler.
func (s *subscriber) Published(raw []byte, p *resp.Published) {
	if !concernsReserved(p) && !s.repeats(p) {
		s.group.Deliver(raw, p)
	}
}

// repeats reports whether the loop must ignore a message because it gets the same message from another node. The nodes
// of a Redis Cluster pass messages on to each other, so each message arrives from every node. The loop chooses one of
// the nodes, the relay, and ignores the messages from all others.
//
// Some messages arrive only once, so the loop never ignores them: keyspace notifications, which nodes do not pass on,
// and messages on shard channels. Ringmain subscribes to each shard channel on one node only.
//
// In other pools, the loop ignores messages from a server that has left the list. This server stays connected until nothing is
// pending on it. The list may already have the same server again, with another name.
func (s *subscriber) repeats(p *resp.Published) bool {
	c := s.core
	switch snapshot := c.Servers.Snapshot(); {
	case !snapshot.IsCluster(s.index):
		return !snapshot.Has(s.index)
	case p.Shard || bytes.HasPrefix(p.Channel, []byte("__key")):
		return false
	}
	if relay := c.relays[s.group]; relay == nil || !relay.up {
		if c.relays == nil {
			c.relays = map[*pubsub.Group]*subscriber{}
		}
		c.relays[s.group] = s
	}
	return c.relays[s.group] != s
}

// Send implements pubsub.Conn.
func (s *subscriber) Send(request []byte) { s.conn.Send(s, 0, request) }

// Reconnect implements pubsub.Conn.
func (s *subscriber) Reconnect(reason string) { s.conn.Reconnect(reason) }

// Reply implements backend.Receiver. Replies on this connection always come in one piece.
func (s *subscriber) Reply(_ uint64, b []byte, _ bool) {
	untallied := s.server.Untallied()
	s.server.Answered(b)
	text, isError := resp.ErrorText(b)
	if !isError {
		return
	}
	s.retryLater()
	switch server := s.core.Servers.Snapshot().Servers[s.index]; {
	case !untallied && s.server.Untallied():
		s.core.Log.Warn("server refuses the proxy's own channels, so PUBSUB NUMSUB misses clients of other proxies: "+
			"permit &"+reserved+"* in its ACL", "pool", server.Pool, "node", server.Name, "reply", string(text))
	case !s.refused:
		s.core.Log.Warn("server refuses a subscription", "pool", server.Pool, "node", server.Name, "reply", string(text))
	}
	s.refused = true
}

// Unrequested implements backend.PubSubHandler.
func (s *subscriber) Unrequested(reply []byte) bool { return s.server.Unrequested(reply) }

// subscriptionRetry is how long the loop waits after an error or a redirect before it repeats a request. After a redirect,
// it then usually knows the new owner of the channel's hash slot.
const subscriptionRetry = 100 * time.Millisecond

// Failed implements backend.Receiver. After a redirect, it subscribes again on the node that now owns the hash slot of
// the channel. After other failures, it replaces the connection, because it does not know whether the request was
// executed.
func (s *subscriber) Failed(_ uint64, f *backend.Failure) {
	if f.Redirect == nil {
		s.conn.Reconnect("did not confirm a subscription")
		return
	}
	s.server.Redirected()
	redirect.Learn(&s.core.Servers, s.index, f.Redirect)
	s.retryLater()
}

func (s *subscriber) retryLater() {
	if s.retry == nil {
		s.retry = s.core.loop.After(subscriptionRetry, func() {
			s.retry = nil
			s.server.Retry()
			s.group.Moved(pubsub.AllHashSlots)
		})
	}
}

// shards implements pubsub.Shards for a pool that is a Redis Cluster. first is the index of the pool's first server.
type shards struct {
	core  *Core
	first int32
}

// HashSlot implements pubsub.Shards.
func (s shards) HashSlot(channel []byte) int {
	return int(s.core.Servers.Snapshot().ChannelPlace(s.first, channel).HashSlot) - 1 // Place.HashSlot is the hash slot plus one
}

// Owner implements pubsub.Shards.
func (s shards) Owner(hashSlot int) int {
	return int(s.core.Servers.Snapshot().HashSlotOwner(s.first, hashSlot) - s.first)
}

// concernsReserved reports whether a message is on one of Ringmain's own channels, or is a keyspace notification about
// one of Ringmain's own keys.
func concernsReserved(p *resp.Published) bool {
	if isReserved(p.Channel) {
		return true
	}
	kind, name, ok := bytes.Cut(p.Channel, []byte("__:"))
	if !ok || !bytes.HasPrefix(kind, []byte("__key")) {
		return false
	}
	return isReserved(name) || isReserved(p.Payload)
}

// Limits for the pushes that a client has not read, in bytes, as in Redis (client-output-buffer-limit pubsub). Ringmain
// disconnects a client that exceeds maxPushed, or that exceeds softPushed for longer than softPushedFor. Ringmain
// limits unread replies by executing fewer commands of the client. This does not work for pushes, because they also
// arrive if the client sends nothing.
const (
	maxPushed     = 32 << 20
	softPushed    = 8 << 20
	softPushedFor = 60 * time.Second
)

// push sends a message or an invalidation to the client. Usually, it sends the push at once. But if a reply has only
// been sent in part, if replies are waiting in their slots, or if a new subscription is not confirmed yet, the push gets
// a slot of its own, after all pending replies.
func (s *Session) push(b []byte) {
	switch {
	case s.gone || s.closing:
		return
	case s.heldReplies == 0 && !s.announcing && !s.partlySent(s.replies.head):
		s.write(b)
	default:
		muted := s.noReply
		s.noReply = false // CLIENT REPLY concerns replies, but not pushes
		s.replyInOrder(b)
		s.noReply = muted
	}
	s.limitPushes(len(b))
}

// limitPushes is called after a push of n bytes. It disconnects the client if too many bytes of pushes are unread.
// Unread replies do not count.
func (s *Session) limitPushes(n int) {
	now := s.core.loop.Elapsed()
	s.pushed = min(s.pushed+n, s.pendingOutput())
	switch {
	case s.pushed <= softPushed:
		s.pushedOverSince = 0
	case s.pushed > min(maxPushed, s.core.Limits.ClientOutput):
		s.cut(metric.CutOutput, fmt.Sprintf("more than %d bytes of messages for it are unread",
			min(maxPushed, s.core.Limits.ClientOutput)))
	case s.pushedOverSince == 0:
		s.pushedOverSince = now
	case now-s.pushedOverSince >= softPushedFor:
		s.cut(metric.CutOutput, fmt.Sprintf("more than %d bytes of messages for it have been unread for %v", softPushed, softPushedFor))
	}
}

// withoutReserved removes Ringmain's own keys from an invalidation. If the invalidation has no other keys, the result
// is empty.
func withoutReserved(push []byte) []byte {
	if !bytes.Contains(push, []byte(reserved)) {
		return push
	}
	_, rest, _ := resp.Array(push)
	_, list, err := resp.Element(rest)
	n, keys, ok := resp.Array(list)
	if err != nil || !ok {
		return push
	}
	var kept []byte
	count := 0
	for range n {
		element, after, _ := resp.Element(keys)
		if key, _ := resp.Bulk(element); !isReserved(key) {
			kept = append(kept, element...)
			count++
		}
		keys = after
	}
	if count == 0 {
		return nil
	}
	head := push[:len(push)-len(list)]
	return append(redcon.AppendArray(bytes.Clone(head), count), kept...)
}
