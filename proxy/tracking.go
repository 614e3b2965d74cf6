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
	if !s.inMulti() && (s.last == nil || !s.last.Within(clientContainer)) {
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

// ConnForTracking implements tracking.Session. If the transaction watches keys at the place, the session also uses that
// connection for CLIENT TRACKING from now on, so that the server tracks the keys that EXEC reads.
func (h *host) ConnForTracking(p router.Place) *backend.Dedicated {
	tx := h.tx
	if tx == nil || tx.Dedicated == nil || tx.At() != p {
		return h.session().dedicated().TryOpen(p)
	}
	tx.Tracks = true
	return tx.Dedicated
}

// CloseTracked implements tracking.Session. If the transaction watches keys on the connection, EXEC will reply as if these
// keys had changed.
func (h *host) CloseTracked(d *backend.Dedicated) {
	if h.tx != nil && h.tx.Dedicated == d {
		h.tx.Dedicated, h.tx.WatchLost = nil, true
	}
	h.conns.Return(d, false)
}
