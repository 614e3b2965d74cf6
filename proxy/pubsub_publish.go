package proxy

import (
	"bytes"

	"github.com/cespare/xxhash/v2"
	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/pubsub"
	"ringmain/resp"
	"ringmain/router"
)

var spublishID = command.ByName([]byte("spublish")).ID()

// publish executes PUBLISH and SPUBLISH. It sends the message to one server of the pool. This can be any server,
// because each Ringmain process subscribes to its clients' channels on all servers. But all messages of a channel must
// go to the same server to stay in order.
func (s *Session) publish(cmd *command.Command, r *resp.Request, size int) (done bool) {
	channel := r.Args[1]
	if isReserved(channel) {
		s.fail(errReservedChannel)
		return true
	}
	place, edit := s.publishPlace(s.newPublishRequest(cmd, channel))
	s.currentEdit = edit
	return s.sendWhole(place, cmd, r, size)
}

// queuePublish queues a PUBLISH or SPUBLISH in a transaction.
func (s *Session) queuePublish(cmd *command.Command, r *resp.Request) {
	switch channel := r.Args[1]; {
	case isReserved(channel):
		s.abortTransaction()
		s.fail(errReservedChannel)
	default:
		s.queueForServer(cmd, r)
		if last := len(s.tx.queued) - 1; !s.tx.aborted {
			s.tx.queued[last].publish = s.newPublishRequest(cmd, bytes.Clone(channel))
		}
	}
}

// publishPlace selects the place for a message, and returns a function that corrects the number of receivers in the
// reply. The channel's hash selects the server. If this server is down, the message goes to the next one that is up.
// Sometimes, a subscriber gets no messages from a server, for example because its loop has lost the connection for
// subscriptions to this server. So publishPlace prefers a server from which all subscribers get the message.
func (s *Session) publishPlace(p *publishRequest) (place router.Place, edit editFunc) {
	p.updatePool(s)
	if p.sharded {
		return s.shardPlace(p)
	}
	places := s.channelPlaces()
	first := int(xxhash.Sum64(p.channel) % uint64(places.Count))
	everSubscribed := p.counts.Used()
	for i := range places.Count {
		next := places.Place((first + i) % places.Count)
		if s.connTo(next).Refusal() != nil {
			continue
		}
		if !everSubscribed {
			return next, editUncounted
		}
		m := p.publishing(next)
		if edit == nil || m.ReachesAll() {
			place, edit = next, receiversEdit(m)
		}
		if m.ReachesAll() {
			break
		}
	}
	if edit == nil {
		return places.Place(first), editUncounted
	}
	return place, edit
}

// publishRequest is a PUBLISH or SPUBLISH.
type publishRequest struct {
	counts  *pubsub.Counts
	kind    pubsub.Kind
	channel []byte
	// updatePool sets these fields. pool is the index of the pool's first server. sharded is set if the channel belongs to
	// one node of a Redis Cluster.
	pool    int32
	sharded bool
}

// shardPlace selects the place for a message on a shard channel of a Redis Cluster. It also returns a function that
// corrects the reply. The message goes to the owner of the channel's hash slot. If the hash slot moves before the reply
// arrives, the client gets the reply 0, because Ringmain does not know who has received the message.
func (s *Session) shardPlace(p *publishRequest) (place router.Place, edit editFunc) {
	place = s.core.Servers.Snapshot().ChannelPlace(p.pool, p.channel)
	counted := editFunc(editUncounted)
	if p.counts.Used() {
		counted = receiversEdit(p.publishing(place))
	}
	return place, func(s *Session, reply []byte) []byte {
		if _, ok := resp.Integer(reply); ok && s.core.Servers.Snapshot().HasLeft(place) {
			return replyZero
		}
		return counted(s, reply)
	}
}

// newPublishRequest returns the publishRequest for a command. It does not copy channel.
func (s *Session) newPublishRequest(cmd *command.Command, channel []byte) *publishRequest {
	p := &publishRequest{counts: &s.core.Peers.subscriptionCounts, channel: channel}
	if cmd.ID() == spublishID {
		p.kind = pubsub.Shard
	}
	return p
}

