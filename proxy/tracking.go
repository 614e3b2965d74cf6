package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/tracking"
	"ringmain/router"
)

var clientContainer = command.Container([]byte("client"))

// endCaching is called after each command. It ends the effect of CLIENT CACHING, unless the command was queued in a
// transaction or is itself a CLIENT command. Redis does the same.
func (s *Session) endCaching() {
	if !s.tx.Queueing() && (s.last == nil || !s.last.Within(clientContainer)) {
		s.client.Tracking.Caching = false
	}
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

// SetTracking implements tracking.CommandSession.
func (h *host) SetTracking(t *tracking.State) { h.tracking = t }
