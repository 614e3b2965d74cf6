package pubsub

import (
	"github.com/cespare/xxhash/v2"
	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/cluster"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

var spublishID = command.ByName([]byte("spublish")).ID()

// PlaceFor returns the place for a PUBLISH or SPUBLISH, and the Edit for its reply. This can be any server of the pool,
// because each Ringmain process subscribes to its clients' channels on all servers. But all messages of a channel must
// go to the same server to stay in order.
func PlaceFor(s Caller, cmd *command.Command, channel []byte) (router.Place, session.Edit) {
	return publishPlace(s, newPublishRequest(s, cmd, channel))
}

// publishPlace selects the place for a message, and returns a function that corrects the number of receivers in the
// reply. The channel's hash selects the server. If this server is down, the message goes to the next one that is up.
// Sometimes, a subscriber gets no messages from a server, for example because its loop has lost the connection for
// subscriptions to this server. So publishPlace prefers a server from which all subscribers get the message.
func publishPlace(s Caller, p *publishRequest) (place router.Place, edit session.Edit) {
	p.updatePool(s)
	if p.sharded {
		return shardPlace(s, p)
	}
	places := poolOf(s)
	first := int(xxhash.Sum64(p.channel) % uint64(places.Count))
	everSubscribed := p.counts.Used()
	var chosen *publishing
	for i := range places.Count {
		next := places.Place((first + i) % places.Count)
		if s.ConnTo(next).Refusal() != nil {
			continue
		}
		if !everSubscribed {
			return next, s.loop.editUncounted
		}
		m := p.publishing(next)
		if chosen == nil && !p.urgent && s.Servers().Server(next.Server).Held() {
			return next, receiversEdit(m) // the message waits for its server, on which the loops may just be subscribing
		}
		if chosen == nil || m.reachesAll() {
			place = next
			chosen = m
		}
		if m.reachesAll() {
			break
		}
	}
	if chosen == nil {
		return places.Place(first), s.loop.editUncounted
	}
	chosen.sent()
	return place, receiversEdit(chosen)
}

// publishRequest is a PUBLISH or SPUBLISH.
type publishRequest struct {
	counts  *Counts
	kind    Kind
	channel []byte
	urgent  bool // the message is sent even if its server is held, because its transaction has been executed
	// updatePool sets these fields. pool is the index of the pool's first server. sharded is set if the channel belongs to
	// one node of a Redis Cluster.
	pool    int32
	sharded bool
}

// shardPlace selects the place for a message on a shard channel of a Redis Cluster. It also returns a function that
// corrects the reply. The message goes to the owner of the channel's hash slot. If the hash slot moves before the reply
// arrives, the client gets the reply 0, because Ringmain does not know who has received the message.
func shardPlace(s Caller, p *publishRequest) (place router.Place, edit session.Edit) {
	place = s.Servers().Snapshot().ChannelPlace(p.pool, p.channel)
	counted := s.loop.editUncounted
	if p.counts.Used() {
		publishing := p.publishing(place)
		publishing.sent()
		counted = receiversEdit(publishing)
	}
	return place, func(reply []byte) []byte {
		if _, ok := resp.Integer(reply); ok && s.Servers().Snapshot().HasLeft(place) {
			return replyZero
		}
		return counted(reply)
	}
}

// newPublishRequest returns the publishRequest for a command. It does not copy channel.
func newPublishRequest(s Caller, cmd *command.Command, channel []byte) *publishRequest {
	p := &publishRequest{counts: s.loop.counts, channel: channel}
	if cmd.ID() == spublishID {
		p.kind = Shard
	}
	return p
}

// updatePool determines the pool in which the message is published. It must be called just before the message is sent: while
// a transaction is queued, a reload can replace the pool or select another one.
func (p *publishRequest) updatePool(s Caller) {
	p.pool = poolOf(s).First
	p.sharded = p.kind == Shard && s.Servers().Snapshot().IsCluster(p.pool)
}

// publishing begins to count the clients that will receive the message. It must be called before the command is sent to
// the given place.
func (p *publishRequest) publishing(place router.Place) *publishing {
	return p.counts.NewPublishing(p.pool, p.kind, p.channel, int(place.Server-p.pool))
}

// receiversEdit returns a function that corrects the reply to PUBLISH. The server has counted each subscription of this
// Ringmain process as one receiver. The function subtracts these subscriptions, and adds the clients that have received
// the message, on all loops.
func receiversEdit(m *publishing) session.Edit {
	return func(reply []byte) []byte {
		n, ok := resp.Integer(reply)
		if !ok {
			return reply
		}
		return redcon.AppendInt(nil, m.receivers(n))
	}
}

// deliversFrom reports whether subscribers get a message if Ringmain publishes it at p. This is only the case if p is
// in the pool in which Ringmain subscribes for the clients of this listener.
func deliversFrom(s Caller, p router.Place) bool {
	places := poolOf(s)
	return p.Server >= places.First && p.Server < places.First+int32(places.Span)
}

// Queued is a PUBLISH or SPUBLISH in a transaction. It implements multi.Message.
type Queued struct {
	s         Caller
	redirects *cluster.Client
	cmd       *command.Command
	request   *publishRequest
}

// NewQueued returns a PUBLISH or SPUBLISH for a transaction. It keeps channel.
func NewQueued(s Caller, redirects *cluster.Client, cmd *command.Command, channel []byte) *Queued {
	return &Queued{s, redirects, cmd, newPublishRequest(s, cmd, channel)}
}

// Prepare implements multi.Message.
func (m *Queued) Prepare(p router.Place) (edit session.Edit, deferred bool) {
	if m.request.updatePool(m.s); m.request.sharded || !deliversFrom(m.s, p) {
		return nil, true
	}
	publishing := m.request.publishing(p)
	publishing.sent()
	return receiversEdit(publishing), false
}

// Place implements multi.Message.
func (m *Queued) Place() (router.Place, session.Edit) {
	m.request.urgent = true
	return publishPlace(m.s, m.request)
}

// Send implements multi.Message.
func (m *Queued) Send(p router.Place, request []byte, to backend.Receiver) {
	if p.HashSlot != 0 {
		to = m.redirects.Follow(to, p, m.cmd, request)
	}
	m.s.SharedConn(p).Send(to, 0, request, true, false)
}

var replyZero = []byte(":0\r\n")

// editUncounted corrects the reply to a PUBLISH that was sent before any client of Ringmain had subscribed. Usually, it
// leaves the server's number of receivers unchanged. But if a client has subscribed since then, the server may have
// counted Ringmain's subscription for this client. In this case, the result is 0, which is never too high.
func (l *Loop) editUncounted(reply []byte) []byte {
	if _, ok := resp.Integer(reply); ok && l.counts.Used() {
		return replyZero
	}
	return reply
}
