package proxy

import (
	"github.com/cespare/xxhash/v2"
	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/proxy/multi"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/session"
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
		s.fail(locate.ErrReservedChannel)
		return true
	}
	place, edit := s.publishPlace(s.newPublishRequest(cmd, channel))
	s.currentEdit = edit
	return s.sendWhole(place, cmd, r, size)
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

// queuedPublish is a PUBLISH or SPUBLISH in a transaction. It implements multi.Message.
type queuedPublish struct {
	s       *Session
	cmd     *command.Command
	request *publishRequest
}

// Prepare implements multi.Message.
func (m *queuedPublish) Prepare(p router.Place) (edit session.Edit, deferred bool) {
	if m.request.updatePool(m.s); m.request.sharded || !m.s.deliversFrom(p) {
		return nil, true
	}
	return m.s.bound(receiversEdit(m.request.publishing(p))), false
}

// Place implements multi.Message.
func (m *queuedPublish) Place() (router.Place, session.Edit) {
	place, edit := m.s.publishPlace(m.request)
	return place, m.s.bound(edit)
}

// Send implements multi.Message.
func (m *queuedPublish) Send(p router.Place, request []byte, to backend.Receiver) {
	if p.HashSlot != 0 {
		to = m.s.redirects().Follow(to, p, m.cmd, request)
	}
	m.s.sharedConn(p).Send(to, 0, request, true, false)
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

// Message implements multi.QueueSession.
func (h *host) Message(cmd *command.Command, channel []byte) multi.Message {
	return &queuedPublish{h.session(), cmd, h.session().newPublishRequest(cmd, channel)}
}
