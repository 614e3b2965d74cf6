package proxy

import "ringmain/proxy/redirect"

// disconnectBlocked disconnects a client without waiting for its blocking command. It is usually called because the
// client has closed its sending side. Like Redis, Ringmain then assumes that the client no longer wants a reply. So a
// BLPOP, for example, must not remove an element for this client.
func (s *Session) disconnectBlocked() {
	s.gone = true
	s.conn.CloseAfterFlush()
	s.releaseServerState()
}

// Cluster implements blocking.Session.
func (h *host) Cluster() *redirect.State {
	if h.cluster == nil {
		return nil
	}
	return &h.cluster.State
}

// Received implements blocking.Session.
func (h *host) Received(seq uint64) int { return h.replies.at(seq).received }
