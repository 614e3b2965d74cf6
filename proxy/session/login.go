package session

import (
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/tenant"
	"ringmain/proxy/users"
	"ringmain/router"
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
	user          *users.User    // the client's account; a login first changes client.User, then Identify changes this field
	tenant        *tenant.Tenant // for accounts with a key_prefix, otherwise nil
}

// Scope selects the pools that the client can use.
func (s *Session) Scope() router.Scope { return s.scope }

// ListenerScope selects the pools that the clients of the session's listener can use.
func (s *Session) ListenerScope() router.Scope { return s.listenerScope }

// User returns the client's account, or nil.
func (s *Session) User() *users.User { return s.user }

// Tenant returns the key_prefix of the client's account, or nil.
func (s *Session) Tenant() *tenant.Tenant { return s.tenant }

// Authenticated reports whether the client has logged in, or needs no login.
func (s *Session) Authenticated() bool { return s.access != noAccess }

// VisibleTo reports whether the account u may see the client in CLIENT LIST, and disconnect it with CLIENT KILL. An
// account with a key_prefix only sees the clients that have logged in as this account.
func (s *Session) VisibleTo(u *users.User) bool { return u == nil || u.Tenant == nil || u == s.user }

// SetListener sets the listener that has accepted the client. The session then uses the scope of this listener, and not the
// scope that was passed to Init. SetListener is called before the session is opened.
func (s *Session) SetListener(l *local.Listener) {
	s.client.Listener = l
	s.listenerScope = l.Settings().Scope
}

// Rescope is called when the pools may have changed. It selects the pools of the account's key_prefix again.
func (s *Session) Rescope() {
	if s.tenant != nil {
		s.scope = s.Loop.Servers.Snapshot().Narrow(s.listenerScope, s.tenant.Prefix())
	}
}

// Identify sets the client's account to u. This also sets the client's permissions, and the pools that it can use. If u
// is nil, the client is unauthenticated, or needs no login.
func (s *Session) Identify(u *users.User) {
	s.user, s.tenant, s.scope = u, nil, s.listenerScope
	if u != nil && u.Tenant != nil {
		s.tenant = u.Tenant
		s.scope = s.Loop.Servers.Snapshot().Narrow(s.scope, s.tenant.Prefix())
	}
	switch l := s.listener(); {
	case l.Users == nil:
		s.access, s.requestLimits = accessLevel(command.AccessAdmin), &s.Loop.Limits.Request
		if l.Guarded { // another listener requires a login, so clients that need no login here get no admin access
			s.access = accessLevel(command.AccessWrite)
		}
	case u == nil:
		s.access, s.requestLimits = noAccess, &s.Loop.loginLimits
		s.Loop.Logins.Await(s, &s.login)
	default:
		s.access, s.requestLimits = accessLevel(u.Access), &s.Loop.Limits.Request
		s.login.Succeeded()
	}
}

// listener returns the current settings of the client's listener.
func (s *Session) listener() local.ListenerSettings {
	if s.client.Listener == nil {
		return local.ListenerSettings{Scope: s.listenerScope, Users: s.Loop.Users}
	}
	return s.client.Listener.Settings()
}

// isTLS recognises the beginning of a TLS handshake.
func isTLS(b []byte) bool { return len(b) > 1 && b[0] == 0x16 && b[1] == 3 }

// Permits reports whether the client's account may use a command.
func (s *Session) Permits(cmd *command.Command) bool {
	return accessLevel(cmd.Access) <= s.access || s.allowed().Has(cmd)
}

// allowed returns the commands that the client may use beyond its access level.
func (s *Session) allowed() command.Set {
	if s.user == nil {
		return command.Set{}
	}
	return s.user.Allowed
}

// Denial returns the error for a command that the client has logged in for, but may not use. It begins as in Redis.
func (s *Session) Denial(cmd *command.Command) string {
	switch {
	case s.tenant != nil && !tenant.Serves(cmd) && !tenant.ServesForLocks(cmd):
		return tenant.Denied(cmd)
	case s.user == nil:
		return cmd.Denied("this listener has no accounts, and others have: add one for it to users")
	case cmd.Policy == command.Refused && cmd.Reason != "":
		return cmd.Denied("no account has access: " + cmd.Reason)
	case cmd.ID() == command.Unlisted() || cmd.Policy == command.Refused: // allow_commands cannot have it
		return cmd.Denied("the account's access is too low")
	}
	return cmd.Denied("add '" + cmd.Written() + "' to the account's allow_commands, or raise its access")
}

// AwaitsLogin implements login.Session.
func (s *Session) AwaitsLogin() bool { return s.access == noAccess && !s.gone && !s.closing }
