package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/dedicated"
	"ringmain/proxy/local"
	"ringmain/proxy/tracking"
	"ringmain/router"
)

// track executes CLIENT TRACKING.
func (s *Session) track(args [][]byte) (done bool) {
	wanted, text := local.ParseTracking(args[2:], s.client.Tracking)
	if text != "" {
		s.fail(text)
		return true
	}
	if !s.caughtUp() { // the client's earlier commands may be pending on other connections
		return false
	}
	if wanted == nil {
		s.stopTracking()
		s.answer(replyOK)
		return true
	}
	s.beginTracking(wanted)
	return true
}

// beginTracking asks all servers to track keys for the client. If a server is down, Ringmain asks this server when it
// is back.
func (s *Session) beginTracking(wanted *local.Tracking) {
	if s.tenant != nil {
		wanted.KeyPrefix = s.tenant.Prefix()
	}
	s.client.Tracking = wanted
	wasTracking := s.tracking != nil
	if !wasTracking {
		s.tracking = tracking.New(s.host(), &s.client)
	}
	seq := s.openSlot(0)
	s.suspend()
	s.tracking.Begin(wasTracking, dedicated.ErrNoneFree, func(refusal []byte) {
		if refusal == nil {
			s.Reply(seq, replyOK, true)
			return
		}
		s.stopTracking()
		s.Reply(seq, refusal, true)
	})
}

var clientContainer = command.Container([]byte("client"))

// endCaching is called after each command. It ends the effect of CLIENT CACHING, unless the command was queued in a
// transaction or is itself a CLIENT command. Redis does the same.
func (s *Session) endCaching() {
	if !s.tx.Queueing() && (s.last == nil || !s.last.Within(clientContainer)) {
		s.client.Tracking.Caching = false
	}
}

// stopTracking ends CLIENT TRACKING.
func (s *Session) stopTracking() {
	if s.tracking == nil {
		return
	}
	s.tracking.Stop()
	s.tracking, s.client.Tracking = nil, nil
}

// ConnForTracking implements tracking.Session.
func (h *host) ConnForTracking(p router.Place) *backend.Dedicated {
	if d := h.tx.ShareConn(p); d != nil {
		return d
	}
	return h.Conns().TryOpen(p)
}

// CloseTracked implements tracking.Session.
func (h *host) CloseTracked(d *backend.Dedicated) {
	h.tx.Lost(d)
	h.conns.Return(d, false)
}
