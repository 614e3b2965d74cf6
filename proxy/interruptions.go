package proxy

import (
	"slices"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/local"
	"ringmain/proxy/users"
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
	if s.gone || !s.inBlockingCommand {
		return
	}
	s.endBlocking("TIMEOUT", func(found int64) {
		if found == cannotUnblock && s.inBlockingCommand && !s.gone { // the server cannot end the command, so do not wait for its reply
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
		if limit > 0 && !s.gone && !s.closing && !s.inputPaused && !s.client.Subscribed && !s.monitoring && s.replies.empty() && s.conn.Buffered() == 0 && now-s.lastInput >= limit {
			c.Log.Debug("idle client closed (timeouts.client_idle)", "client", s.conn.RemoteAddr(), "id", s.client.ID)
			c.stats.Cut[metric.CutIdle]++
			s.end()
		}
	}
	c.watchIdle()
}

// killClients executes CLIENT KILL. A client that kills itself gets the reply first.
func (s *Session) killClients(args [][]byte) (done bool) {
	filter, text := local.ParseKill(args, s.client.ID, s.userVisible)
	if text != "" {
		s.fail(text)
		return true
	}
	oldForm := len(args) == oldKill
	user := s.user
	return queryLoops(s, func(c *Core) int { return c.kill(filter, s, user) }, func(seq uint64, counts []int, lost bool) {
		killed := 0
		for _, n := range counts {
			killed += n
		}
		reply := local.AppendKilled(nil, oldForm, killed)
		if lost {
			reply = []byte(errLoopQuery)
		}
		s.Reply(seq, reply, true)
	})
}

// userVisible reports whether an account with this name exists and is visible to the client. If the client's account
// has a key_prefix, the client only knows its own account.
func (s *Session) userVisible(name string) bool {
	if s.tenant != nil {
		return name == s.client.UserName()
	}
	return s.core.Local.UsersFor(&s.client).Knows(name)
}

// oldKill is the number of arguments in the old form of the command: CLIENT KILL address.
const oldKill = 3

// kill disconnects the clients of this loop that match the filter and are visible to the account user. It returns the
// number of these clients. sender is the session that has sent the CLIENT KILL. If the client of this session also
// matches, it gets the reply before it is disconnected.
func (c *Core) kill(filter *local.ClientFilter, sender *Session, user *users.User) int {
	killed := 0
	for _, s := range c.sessions {
		switch {
		case s.gone || !s.matches(filter, user):
			continue
		case s == sender:
			s.end()
		default:
			s.kill()
		}
		killed++
	}
	return killed
}

// matches reports whether the client matches the filter f, and is visible to the account u.
func (s *Session) matches(f *local.ClientFilter, u *users.User) bool {
	return s.visibleTo(u) && f.Matches(&s.client, s.kind(), s.conn.RemoteAddr(), s.conn.LocalAddr())
}

// kill disconnects the client at once. Pending commands get no reply.
func (s *Session) kill() {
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

// pause says which commands must wait because of a CLIENT PAUSE, and until when. It applies to all clients, and is
// immutable.
type pause struct {
	until time.Time
	all   bool // all commands wait; otherwise, only those that write, see Session.replicated
}

// pauseState has the sessions of a loop that wait for the end of a CLIENT PAUSE.
type pauseState struct {
	pausedSessions []*Session
	pauseEnd       ioloop.Timer
}

// pauseClients executes CLIENT PAUSE. It never makes an existing pause shorter or weaker.
func (s *Session) pauseClients(args [][]byte) {
	duration, all, text := local.ParsePause(args)
	if text != "" {
		s.fail(text)
		return
	}
	p := s.core.Peers
	now := s.core.loop.Now()
	next := &pause{now.Add(duration), all}
	p.mu.Lock()
	if old := p.pause.Load(); old != nil && now.Before(old.until) {
		next.all = next.all || old.all
		if old.until.After(next.until) {
			next.until = old.until
		}
	}
	p.setPause(next)
	p.mu.Unlock()
	s.answer(replyOK)
}

// unpauseClients executes CLIENT UNPAUSE.
func (s *Session) unpauseClients() {
	p := s.core.Peers
	p.mu.Lock()
	p.setPause(nil)
	p.mu.Unlock()
	s.answer(replyOK)
	s.core.runOnAll((*Core).releasePaused)
}

// setPause sets the current pause, or ends it if next is nil. The caller holds p.mu.
func (p *Peers) setPause(next *pause) {
	if old := p.pause.Swap(next); (old == nil) != (next == nil) {
		if next == nil {
			p.intercepting.Add(-1)
		} else {
			p.intercepting.Add(1)
		}
	}
}

// paused reports whether a command must wait because of CLIENT PAUSE. If so, the session tries the command again when
// the pause ends. Clients that have sent MONITOR never wait.
func (s *Session) paused(cmd *command.Command) bool {
	c := s.core
	p := c.Peers.pause.Load()
	if p == nil || s.monitoring || !p.all && !s.replicated(cmd) {
		return false
	}
	remaining := p.until.Sub(c.loop.Now())
	if remaining <= 0 {
		c.Peers.endPause(p)
		return false
	}
	s.waitsForWritable, s.inClientPause = true, true
	c.pausedSessions = append(c.pausedSessions, s)
	if c.pauseEnd == nil {
		c.pauseEnd = c.loop.After(remaining, c.releasePaused)
	}
	return true
}

// replicated reports whether a server would send the effects of the command to its replicas. After CLIENT PAUSE WRITE,
// only such commands wait.
func (s *Session) replicated(cmd *command.Command) bool {
	return cmd.Replicated() || cmd.ID() == execID && s.inMulti() && s.tx.writes
}

// endPause is called when the time of the given pause has passed. It ends this pause, unless a new pause has already
// replaced it.
func (p *Peers) endPause(expired *pause) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pause.Load() == expired {
		p.setPause(nil)
	}
}

// releasePaused lets the paused sessions continue.
func (c *Core) releasePaused() {
	if c.pauseEnd != nil {
		c.pauseEnd.Stop()
		c.pauseEnd = nil
	}
	waiting := c.pausedSessions
	c.pausedSessions = nil
	for _, s := range waiting {
		s.inClientPause = false
		s.Writable()
	}
}

// forgetPaused is called when a session has ended. It removes the session from the list of paused sessions.
func (c *Core) forgetPaused(s *Session) {
	if s.inClientPause {
		c.pausedSessions = slices.DeleteFunc(c.pausedSessions, func(held *Session) bool { return held == s })
	}
}
