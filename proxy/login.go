package proxy

import (
	"bytes"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/local"
	"ringmain/proxy/multi"
	"ringmain/proxy/tenant"
	"ringmain/proxy/users"
	"ringmain/resp"
	"ringmain/router"
)

// Limits of an unauthenticated client.
const (
	loginInput   = 1 << 20         // how many bytes it may send in total
	loginOutput  = 64 << 10        // how many bytes of replies it may leave unread
	loginTimeout = 5 * time.Second // how long it may take to log in
	// Limits of each request, as in Redis: the number of arguments, and the length of an argument in bytes.
	loginArguments = 10
	loginBulk      = 16 << 10
)

// accessLevel is the command.Access that a client has, or noAccess before its login.
type accessLevel int8

const noAccess accessLevel = -1

// identity has the account of a client, and the pools and keys that the client can use.
type identity struct {
	scope router.Scope // the pools that the client can use
	// listenerScope selects the pools that all clients of the listener can use. If the client's account has a
	// key_prefix, scope can have fewer pools.
	listenerScope router.Scope
	user          *users.User    // the client's account; a login first changes client.User, then changeUser changes this field
	tenant        *tenant.Tenant // for accounts with a key_prefix, otherwise nil
}

// login has the access level of a client. The other fields limit the time and the input of the client before its login.
type login struct {
	access        accessLevel
	loginAwaited  bool          // the session is in core.unauthenticated
	loginBytes    int32         // the number of bytes that were received before the login
	loginDeadline time.Duration // the value of loop.Elapsed() at which the login times out
}

// logins has what a loop stores about unauthenticated clients and failed logins.
type logins struct {
	loginLimits     resp.Limits // the limits of requests before the login
	unauthenticated []*Session  // clients that must still log in; closeLateLogins removes those that have done so
	wrongProtocols  limitedLog  // clients that sent HTTP or TLS
	wrongPasswords  limitedLog
}

// loginLimits returns the limits of requests before the login. l has the limits after the login.
func loginLimits(l resp.Limits) resp.Limits {
	return resp.Limits{
		Request: min(l.Request, loginInput), Arguments: min(l.Arguments, loginArguments),
		Bulk: min(l.Bulk, loginBulk), Inline: l.Inline, Unauthenticated: true,
	}
}

// identify sets the client's account to u. This also sets the client's permissions, and the pools that it can use. If u
// is nil, the client is unauthenticated, or needs no login.
func (s *Session) identify(u *users.User) {
	s.user, s.tenant, s.scope = u, nil, s.listenerScope
	if u != nil && u.Tenant != nil {
		s.tenant = u.Tenant
		s.scope = s.core.Servers.Snapshot().Narrow(s.scope, s.tenant.Prefix())
	}
	switch l := s.listener(); {
	case l.Users == nil:
		s.access, s.requestLimits = accessLevel(command.AccessAdmin), &s.core.Limits.Request
		if l.Guarded { // another listener requires a login, so clients that need no login here get no admin access
			s.access = accessLevel(command.AccessWrite)
		}
	case u == nil:
		s.access, s.requestLimits = noAccess, &s.core.loginLimits
		s.core.startLoginTimeout(s)
	default:
		s.access, s.requestLimits, s.loginBytes = accessLevel(u.Access), &s.core.Limits.Request, 0
	}
}

// listener returns the current settings of the client's listener.
func (s *Session) listener() local.ListenerSettings {
	if s.client.Listener == nil {
		return local.ListenerSettings{Scope: s.listenerScope, Users: s.core.Users}
	}
	return s.client.Listener.Settings()
}

// denied is called if a command needs a higher access level than the client has. It answers with an error and returns
// true. But unauthenticated clients may use some commands, such as AUTH. For these commands, denied does nothing and
// returns false.
func (s *Session) denied(cmd *command.Command) bool {
	switch {
	case s.access != noAccess:
		multi.Refuse(s.host(), cmd, "NOPERM this user has no permissions to run the '"+cmd.Name+"' command")
	case cmd.Flags&command.NoAuth != 0:
		return false
	default:
		multi.Refuse(s.host(), cmd, resp.TextNoAuth)
	}
	return true
}

