package pubsub

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/proxy/cluster"
	"ringmain/proxy/locate"
	"ringmain/proxy/servers"
	"ringmain/resp"
)

// subscriber is a loop's connection for subscriptions to one server.
type subscriber struct {
	pool   *pool
	index  int32 // of the server in the pool's snapshot
	server *groupServer
	conn   *backend.PubSubConn
	// parking owns the connection while the pool is parked. Otherwise, it is nil.
	parking *backend.Server
	address string // of the server at the latest update, or "" if it had none
	// refused is set when the server has refused a subscription on this connection. Further refusals on this connection
	// are not logged.
	refused  bool
	up       bool         // the connection is up
	retry    ioloop.Timer // see retryLater
	patience ioloop.Timer // see lost
	// refusedUntil is the Elapsed time until which the server may refuse the connection, or 0. See attemptFailed.
	refusedUntil time.Duration

	// inUse is set while clients can publish on the server. carries stays set until its last messages have arrived. flushed is
	// set if they have arrived although the server is still in use, because commands wait.
	inUse, carries, flushed bool
	// displaced is set while a flushed connection is being closed, because its server slot has got another address.
	displaced bool
	// connecting is set from a new address until the server has confirmed the subscriptions, or cannot be reached.
	connecting bool
	awaited    *wait // of Loop.Listen, or nil
	passage
}

// newSubscriber adds the server with this number to the group. The caller must call open.
func (p *pool) newSubscriber(number int32) *subscriber {
	s := &subscriber{pool: p, index: number}
	s.server = p.group.addServer(s, p.l.core.Servers.Snapshot().Servers[number].Name)
	return s
}

func (s *subscriber) open() {
	l := s.pool.l
	s.conn = l.core.Servers.Server(s.index).PubSub(s, max(minMessageLimit, l.core.Limits.Request.Request))
}

// close ends the subscriptions on a server that no client needs any more.
func (s *subscriber) close() {
	s.inUse = false
	s.carries = false
	s.stopPatience()
	if s.retry != nil {
		s.retry.Stop()
	}
	if s.parking != nil {
		s.parking.Close()
	}
	s.Down(true)
}

// followUse follows the address and the use of the server. isHome is set if the server has keys. rested is set if no proxy has
// sent it commands for a while.
func (s *subscriber) followUse(isHome, rested bool) {
	p := s.pool
	address := p.l.core.Servers.Server(s.index).Address()
	if address != s.address {
		s.address = address
		s.displaced = s.up && s.flushed
		s.connecting = address != ""
	}
	wasInUse := s.inUse
	s.inUse = isHome && address != ""
	switch {
	case s.inUse:
		s.carries = true
		if !wasInUse && s.connecting && s.up && p.keeping.Shared {
			p.missed(subscribedLate)
		}
	case !wasInUse:
	case s.flushed || rested || !s.up:
		s.carries = false
	case p.keeping.Managed:
		s.barrier(func(ok bool) { s.carries = s.inUse || !ok })
	}
	s.progressed()
}

// Up implements backend.PubSubHandler.
func (s *subscriber) Up() {
	s.refused, s.up = false, true
	s.refusedUntil = 0
	s.stopPatience()
	if s.carries && s.awaited == nil && !s.failsOver() {
		s.pool.missed(subscribedLate)
	}
	s.server.cameUp()
	s.server.whenAnswered(func() {
		if s.up {
			s.connecting = false
			s.progressed()
		}
	})
}

// Down implements backend.PubSubHandler.
func (s *subscriber) Down(unreachable bool) {
	if s.up && s.carries && !s.displaced {
		s.lost()
	}
	s.up = false
	s.displaced = false
	s.carries = s.inUse
	s.connecting = s.connecting && !unreachable
	s.server.wentDown(unreachable)
	if unreachable {
		s.attemptFailed()
	}
	s.progressed()
}

// Published implements backend.PubSubHandler.
func (s *subscriber) Published(raw []byte, p *resp.Published) {
	if string(p.Channel) == servers.SealChannel {
		s.seal()
	}
	if s.passes(raw, p) {
		s.pool.group.deliver(raw, p)
	}
}

// passes reports whether clients get a message.
func (s *subscriber) passes(raw []byte, m *resp.Published) bool {
	p := s.pool
	n, isNotification := readNotification(m)
	p.notified = p.notified || isNotification
	switch {
	case locate.IsReserved(m.Channel) || isNotification && n.isReserved():
		return false
	case p.snapshot.IsCluster(s.index):
		return isNotification || m.Shard || s.relays()
	case !p.snapshot.Has(s.index):
		// The server stays connected until nothing is pending on it. The list may already have it again, with another name.
		return false
	case !p.keeping.Managed:
		return true
	case isNotification:
		return s.counts(&n, raw)
	}
	return !s.isBystander()
}

// relays reports whether the loop takes the ordinary messages of a Redis Cluster from this node. The nodes pass them on to each
// other, so each arrives from every node. Notifications arrive only once, and so do the messages of a shard channel, to which the
// loop subscribes on one node.
func (s *subscriber) relays() bool {
	p := s.pool
	if p.relay == nil || !p.relay.up {
		p.relay = s
	}
	return p.relay == s
}

// Send implements serverConn.
func (s *subscriber) Send(request []byte) { s.conn.Send(s, 0, request) }

// Reconnect implements serverConn.
func (s *subscriber) Reconnect(reason string) { s.conn.Reconnect(reason) }

// Reply implements backend.Receiver. Replies on this connection always come in one piece.
func (s *subscriber) Reply(_ uint64, b []byte, _ bool) {
	if s.server.isSlow() && s.carries && s.pool.keeping.Managed { // some clients were confirmed without this server
		s.pool.disconnect(subscribedLate, s.server.unconfirmed)
	}
	untallied := s.server.refusesTallies()
	s.server.answered(b)
	text, isError := resp.ErrorText(b)
	if !isError {
		return
	}
	s.retryLater()
	switch server := s.pool.snapshot.Servers[s.index]; {
	case !untallied && s.server.refusesTallies():
		s.pool.l.core.Log.Warn("server refuses the proxy's own channels, so PUBSUB NUMSUB misses clients of other proxies: "+
			"permit &"+locate.Reserved+"* in its ACL", "pool", server.Pool, "node", server.Name, "reply", string(text))
	case !s.refused:
		s.pool.l.core.Log.Warn("server refuses a subscription", "pool", server.Pool, "node", server.Name, "reply", string(text))
	}
	s.refused = true
}

// Unrequested implements backend.PubSubHandler.
func (s *subscriber) Unrequested(reply []byte) bool { return s.server.unrequested(reply) }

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
	s.server.redirected()
	cluster.Learn(&s.pool.l.core.Servers, s.index, f.Redirect)
	s.retryLater()
}

func (s *subscriber) retryLater() {
	if s.retry == nil {
		s.retry = s.pool.l.core.Events.After(subscriptionRetry, func() {
			s.retry = nil
			s.server.retry()
			s.pool.group.moved(allHashSlots)
		})
	}
}
