package backend

import "time"

// In a cache, commands only wait for a server while that has a purpose. This file has what a loop knows about it. See "Outages" in
// proxy/DESIGN.md.

// SetStranded says whether the plan leaves the keys that lead to this server without a place until the server is back.
func (s *Server) SetStranded(stranded bool) { s.stranded = stranded }

// SetUndecided says whether this proxy has lost the store, without which nobody can take the server out.
func (f *Facts) SetUndecided(undecided bool) { f.undecided.Store(undecided) }

// Stranded reports whether it is known that nothing takes over if the server refuses commands.
func (s *Server) Stranded() bool {
	return s.stranded || s.closed || s.opt.Facts.undecided.Load() || !s.permitted() && !s.permit.awaited
}

// Exhaust is called when a command has waited for the connection for all of Options.Wait, and fails.
func (c *Conn) Exhaust() {
	c.countRejected()
	c.exhaust()
}

func (c *Conn) exhaust() { c.exhausted, c.server.anyExhausted = true, true }

// Exhausted reports whether a command has waited in vain since the connection was last usable. Further commands need not try the same.
func (c *Conn) Exhausted() bool { return c.exhausted }

// renewPatience ends Exhausted on the connections that are usable again.
func (s *Server) renewPatience() {
	s.anyExhausted = false
	for _, c := range s.conns {
		if c.state == ready && c.failFast == nil && !c.silence.noticed && s.markedDown == nil {
			c.exhausted = false
		}
		s.anyExhausted = s.anyExhausted || c.exhausted
	}
}

// NoteWaiting calls Options.Waiting, because a client's command waits for the server.
func (s *Server) NoteWaiting() {
	if s.opt.Waiting != nil && !s.closed {
		s.opt.Waiting()
	}
}

// noteSilence calls NoteWaiting if the server has sent nothing for a part of the timeout, although clients await its replies.
func (c *Conn) noteSilence(now time.Duration) {
	if c.queue.len() > 0 && !c.queue.at(c.queue.head).blocking && now >= c.silentSince()+c.server.opt.Request/silentPart && c.hasClientRequests() {
		c.server.NoteWaiting()
	}
}