// limitLogin disconnects an unauthenticated client that has sent too much, or does not read its replies. used is the
// number of bytes that were processed since the last call.
func (s *Session) limitLogin(used int) {
	s.loginBytes += int32(min(used, loginInput+1))
	if s.access == noAccess && (s.loginBytes > loginInput || s.pendingOutput() > loginOutput) {
		s.cut(metric.CutUnauthenticated, "it sent or requested too much before it authenticated")
	}
}

// startLoginTimeout sets the time by which the client must have logged in.
func (c *Core) startLoginTimeout(s *Session) {
	s.loginDeadline = c.loop.Elapsed() + loginTimeout
	if s.loginAwaited {
		return
	}
	s.loginAwaited = true
	c.unauthenticated = append(c.unauthenticated, s)
	if len(c.unauthenticated) == 1 {
		c.watchLogins()
	}
}

// watchLogins calls closeLateLogins regularly while there are unauthenticated clients. So clients can have up to 10%
// more time than loginTimeout.
func (c *Core) watchLogins() {
	c.loop.After(loginTimeout/10, func() {
		if c.closeLateLogins(); len(c.unauthenticated) > 0 && !c.closed {
			c.watchLogins()
		}
	})
}

// closeLateLogins disconnects the clients whose time to log in is over. It also removes clients from c.unauthenticated
// if they have logged in or disconnected.
func (c *Core) closeLateLogins() {
	now, kept := c.loop.Elapsed(), c.unauthenticated[:0]
	for _, s := range c.unauthenticated {
		switch {
		case s.access != noAccess || s.gone || s.closing:
			s.loginAwaited = false
		case now < s.loginDeadline:
			kept = append(kept, s)
		default:
			s.loginAwaited = false
			c.Log.Debug("client closed: it did not authenticate in time", "client", s.conn.RemoteAddr(), "id", s.client.ID)
			c.stats.Cut[metric.CutUnauthenticated]++
			s.end()
		}
	}
	clear(c.unauthenticated[len(kept):])
	c.unauthenticated = kept
}

// authFailed counts a failed login. Failed logins are logged at most once per minute.
func (s *Session) authFailed() {
	c := s.core
	c.stats.AuthFailures++
	if c.wrongPasswords.due(c.loop.Now()) {
		c.Log.Warn("a client gave a wrong password or an unknown user name", "client", s.conn.RemoteAddr(), "seen", c.wrongPasswords.count)
	}
}

// limitedLog limits how often similar events are logged.
type limitedLog struct {
	count  int       // all events, including those that were not logged
	logged time.Time // when an event was last logged
}

// limitedLogInterval is the shortest time between two log lines.
const limitedLogInterval = time.Minute

// due counts an event, and reports whether to log it.
func (e *limitedLog) due(now time.Time) bool {
	e.count++
	if now.Sub(e.logged) < limitedLogInterval && !e.logged.IsZero() {
		return false
	}
	e.logged = now
	return true
}

// isHTTP recognises the first line of an HTTP request. For the parser, this line is an inline command with three words.
func isHTTP(r *resp.Request) bool {
	return r.Raw == nil && len(r.Args) == 3 && bytes.HasPrefix(r.Args[2], []byte("HTTP/1."))
}

// isTLS recognises the beginning of a TLS handshake.
func isTLS(b []byte) bool { return len(b) > 1 && b[0] == 0x16 && b[1] == 3 }

// wrongProtocol disconnects a client that speaks HTTP or TLS.
func (s *Session) wrongProtocol() {
	s.core.logWrongProtocol(s)
	s.end()
}

// logWrongProtocol counts a client that speaks HTTP or TLS. Such clients are logged at most once
// per minute.
func (c *Core) logWrongProtocol(s *Session) {
	c.stats.Cut[metric.CutHTTP]++
	if c.wrongProtocols.due(c.loop.Now()) {
		c.Log.Warn("possible security attack: a client sent HTTP or TLS; its connection was closed",
			"client", s.conn.RemoteAddr(), "seen", c.wrongProtocols.count)
	}
}

// Permits reports whether the client's account may use a command.
func (h *host) Permits(cmd *command.Command) bool { return accessLevel(cmd.Access) <= h.access }
