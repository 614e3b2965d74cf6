package proxy

import (
	"bytes"

	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/multi"
	"ringmain/proxy/tenant"
	"ringmain/proxy/users"
	"ringmain/resp"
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
	user          *users.User    // the client's account; a login first changes client.User, then changeUser changes this field
	tenant        *tenant.Tenant // for accounts with a key_prefix, otherwise nil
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
		s.core.logins.Await(s.host(), &s.login)
	default:
		s.access, s.requestLimits = accessLevel(u.Access), &s.core.Limits.Request
		s.login.Succeeded()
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

// isHTTP recognises the first line of an HTTP request. For the parser, this line is an inline command with three words.
func isHTTP(r *resp.Request) bool {
	return r.Raw == nil && len(r.Args) == 3 && bytes.HasPrefix(r.Args[2], []byte("HTTP/1."))
}

// isTLS recognises the beginning of a TLS handshake.
func isTLS(b []byte) bool { return len(b) > 1 && b[0] == 0x16 && b[1] == 3 }

// Permits reports whether the client's account may use a command.
func (h *host) Permits(cmd *command.Command) bool { return accessLevel(cmd.Access) <= h.access }

// AwaitsLogin implements login.Session.
func (h *host) AwaitsLogin() bool { return h.access == noAccess && !h.gone && !h.closing }
