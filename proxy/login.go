package proxy

import (
	"bytes"

	"ringmain/internal/command"
	"ringmain/proxy/multi"
	"ringmain/proxy/users"
	"ringmain/resp"
)

// denied is called if a command needs a higher access level than the client has. It answers with an error and returns
// true. But unauthenticated clients may use some commands, such as AUTH. For these commands, denied does nothing and
// returns false.
func (s *Session) denied(cmd *command.Command) bool {
	switch {
	case s.Authenticated():
		multi.Refuse(s.multi(), cmd, s.Denial(cmd))
	case cmd.Flags&command.NoAuth != 0:
		return false
	default:
		multi.Refuse(s.multi(), cmd, resp.TextNoAuth)
	}
	return true
}

// logFlush logs who has asked for a command that takes all keys of a database away. within is "multi", the command that calls a
// script, or "".
func (s *Session) logFlush(name, within string) {
	account := users.Default
	if u := s.User(); u != nil {
		account = u.Name
	}
	attributes := []any{"command", name, "database", s.Client().Database, "user", account, "client", s.RemoteAddr()}
	if within != "" {
		attributes = append(attributes, "within", within)
	}
	s.core.Log.Info("flush requested", attributes...)
}

// isHTTP recognises the first line of an HTTP request. For the parser, this line is an inline command with three words.
func isHTTP(r *resp.Request) bool {
	return r.Raw == nil && len(r.Args) == 3 && bytes.HasPrefix(r.Args[2], []byte("HTTP/1."))
}
