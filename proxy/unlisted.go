package proxy

import (
	"bytes"

	"ringmain/internal/command"
)

// unlisted finds a command that is not in the command table. cmd is nil if the servers do not have this command either.
// If handled is true, unlisted has answered the request with an error. If waits is true, the session has to wait until
// a server has answered, and then resumes with the same request.
func (s *Session) unlisted(args [][]byte) (cmd *command.Command, handled, waits bool) {
	// Accounts with a key_prefix cannot use unlisted commands, because these might use keys of other accounts.
	// Unauthenticated clients must not cause work for servers.
	if s.tenant != nil || s.access == noAccess || fromBrowser(args[0]) {
		return nil, false, false
	}
	cmd, refusal, waits := s.core.learned.Command(s.host(), args)
	if refusal != nil {
		s.tx.Abort()
		s.answer(refusal)
	}
	return cmd, refusal != nil, waits
}

// fromBrowser reports whether a command name shows that the client sends HTTP. A malicious web page can make a browser
// send an HTTP request to Ringmain's port, with Redis commands in it. So Ringmain closes such connections, like Redis.
func fromBrowser(name []byte) bool {
	return bytes.EqualFold(name, []byte("post")) || bytes.EqualFold(name, []byte("host:"))
}
