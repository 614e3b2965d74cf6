package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/proxy/multi"
	"ringmain/proxy/pubsub"
	"ringmain/resp"
)

// publish executes PUBLISH and SPUBLISH.
func (s *Session) publish(cmd *command.Command, r *resp.Request, size int) (done bool) {
	channel := r.Args[1]
	if locate.IsReserved(channel) {
		s.Fail(locate.ErrReservedChannel)
		return true
	}
	if server := s.core.Servers.Switching(s.ListenerScope()); server != nil { // the channel may get another server
		if server.Held() {
			s.WaitFor(server)
			return false
		}
		s.Fail(errUnsealed)
		return true
	}
	place, edit := pubsub.PlaceFor(s.pubsub(), cmd, channel)
	s.SetCurrentEdit(edit, false)
	return s.sendWhole(place, cmd, r, size)
}

// Message implements multi.Features.
func (s *Session) Message(cmd *command.Command, channel []byte) multi.Message {
	return pubsub.NewQueued(s.pubsub(), s.Redirects(), cmd, channel)
}

// Subscriptions implements session.Handler.
func (s *Session) Subscriptions() (channels, patterns, shards int) {
	return s.subscriber.Count(pubsub.Channel), s.subscriber.Count(pubsub.Pattern), s.subscriber.Count(pubsub.Shard)
}
