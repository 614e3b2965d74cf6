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

// ConnWithInbox implements tracking.Session.
func (h *host) ConnWithInbox(p router.Place, request func(int64) []byte, to backend.Receiver) *backend.Dedicated {
	if h.tx.ShareConn(p) != nil { // EXEC would read on a connection that has no inbox
		return nil
	}
	return h.Conns().TryOpenWithInbox(p, request, to)
}

// LoseWatch implements tracking.Session.
func (h *host) LoseWatch() {
	if h.tx != nil && h.tx.Dedicated != nil && !h.tx.Tracks {
		h.CloseTracked(h.tx.Dedicated)
	}
}

// Unsent implements tracking.Session.
func (h *host) Unsent() (head, tail uint64, held bool) {
	return h.replies.head, h.replies.tail, h.heldReplies > 0
}

// HasRoom implements tracking.Session.
func (h *host) HasRoom(n int) bool { return h.core.memory.HasRoom(n) }

// CountRedirected implements tracking.Session.
func (h *host) CountRedirected(n int) { h.core.redirectedBytes += n }

// SetTracking implements tracking.CommandSession.
func (h *host) SetTracking(t *tracking.State) { h.tracking = t }
