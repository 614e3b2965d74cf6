package proxy

import (
	"ringmain/internal/backend"
	"ringmain/proxy/dedicated"
	"ringmain/proxy/fairness"
	"ringmain/proxy/multi"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/tracking"
	"ringmain/router"
)

// dedicated returns s.conns, and creates it when it is first needed.
func (s *Session) dedicated() *dedicated.Conns {
	if s.conns == nil {
		s.conns = dedicated.New(s.host())
	}
	return s.conns
}

// Database implements dedicated.Session.
func (h *host) Database(p router.Place) int { return h.session().database(p) }

// WaitFor implements dedicated.Session.
func (h *host) WaitFor(server *backend.Server) { h.session().waitFor(server) }

// CancelWait implements dedicated.Session.
func (h *host) CancelWait(server *backend.Server) { server.CancelWait(h.session()) }

// Writable implements dedicated.Session.
func (h *host) Writable() { h.session().Writable() }

// resetState ends the transaction, tracking, MONITOR and subscriptions. It is called for RESET, and
// when the client gets another key_prefix.
func (s *Session) resetState() {
	multi.End(s.host())
	tracking.End(s.host())
	s.endMonitor()
	pubsub.Reset(s.host())
}

// releaseServerState releases everything that the session uses on servers: dedicated connections,
// watched keys, subscriptions and requests for locks. It is called when the client disconnects.
func (s *Session) releaseServerState() {
	s.core.settings.Forget(s.host())
	if s.tracking != nil {
		if s.aborting && s.tracking.Redirects() { // the target keeps its connection, and so perhaps its cache
			s.tracking.Invalidate()
		}
		s.tracking.Release()
	}
	s.call.Cancel()
	s.conns.Close()
	multi.End(s.host())
	pubsub.Drop(s.host())
	s.quorumRequests.Cancel()
}

// Pushed implements backend.Holder.
func (h *host) Pushed(_ *backend.Dedicated, b []byte) {
	if h.tenant != nil {
		b = h.tenant.Invalidation(b)
	}
	if b = tracking.WithoutReserved(b); len(b) > 0 && !h.tracking.Intercepts(b) {
		h.session().push(b)
	}
}

// Lost implements backend.Holder.
func (h *host) Lost(d *backend.Dedicated) {
	h.tx.Lost(d)
	h.tracking.Lost(d)
}

// dedicatedRequest receives the reply to a heavy or large command on a dedicated connection, and passes it on to
// the session.
type dedicatedRequest struct {
	s    *Session
	conn *backend.Dedicated
	// reserveHeavy sets mark and slow. mark identifies the command in Core.heavy; it is 0 if the command is not there.
	// slow is set if Core.slowCommands includes the request.
	mark fairness.HeavyMark
	slow bool
}

// Reply implements backend.Receiver.
func (r *dedicatedRequest) Reply(seq uint64, b []byte, last bool) {
	if last {
		r.endHeavy(seq, b)
		r.s.conns.Return(r.conn, true)
	}
	r.s.Reply(seq, b, last)
	if r.mark != 0 && !last && !r.s.gone && r.s.conn.Buffered() > maxHeavyOutput {
		r.s.conns.Pause(r.conn) // until Session.Drained
	}
}

// Failed implements backend.Receiver. It closes the connection, because the server is possibly
// still executing the command.
func (r *dedicatedRequest) Failed(seq uint64, f *backend.Failure) {
	r.endHeavy(seq, nil)
	r.s.conns.Drop(r.conn)
	r.s.Failed(seq, f)
}
