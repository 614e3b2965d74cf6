package proxy

import (
	"time"

	"ringmain/internal/metric"
	"ringmain/proxy/blocking"
)

// Drain ends each session as soon as the session has sent its pending replies. Ringmain executes no more commands, and
// disconnects new clients at once. done is called when all sessions have ended. This may happen before Drain returns.
// Drain is called once, on the loop.
func (c *Core) Drain(done func()) {
	c.drained = done
	for _, s := range c.sessions {
		s.drain()
	}
	c.reportDrained()
}

// draining reports whether Drain was called.
func (c *Core) draining() bool { return c.drained != nil }

// reportDrained calls the function that was passed to Drain, but only if all sessions have ended.
func (c *Core) reportDrained() {
	if c.drained != nil && len(c.sessions) == 0 && !c.drainReported {
		c.drainReported = true
		c.drained()
	}
}

// drainRetry is how long unblockForDrain waits before it tries again to end a blocking command.
const drainRetry = 100 * time.Millisecond

// unblockForDrain ends the client's blocking command as if it had timed out. It repeats this until the command has
// ended, because the command may not have reached the server yet.
func (s *Session) unblockForDrain() {
	if s.gone || !s.waits.has(inBlockingCommand) {
		return
	}
	s.endBlocking("TIMEOUT", func(found int64) {
		if found == blocking.CannotUnblock && s.waits.has(inBlockingCommand) && !s.gone { // the server cannot end the command, so do not wait for its reply
			s.disconnectBlocked()
		}
	})
	s.core.loop.After(drainRetry, s.unblockForDrain)
}

// watchIdle starts the timer that disconnects idle clients, if there is a time limit for them. It is called again when
// the limit changes.
func (c *Core) watchIdle() {
	if limit := c.records.ClientIdle(); limit > 0 && c.idleTimer == nil {
		c.idleTimer = c.loop.After(idleInterval(limit), c.closeIdle)
	}
}

// idleInterval returns the time between two searches for idle clients. limit is the time after which an idle client is
// disconnected. Ringmain only notices idle clients at these searches, so it disconnects them up to 10 % later than
// limit says.
func idleInterval(limit time.Duration) time.Duration {
	return min(max(limit/10, 10*time.Millisecond), time.Second)
}

// closeIdle disconnects the clients that have been idle for too long. As in Redis, they get no
// message. Clients that wait for a reply or for messages are not idle.
func (c *Core) closeIdle() {
	c.idleTimer = nil
	now, limit := c.loop.Elapsed(), c.records.ClientIdle()
	for _, s := range c.sessions {
		if limit > 0 && !s.gone && !s.closing && !s.waits.has(inputPaused) && s.outage == nil && !s.client.Subscribed && !s.monitoring && s.replies.empty() && s.conn.Buffered() == 0 && now-s.lastInput >= limit {
			c.Log.Debug("idle client closed (timeouts.client_idle)", "client", s.conn.RemoteAddr(), "id", s.client.ID)
			c.stats.Cut[metric.CutIdle]++
			s.end()
		}
	}
	c.watchIdle()
}

// Kill implements clients.Peer.
func (h *host) Kill() {
	s := h.session()
	s.gone = true
	s.core.stats.Cut[metric.CutKilled]++
	s.core.Log.Debug("client ended (CLIENT KILL)", "client", s.conn.RemoteAddr(), "id", s.client.ID)
	s.releaseServerState()
	if s.conn.Buffered() == 0 {
		s.conn.CloseAfterFlush() // like Redis, without the TCP reset of an abort
		return
	}
	s.abandon()
}

// End is Session.end.
func (h *host) End() { h.session().end() }
