package backend

import (
	"errors"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
)

// This file has the time limits of an attempt to connect. A handshake that is given up has cost the server as much as one that is
// completed, so repeating it with the same limit only makes a slow server slower.

const (
	// maxHandshakeLimit is the longest time for a handshake, in multiples of Options.Connect.
	maxHandshakeLimit = 16
	// handshakeMargin is how many times as long as the latest handshake the next one may take.
	handshakeMargin = 2
)

// attemptLimit returns the time for dialling and the handshake together.
func (s *Server) attemptLimit() time.Duration {
	return min(max(s.opt.Connect, s.handshakeLimit), maxHandshakeLimit*s.opt.Connect)
}

// beginAttempt dials the server's address, which must be known.
func (c *Conn) beginAttempt() {
	s, h := c.server, &c.handshake
	c.state = dialling
	c.attempt = &attempt{Conn: c, address: s.address}
	h.began = s.loop.Elapsed()
	h.limit = s.attemptLimit()
	h.deadline = h.began + h.limit
	s.dial(s.address, h.limit, c.attempt)
}

// dialFailed is called when the connection could not be opened.
func (c *Conn) dialFailed(err error) {
	s := c.server
	timedOut := errors.Is(err, ioloop.ErrDialTimeout)
	if timedOut && !c.attempt.repeats && stallBefore(c.handshake.deadline, s.loop.Elapsed()) > 0 {
		c.beginAttempt()
		c.attempt.repeats = true
		return
	}
	s.stats.Errors[metric.ErrorConnect]++
	slowTLS := timedOut && errors.Is(err, ioloop.ErrTLS)
	if slowTLS { // otherwise, not even the server's kernel has answered, and a longer limit would only delay the next attempt
		s.allowSlowerHandshakes(c.handshake.limit)
	}
	s.suspect(!slowTLS && !(timedOut && c.dedicated != nil)) // many dedicated connections can fill the server's backlog
	c.attemptFailed("is unreachable", err)
}

// allowSlowerHandshakes is called when a handshake has missed the given limit.
func (s *Server) allowSlowerHandshakes(missed time.Duration) {
	s.handshakeLimit = max(s.handshakeLimit, 2*missed)
}

// awaitsLateHandshake is called at the deadline of a handshake. It reports whether the handshake goes on, and then sets the time of
// the next call. A connection that awaits replies also awaits its handshake. Nobody waits for a spare one, so it needs no witness. The other
// connections of a pool that waits get a fixed time, during which their requests fail as usual.
func (c *Conn) awaitsLateHandshake(now time.Duration) bool {
	h, opt := &c.handshake, c.server.opt
	if !c.awaits() {
		if opt.Wait == 0 && !opt.forReplica && !opt.KeepsHandshake || now >= h.began+patience*opt.Request {
			return false
		}
		if opt.KeepsHandshake && c.failFast == nil {
			c.failUnsent()
		}
	} else if now >= h.began+opt.Wait || c.index != spareIndex && c.provesDead() {
		return false
	}
	h.deadline = now + opt.Request/silentPart
	return true
}

// attemptSucceeded is called when the handshake is complete.
func (c *Conn) attemptSucceeded() {
	s, now := c.server, c.server.loop.Elapsed()
	s.handshakeLimit = max(handshakeMargin*(now-c.handshake.began), s.handshakeLimit/2)
	if c.dedicated == nil {
		return
	}
	c.dedicated.opened(now - c.handshake.began)
	if c.dedicated.Blocked() { // the server only begins to count its timeout now
		c.deadlines.standStill(now)
	}
}
