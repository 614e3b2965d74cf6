package backend

import (
	"cmp"
	"slices"
	"time"
)

// SetDown is called when the health checks mark the server as down or up. If the server is down, reason says why, such
// as "does not answer". If it is up, reason is "". When the server is marked as down, pending requests fail. Until it
// is up again, new requests also fail at once. The connection for subscriptions stays open unless a request is pending
// on it, so that clients miss no messages.
func (s *Server) SetDown(reason string) { s.setDown(reason, false) }

// SetDownInPlace is SetDown for a server that keeps its keys while it is down. Blocking requests with a Resumer stay with the
// server: if it only hangs, they go on later, whereas nobody could tell what they have taken if their connections were closed.
func (s *Server) SetDownInPlace(reason string) { s.setDown(reason, true) }

// MarkedDown reports whether SetDown is in effect. Unlike Down, it ignores what only this loop's connections have noticed.
func (s *Server) MarkedDown() bool { return s.markedDown != nil }

// explainedDown returns markedDown, and asks Options.Explain again from time to time: the cause can be found after the failure.
func (s *Server) explainedDown() *Failure {
	const interval = 100 * time.Millisecond
	if now := s.loop.Elapsed(); s.opt.Explain != nil && now >= s.explained+interval {
		s.explained, s.markedDown = now, s.failureAt(cmp.Or(s.address, s.lastAddress), s.markedDown.Reason)
	}
	return s.markedDown
}

func (s *Server) setDown(reason string, inPlace bool) {
	if reason == "" && s.awaitsHeir {
		return
	}
	if reason == "" {
		s.markedDown = nil
		s.wake()
		return
	}
	what := "is down: it " + reason
	if s.name == "" { // s is not a real server, see label
		what = reason
	}
	s.markedDown = s.failureAt(cmp.Or(s.address, s.lastAddress), what)
	for _, c := range s.conns {
		c.failPending(what)
	}
	for _, d := range slices.Clone(s.dedicated) {
		if !inPlace || !d.Blocked() || !d.resumable() {
			d.conn.failPending(what)
		}
	}
	for _, c := range s.listening() {
		if c.queue.len() > 0 {
			c.abort(what, nil)
		}
	}
	s.wake()
}

// failPending ends all pending requests with an error, and closes the connection if it is open. If no request of a
// client is pending, it does nothing.
func (c *Conn) failPending(reason string) {
	errs := failures{notExecuted: c.server.markedDown, unknown: c.server.markedDown}
	switch {
	case !c.hasClientRequests():
	case c.state != waiting && c.state != dialling:
		c.abort(reason, nil)
	case c.dedicated != nil:
		c.dedicated.lost(errs, 0)
	default:
		c.backlog = nil
		c.failAll(errs, 0)
	}
}

// suspect calls Options.Suspect, so that the health checks examine the server soon. refused is set if Ringmain could
// not connect to the server.
func (s *Server) suspect(refused bool) {
	if s.opt.Suspect != nil && !s.closed {
		s.opt.Suspect(refused)
	}
}

// stop closes the connection for good. Pending requests fail with an error that gives the reason.
func (c *Conn) stop(reason string) {
	if c.state == stopped {
		return
	}
	sent := c.mayHaveSent()
	c.state = stopped
	if c.dedicated != nil {
		c.dedicated.ended()
	}
	c.countConnected(false)
	c.deadlines.stop()
	if c.redial != nil {
		c.redial.Stop()
	}
	c.server.opt.Fence.overdue.writes.Add(-c.takeOverdue())
	acceptedBytes := c.written // see failAll
	if c.conn != nil {
		c.conn.Abort()
		acceptedBytes -= uint64(c.unsent())
	}
	if !sent {
		acceptedBytes = 0
	}
	c.backlog, c.staging = nil, staging{}
	c.failAll(c.server.failures(reason), acceptedBytes)
	c.runOnClosed()
}

// TakesCommands reports whether the server is not marked as down, and any loop has a connection for commands to it.
func (s *Server) TakesCommands() bool { return s.markedDown == nil && s.opt.Facts.connected.Load() > 0 }

// Pool returns the name of the server's pool.
func (s *Server) Pool() string { return s.opt.Pool }

// DiscardRequests resets the shared connections on which requests of clients are pending, so that neither this process nor its kernel
// sends the rest of them. The requests fail with an error that gives the reason. The server stays in use.
func (s *Server) DiscardRequests(reason string) {
	for _, c := range s.conns {
		switch {
		case !c.hasClientRequests():
		case c.state != waiting && c.state != dialling:
			c.abort(reason, nil)
		default:
			c.backlog = nil
			c.failAll(s.failures(reason), 0)
		}
	}
}
