package backend

import "time"

// In a cache, commands only wait for a server while that has a purpose. This file has what a loop knows about it. See "Outages" in
// proxy/DESIGN.md.

// SetStranded says whether the plan leaves the keys that lead to this server without a place until the server is back.
func (s *Server) SetStranded(stranded bool) { s.stranded = stranded }

// StrandIfHeld is called when commands stop waiting for the end of a Hold, because the next plan is overdue.
func (s *Server) StrandIfHeld() { s.stranded = s.stranded || s.held }

// SetUndecided says whether this proxy has lost the store, without which nobody can take the server out.
func (f *Facts) SetUndecided(undecided bool) { f.undecided.Store(undecided) }

// Stranded reports whether it is known that nothing takes over if the server refuses commands.
func (s *Server) Stranded() bool {
	return s.stranded || s.closed || s.opt.Facts.undecided.Load() || !s.permitted() && !s.permit.awaited
}

// Calm reports whether all shared connections are Ready, and there is one. That is cheaper to find out than which one a client uses.
func (s *Server) Calm() bool {
	for _, c := range s.conns {
		if !c.works() {
			return false
		}
	}
	return len(s.conns) > 0 && s.markedDown == nil && !s.opt.Fence.overdue.any() && s.permitted()
}

// works reports whether the connection itself is no obstacle to a request.
func (c *Conn) works() bool { return c.state == ready && c.failFast == nil && !c.silence.noticed }

// Exhaust is called when a command has waited for the connection for all of Options.Wait, and fails.
func (c *Conn) Exhaust() {
	c.countRejected()
	c.exhaust()
	if c.server.markedDown != nil {
		c.server.opt.Facts.exhausted.Store(true)
	}
}

func (c *Conn) exhaust() { c.exhausted, c.server.anyExhausted = true, true }

// Exhausted reports whether a command has waited in vain since the connection was last usable, or on any loop since the server was
// marked as down. Further commands need not try the same.
func (c *Conn) Exhausted() bool {
	return c.exhausted || c.server.markedDown != nil && c.server.opt.Facts.exhausted.Load()
}

// renewPatience ends Exhausted on the connections that are usable again.
func (s *Server) renewPatience() {
	if s.markedDown == nil {
		s.opt.Facts.exhausted.Store(false)
	}
	s.anyExhausted = false
	for _, c := range s.conns {
		if c.works() && s.markedDown == nil {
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

// maxSilenceCheck is the latest that a cache notices a silence, so that a longer Options.Request does not delay its reroute.
const maxSilenceCheck = 250 * time.Millisecond

// silenceCheck returns how often a silent connection is checked.
func (o *Options) silenceCheck() time.Duration {
	if o.Reroutes {
		return min(o.Request/silentPart, maxSilenceCheck)
	}
	return o.Request / silentPart
}

// noteSilence calls NoteWaiting if the server has sent nothing for a part of the timeout, although clients await its replies.
func (c *Conn) noteSilence(now time.Duration) {
	if c.queue.len() > 0 && !c.queue.at(c.queue.head).blocking && now >= c.silentSince()+c.server.opt.silenceCheck() && c.hasClientRequests() {
		c.server.NoteWaiting()
	}
}
