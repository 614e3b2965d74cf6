package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/proxy/tenant"
	"ringmain/proxy/users"
	"ringmain/resp"
)

// asTenant adds the account's key_prefix to the keys of a request, and makes sure that the prefix is removed from the
// reply. grown is the number of bytes that were added. If the command is forbidden for the account, asTenant answers
// with the error, and ok is false.
func (s *Session) asTenant(cmd *command.Command, r *resp.Request) (grown int, ok bool) {
	if cmd.Policy == command.Refused { // runCommand refuses the command for all accounts
		return 0, true
	}
	before := length(r.Args)
	args, reply, text := s.withPrefix(cmd, r.Args)
	if text != "" {
		s.AbortTransaction()
		s.Fail(text)
		return 0, false
	}
	r.Args = args
	s.RemovePrefix(reply)
	if grown = length(args) - before; grown > 0 || cmd.Policy == command.ScriptExists {
		r.Raw = nil
	}
	return grown, true
}

// withPrefix adds the account's key_prefix to the keys of a request. The results have the same meaning as those of
// Tenant.Request.
func (s *Session) withPrefix(cmd *command.Command, args [][]byte) (out [][]byte, reply tenant.Kind, text string) {
	switch {
	case session.CallsScript(cmd):
		out, text = s.scriptAsTenant(cmd, args)
		return out, tenant.AsIs, text
	case cmd.Policy == command.ScriptLoad && s.core.Scripts.IsLock(args[2]):
		return args, tenant.AsIs, ""
	case cmd.Policy == command.ScriptExists:
		for i := 2; i < len(args); i++ {
			if isLock, _ := s.core.Scripts.IsLockByDigest(args[i]); !isLock {
				args[i] = []byte(scripts.UnknownDigest)
			}
		}
		return args, tenant.AsIs, ""
	}
	return s.Tenant().Request(&s.core.tenants, cmd, args)
}

// scriptAsTenant adds the account's key_prefix to the keys of a command that calls a script. Accounts with a key_prefix can only
// run known lock scripts on servers, because other scripts can use undeclared keys. All scripts on quorum keys pass: no server runs
// them, and package quorumkeys checks them later. If the command is refused, text is the error. Otherwise, text is "".
func (s *Session) scriptAsTenant(cmd *command.Command, args [][]byte) (out [][]byte, text string) {
	out, text = s.Tenant().Script(&s.core.tenants, cmd, args)
	if text != "" {
		return out, text
	}
	if s.core.QuorumKeys != nil {
		if quorumKeys, _, _ := s.Quorum().PatternFor(cmd, out); quorumKeys != nil {
			return out, ""
		}
	}
	isLock, isKnown := scripts.ByText(cmd) && s.core.Scripts.IsLock(out[1]), true
	if scripts.ByDigest(cmd) {
		isLock, isKnown = s.core.Scripts.IsLockByDigest(out[1])
	}
	switch {
	case isLock:
		return out, ""
	case !isKnown: // the client then sends the text
		return out, errNoScript
	}
	return out, tenant.Denied(cmd)
}

const errNoScript = "NOSCRIPT No matching script. Please use EVAL."

// length returns the approximate size of a request with these arguments, in bytes.
func length(args [][]byte) int {
	n := 0
	for _, arg := range args {
		n += len(arg) + argumentOverhead
	}
	return n
}

// argumentOverhead is the approximate number of bytes that a request needs for an argument besides the argument itself.
const argumentOverhead = 8

// changeUser is called after a login. If the new account has another key_prefix, the client loses its transaction,
// subscriptions and tracked keys.
func (s *Session) changeUser(u *users.User) {
	before := s.Tenant()
	s.Identify(u)
	if s.Tenant() != before {
		s.resetState()
	}
}

// changesTenant reports whether a command can change the client's key_prefix. Such a command has to wait for all
// pending replies, which still need the current prefix.
func (s *Session) changesTenant(cmd *command.Command) bool {
	return s.Tenant() != nil && local.ChangesUser(cmd)
}
