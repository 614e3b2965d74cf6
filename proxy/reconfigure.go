package proxy

import (
	"slices"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/login"
)

// Reconfigure replaces the Config, and applies the current settings of the listeners and their accounts to all clients.
// When Reconfigure has returned on every loop, clients can no longer begin commands that the new settings forbid. Only
// Limits, Local, Traces, Backends, Hedges, StrictKeys, SplitTransactions, Waits, QuorumKeys, QuorumKeysEpoch and Locks of cfg may
// differ from the earlier Config. The comment on backend.Server.Use says which options in Backends can change.
func (c *Core) Reconfigure(cfg *Config) {
	for i, opt := range cfg.Backends {
		if opt != c.Backends[i] {
			c.Servers.Server(int32(i)).Use(opt)
		}
	}
	regrouped := cfg.QuorumKeysEpoch != c.QuorumKeysEpoch
	c.Config = cfg
	c.loginLimits = login.Limits(cfg.Limits.Request)
	c.slowLog.Use(cfg.Local, cfg.Traces)
	c.memory.Publish()
	c.hedgers.Use(c.loop, c.Hedges, c.Backends)
	c.watchIdle()
	for _, s := range c.sessions {
		if regrouped {
			s.regroupKeys()
		}
		s.reconfigure()
	}
}

// reconfigure applies the current settings to the client. If the client's listener or account is no longer in the
// configuration, the client is disconnected after its pending replies.
func (s *Session) reconfigure() {
	if s.gone || s.conn == nil {
		return
	}
	l := s.listener()
	user := l.Users.Find(s.user)
	switch {
	case s.closing: // the session executes no more commands, and ends after its pending replies
		s.drained = true
		return
	case l.Closed || l.Scope != s.listenerScope:
		s.drain()
		return
	case s.user != nil && user == nil:
		s.core.stats.Cut[metric.CutAccount]++
		s.core.Log.Info("client disconnected: its account is no longer in the configuration", "client", s.conn.RemoteAddr(), "id", s.client.ID, "user", s.user.Name)
		s.drain()
		return
	}
	oldAccess := s.access
	if oldAccess == noAccess && user == nil && l.Users != nil {
		return // the client still has to log in: identify would start its login timeout again
	}
	s.client.User = user
	s.identify(user)
	if s.access < oldAccess {
		s.loseAccess()
	}
}

// If some of the forbidden commands have not ended yet, WhenUnblocked checks them again after unblockInterval.
const unblockInterval = 2 * time.Millisecond

// forbidden is a client that has lost permissions while some of its commands were pending. These commands have the reply slots before
// the number end.
type forbidden struct {
	*Session
	end uint64
}

// ended reports whether all these commands have ended.
func (f forbidden) ended() bool { return f.gone || f.replies.head >= f.end }

// WhenUnblocked is called on the loop, after Reconfigure. Some commands are perhaps still pending, although the new settings forbid
// them. When all these commands have ended, WhenUnblocked calls done.
func (c *Core) WhenUnblocked(done func()) {
	c.forbidden = slices.DeleteFunc(c.forbidden, forbidden.ended)
	if len(c.forbidden) == 0 || c.closed {
		done()
		return
	}
	c.loop.After(unblockInterval, func() { c.WhenUnblocked(done) })
}

// drain ends the session when it has sent the pending replies. A blocking command ends as if it had timed out.
func (s *Session) drain() {
	s.drained = true
	s.end()
	s.unblockForDrain()
}

// loseAccess is called when the client has lost permissions. It makes the client's transaction fail, and ends MONITOR
// unless the client still has admin access. In three cases, it also ends the session after the pending replies: (1) the
// client is in a blocking command that it may no longer use, (2) it must log in again, but has subscriptions or uses
// CLIENT TRACKING, or (3) it is still sending a request with very many keys.
func (s *Session) loseAccess() {
	if s.access < accessLevel(command.AccessAdmin) {
		s.endMonitor()
	}
	s.tx.Abort()
	mustEnd, end := s.waits.has(inBlockingCommand) && (s.last == nil || accessLevel(s.last.Access) > s.access), s.replies.tail
	if s.waits.has(inBlockingCommand) && !mustEnd {
		end-- // the client may continue to wait for this command
	}
	s.core.forbidden = append(s.core.forbidden, forbidden{s, end})
	if s.manyKeys != nil || mustEnd || s.access == noAccess && (s.client.Subscribed || s.tracking != nil) {
		s.drain()
	}
}