// updatePool determines the pool in which the message is published. It must be called just before the message is sent: while
// a transaction is queued, a reload can replace the pool or select another one.
func (p *publishRequest) updatePool(s *Session) {
	p.pool = s.channelPlaces().First
	p.sharded = p.kind == pubsub.Shard && s.core.Servers.Snapshot().IsCluster(p.pool)
}

// publishing begins to count the clients that will receive the message. It must be called before the command is sent to
// the given place.
func (p *publishRequest) publishing(place router.Place) *pubsub.Publishing {
	return p.counts.NewPublishing(p.pool, p.kind, p.channel, int(place.Server-p.pool))
}

// receiversEdit returns a function that corrects the reply to PUBLISH. The server has counted each subscription of this
// Ringmain process as one receiver. The function subtracts these subscriptions, and adds the clients that have received
// the message, on all loops.
func receiversEdit(m *pubsub.Publishing) editFunc {
	return func(_ *Session, reply []byte) []byte {
		n, ok := resp.Integer(reply)
		if !ok {
			return reply
		}
		return redcon.AppendInt(nil, m.Receivers(n))
	}
}

// deliversFrom reports whether subscribers get a message if Ringmain publishes it at p. This is only the case if p is
// in the pool in which Ringmain subscribes for the clients of this listener.
func (s *Session) deliversFrom(p router.Place) bool {
	places := s.channelPlaces()
	return p.Server >= places.First && p.Server < places.First+int32(places.Span)
}

// Sometimes, the server of a transaction cannot publish the transaction's messages: the subscriptions are in a
// different pool, or the shard channel belongs to another node of a Redis Cluster. Ringmain then sends the PUBLISH or
// SPUBLISH to the right server, after EXEC has succeeded. deferredPublish is such a command, and implements
// backend.Receiver for its reply.
type deferredPublish struct {
	x       *execution
	request []byte
	reply   []byte
	edit    editFunc
}

// deferPublishes creates a deferredPublish for each message that the transaction's server cannot publish.
func (x *execution) deferPublishes() {
	delivers := x.s.deliversFrom(x.tx.place)
	for i := range x.tx.queued {
		q := &x.tx.queued[i]
		if q.publish == nil {
			continue
		}
		if q.publish.updatePool(x.s); q.publish.sharded || !delivers {
			q.deferred = &deferredPublish{x: x, request: bytes.Clone(x.tx.raw[q.start:q.end])}
			x.deferred++
		}
	}
}

// sendDeferred sends the deferred messages. It also sends them if the client has disconnected, because the transaction
// was executed.
func (x *execution) sendDeferred() {
	for i := range x.tx.queued {
		if q := &x.tx.queued[i]; q.deferred != nil {
			place, edit := x.s.publishPlace(q.publish)
			q.deferred.edit = edit
			to := backend.Receiver(q.deferred)
			if place.HashSlot != 0 {
				to = x.s.following(to, place, q.cmd, q.deferred.request)
			}
			x.s.sharedConn(place).Send(to, 0, q.deferred.request, true, false)
		}
	}
}

// Reply implements backend.Receiver.
func (p *deferredPublish) Reply(_ uint64, b []byte, last bool) {
	p.reply = append(p.reply, b...)
	if last {
		p.reply = p.edit(p.x.s, p.reply)
		p.x.deferredDone()
	}
}

// Failed implements backend.Receiver. The error becomes part of the reply to EXEC.
func (p *deferredPublish) Failed(_ uint64, f *backend.Failure) {
	p.reply = f.AppendReply(nil)
	p.x.deferredDone()
}

// deferredDone completes the reply to EXEC when all deferred messages have their replies.
func (x *execution) deferredDone() {
	if x.deferred--; x.deferred == 0 {
		x.s.Reply(x.slot, nil, true)
	}
}

var replyZero = []byte(":0\r\n")

// editUncounted corrects the reply to a PUBLISH that was sent before any client of Ringmain had subscribed. Usually, it
// leaves the server's number of receivers unchanged. But if a client has subscribed since then, the server may have
// counted Ringmain's subscription for this client. In this case, the result is 0, which is never too high.
func editUncounted(s *Session, reply []byte) []byte {
	if _, ok := resp.Integer(reply); ok && s.core.Peers.subscriptionCounts.Used() {
		return replyZero
	}
	return reply
}
