package session

import (
	"slices"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/login"
)

// Use replaces the Config. The caller must then call WatchIdle, and Reconfigure for each session.
func (l *Loop) Use(cfg *Config) {
	for i, opt := range cfg.Backends {
		if opt != l.Backends[i] {
			l.Servers.Server(int32(i)).Use(opt)
		}
	}
	l.Config, l.Scripts.Lenient = cfg, cfg.UndeclaredKeys
	l.loginLimits = login.Limits(cfg.Limits.Request)
	l.slowLog.Use(cfg.Local, cfg.Traces, &l.Servers)
	l.ClientMemory.Publish()
}

// Reconfigure applies the current settings to the client. If the client's listener or account is no longer in the
// configuration, the client is disconnected after its pending replies.
func (s *Session) Reconfigure() {
	if s.gone || s.conn == nil {
		return
	}
	l := s.listener()
	user := l.Users.Find(s.user)
	s.followOffice(l.Office)
	switch {
	case s.gone:
		return
	case s.closing: // the session executes no more commands, and ends after its pending replies
		s.drained = true
		return
	case l.Closed || l.Sentinel || l.Scope != s.listenerScope:
		s.Drain()
		return
	case s.user != nil && user == nil:
		s.Loop.stats.Cut[metric.CutAccount]++
		s.Loop.Log.Info("client disconnected: its account is no longer in the configuration", "client", s.conn.RemoteAddr(), "id", s.client.ID, "user", s.user.Name)
		s.Drain()
		return
	}
	oldAccess, wasAllowed := s.access, s.allowed()
	if oldAccess == noAccess && user == nil && l.Users != nil {
		return // the client still has to log in: Identify would start its login timeout again
	}
	s.client.User = user
	s.Identify(user)
	if s.access < oldAccess || s.access < accessLevel(command.AccessAdmin) && !s.allowed().Includes(wasAllowed) {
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
func (l *Loop) WhenUnblocked(done func()) {
	l.forbidden = slices.DeleteFunc(l.forbidden, forbidden.ended)
	if len(l.forbidden) == 0 || l.closed {
		done()
		return
	}
	l.After(unblockInterval, func() { l.WhenUnblocked(done) })
}

// Drain ends the session when it has sent the pending replies. A blocking command ends as if it had timed out.
func (s *Session) Drain() {
	s.drained = true
	s.End()
	s.unblockForDrain()
}

var monitorCommand = command.Named("monitor")

// loseAccess is called when the client has lost permissions. It makes the client's transaction fail, and ends MONITOR
// unless the client may still use it. In three cases, it also ends the session after the pending replies: (1) the
// client is in a blocking command that it may no longer use, (2) it must log in again, but has subscriptions or uses
// CLIENT TRACKING, or (3) it is still sending a request with very many keys.
func (s *Session) loseAccess() {
	if !s.Permits(monitorCommand) {
		s.EndMonitor()
	}
	s.AbortTransaction()
	mustEnd, end := s.waits.has(inBlockingCommand) && (s.Last == nil || !s.Permits(s.Last)), s.replies.tail
	if s.waits.has(inBlockingCommand) && !mustEnd {
		end-- // the client may continue to wait for this command
	}
	s.Loop.forbidden = append(s.Loop.forbidden, forbidden{s, end})
	if s.manyKeys != nil || mustEnd || s.access == noAccess && (s.client.Subscribed || s.tracker != nil) {
		s.Drain()
	}
}
