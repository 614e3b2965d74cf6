package backend

import "time"

// In a pool that waits, failing a late request gains nothing: a read would be sent to the same server again, and a write would cost its
// client the connection. So the request is *awaited* instead. See "Awaited replies" in DESIGN.md.

// proofRounds is how many questions in a row a server must answer to a witness before its silence on another connection counts as the
// fault of that connection. A server serves all its connections in each turn, so two would do if no packet were ever delayed.
const proofRounds = 3

// silence is what a connection with pending requests knows since it has last received anything. The zero value stands for no silence.
type silence struct {
	// noticed is set if a request is late, and nothing has arrived for Options.Request.
	noticed bool
	// isShared is set if Facts has been told of the silence, see shareSilence.
	isShared bool
	// witness has been asked about the silence, or is nil. rounds is witness.rounds at that time.
	witness *witness
	rounds  int
}

// awaits reports whether late requests keep waiting for their replies.
func (c *Conn) awaits() bool {
	opt := c.server.opt
	return opt.Wait > 0 && c.confirms() && !opt.Replica && !opt.Facts.role.readOnly.Load()
}

// grace returns for how long a request is awaited after its deadline.
func (c *Conn) grace(e *entry) time.Duration {
	opt := c.server.opt
	switch {
	case !c.awaits() || e.endsDrain():
		return 0
	case e.slow:
		return max(0, opt.Wait-opt.Slow)
	}
	return max(0, opt.Wait-opt.Request)
}

// givesUpAt returns the Elapsed time at which a request without a reply fails.
func (c *Conn) givesUpAt(e *entry) time.Duration {
	return c.deadlines.loopTime(e.deadline) + c.grace(e)
}

// Silent reports whether late requests are awaited on a connection on which nothing arrives. It accepts further requests, but they
// had better wait: if the server fails over, only those that were not sent are certain to have had no effect.
func (c *Conn) Silent() bool { return c.silence.noticed }

// Silence returns the error for a request that is not sent, because the server does not answer.
func (s *Server) Silence() *Failure { return s.failure(reasonSilent) }

// reviewAwaited does for late requests all that a deadline does besides failing them, so that awaiting them delays no failover and no
// drain. It closes the connection if that is dead.
func (c *Conn) reviewAwaited(now time.Duration) {
	s := c.server
	c.noteSilence(now)
	anyLate := false
	for p := c.queue.head; p < c.queue.tail && c.queue.at(p).sent+s.opt.Request <= now; p++ {
		e := c.queue.at(p)
		if c.deadlines.loopTime(e.deadline) > now {
			continue
		}
		if e.endsDrain() {
			c.abort(reasonKeysMoved, nil)
			return
		}
		anyLate = true
		c.uncountSlow(e)
	}
	if anyLate && now-c.lastByte >= s.opt.Request && !c.silence.noticed {
		c.silence.noticed = true
		s.suspect(false)
		s.logSlow(c.queue.len())
	}
	switch {
	case c.deadlines.silent(now):
		if c.provesDead() {
			c.abort(reasonSilent, nil)
		}
	case s.opt.Reroutes && c.queue.len() > 0 && !c.queue.at(c.queue.head).blocking && now-c.silentSince() >= s.opt.Request:
		// A slow command is first, and not late. Without questions, its server's time to confirm a kill would only begin with the reroute.
		c.provesDead()
	}
}

// slowLogPause is the least time between two warnings of a loop about awaited replies from one server.
const slowLogPause = 10 * time.Second

func (s *Server) logSlow(pending int) {
	if now := s.loop.Elapsed(); now >= s.nextSlowLog {
		s.nextSlowLog = now + slowLogPause
		s.opt.Log.Warn("server does not answer in time", "pool", s.opt.Pool, "node", s.name, "address", s.address, "pending", pending)
	}
}

// provesDead has a witness question the server about a silent connection, and reports whether the server has answered proofRounds
// times since the first call. Call it at each witness.interval.
func (c *Conn) provesDead() bool {
	w := c.server.witnessAt(c.attempt.address)
	if c.silence.witness != w {
		c.silence.witness, c.silence.rounds = w, w.rounds
	}
	if w.rounds-c.silence.rounds >= proofRounds {
		return true
	}
	if c.state == ready && !c.queue.at(c.queue.head).blocking {
		w.ask(c.handshake.id)
	} else {
		w.ask(0)
	}
	return false
}

// endSilence is called when input has arrived after a silence.
func (c *Conn) endSilence() {
	if c.silence.isShared {
		c.server.opt.Facts.NoteAnswer(c.server.loop.Now())
	}
	c.silence = silence{}
	c.server.wake()
}
