package proxy

import (
	"log/slog"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/locate"
	"ringmain/proxy/multi"
	"ringmain/proxy/pubsub"
	"ringmain/resp"
	"ringmain/router"
)

// publish executes PUBLISH and SPUBLISH.
func (s *Session) publish(cmd *command.Command, r *resp.Request, size int) (done bool) {
	channel := r.Args[1]
	if isReserved(channel) {
		s.fail(locate.ErrReservedChannel)
		return true
	}
	if server := s.core.Servers.Switching(s.listenerScope); server != nil { // the channel may get another server
		if server.Held() {
			s.waitFor(server)
			return false
		}
		s.fail(errUnsealed)
		return true
	}
	place, edit := pubsub.PlaceFor(s.host(), cmd, channel)
	s.currentEdit = unbound(edit)
	return s.sendWhole(place, cmd, r, size)
}

// Message implements multi.QueueSession.
func (h *host) Message(cmd *command.Command, channel []byte) multi.Message {
	return pubsub.NewQueued(h, cmd, channel)
}

// Receive implements pubsub.Receiver.
func (h *host) Receive(m *pubsub.Message) {
	s := h.session()
	if s.gone || s.closing {
		return
	}
	b := m.Encoded(s.client.Protocol)
	if s.tenant != nil {
		b = pubsub.AppendMessage(s.scratch(), s.tenant, s.client.Protocol, m)
		s.core.keepScratch(b)
	}
	s.pushMessage(b)
}

// MissMessages implements pubsub.Session.
func (h *host) MissMessages() bool {
	s := h.session()
	if s.gone || s.closing {
		return false
	}
	s.core.stats.Cut[metric.CutMessages]++
	s.drain()
	return true
}

// The other methods of pubsub.Session.

func (h *host) Channels() *pubsub.Loop              { return &h.core.channels }
func (h *host) ListenerScope() router.Scope         { return h.listenerScope }
func (h *host) Subscriber() *pubsub.Client          { return h.subscriber }
func (h *host) SetSubscriber(c *pubsub.Client)      { h.subscriber = c }
func (h *host) SetNoReply(seq uint64, noReply bool) { h.replies.at(seq).noReply = noReply }
func (h *host) SetAnnouncing(announcing bool)       { h.announcing = announcing }

func (h *host) OpenConfirmationSlot() (seq uint64, noReply bool) {
	noReply, h.noReply = h.noReply, false
	return h.OpenLocalSlot(), noReply
}

// channelsOwner implements pubsub.Owner.
type channelsOwner Core

func (c *channelsOwner) Logger() *slog.Logger   { return c.Log }
func (c *channelsOwner) Counts() *pubsub.Counts { return &c.Peers.subscriptionCounts }
func (c *channelsOwner) RequestLimit() int      { return c.Limits.Request.Request }
func (c *channelsOwner) MemoryLimit() int       { return c.Memory.Limit() }

func (c *channelsOwner) RequestTimeout(server int32) time.Duration { return c.Backends[server].Request }
