package proxy

import (
	"slices"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/proxy/local"
)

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
