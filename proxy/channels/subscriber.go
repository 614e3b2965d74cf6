package channels

import (
	"bytes"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/proxy/locate"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/redirect"
	"ringmain/resp"
)

// subscriber is a loop's connection for subscriptions to one server.
type subscriber struct {
	l      *Loop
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
	if !concernsReserved(p) && !s.repeats(p) && !s.concernsCopy(p) {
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
	l := s.l
	switch snapshot := l.servers.Snapshot(); {
	case !snapshot.IsCluster(s.index):
		return !snapshot.Has(s.index)
	case p.Shard || bytes.HasPrefix(p.Channel, []byte("__key")):
		return false
	}
	if relay := l.relays[s.group]; relay == nil || !relay.up {
		if l.relays == nil {
			l.relays = map[*pubsub.Group]*subscriber{}
		}
		l.relays[s.group] = s
	}
	return l.relays[s.group] != s
}

// concernsCopy reports whether a message is a keyspace notification about a copy or a leftover of a key that moves.
func (s *subscriber) concernsCopy(p *resp.Published) bool {
	if !bytes.HasPrefix(p.Channel, []byte("__key")) {
		return false
	}
	snapshot := s.l.servers.Snapshot()
	pool, _ := snapshot.ScopeOf(snapshot.Servers[s.index].Pool)
	kind, key, ok := bytes.Cut(p.Channel, []byte("__:"))
	if !ok || p.Shard || pool < 0 || !s.l.servers.Keeping(snapshot.AllPlaces(pool).First).Managed {
		return false
	}
	event := p.Payload
	if bytes.HasPrefix(kind, []byte("__keyevent@")) {
		key, event = event, key
	} else if !bytes.HasPrefix(kind, []byte("__keyspace@")) {
		return false
	}
	at := snapshot.Pick(pool, key).Server
	if !snapshot.Has(at) { // a fleet is switching, and other proxies may already use either server
		return string(event) == "del" || string(event) == "restore"
	}
	return at != s.index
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
	switch server := s.l.servers.Snapshot().Servers[s.index]; {
	case !untallied && s.server.Untallied():
		s.l.owner.Logger().Warn("server refuses the proxy's own channels, so PUBSUB NUMSUB misses clients of other proxies: "+
			"permit &"+locate.Reserved+"* in its ACL", "pool", server.Pool, "node", server.Name, "reply", string(text))
	case !s.refused:
		s.l.owner.Logger().Warn("server refuses a subscription", "pool", server.Pool, "node", server.Name, "reply", string(text))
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
	redirect.Learn(s.l.servers, s.index, f.Redirect)
	s.retryLater()
}

func (s *subscriber) retryLater() {
	if s.retry == nil {
		s.retry = s.l.loop.After(subscriptionRetry, func() {
			s.retry = nil
			s.server.Retry()
			s.group.Moved(pubsub.AllHashSlots)
		})
	}
}

// concernsReserved reports whether a message is on one of Ringmain's own channels, or is a keyspace notification about
// one of Ringmain's own keys.
func concernsReserved(p *resp.Published) bool {
	if locate.IsReserved(p.Channel) {
		return true
	}
	kind, name, ok := bytes.Cut(p.Channel, []byte("__:"))
	if !ok || !bytes.HasPrefix(kind, []byte("__key")) {
		return false
	}
	return locate.IsReserved(name) || locate.IsReserved(p.Payload)
}
