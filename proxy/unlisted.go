package proxy

import (
	"bytes"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/resp"
	"ringmain/router"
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

// sendApart is sendWhole on a dedicated connection, for a command that could hold up the other clients of a shared one. As with heavy
// commands, the shared connection remains if no other is available.
func (s *Session) sendApart(p router.Place, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if s.tracking != nil || s.sharedConn(p).Refusal() != nil {
		return s.sendWhole(p, cmd, r, size)
	}
	if !s.caughtUp() || p.HashSlot != 0 && !s.inOrder(p) || !s.admits(p, size) {
		return false
	}
	d := s.dedicated().TryOpen(p)
	if d == nil {
		return s.sendWhole(p, cmd, r, size)
	}
	s.suspend()
	s.rememberWrite(cmd, p)
	if p.Rerouted {
		s.recordWrites(d.Conn(), cmd, r.Args)
	}
	var receiver backend.Receiver = &dedicatedRequest{s: s, conn: d}
	raw := s.rawRequest(r)
	seq := s.openSlot(size)
	if p.HashSlot != 0 {
		s.sentKeys(p, keysOf(cmd, r.Args))
		receiver = s.redirects().ReceiverAt(s.scope, p, receiver, cmd, raw)
	}
	d.Conn().Send(receiver, seq, raw, cmd.MayWrite(), cmd.Slow)
	return true
}

// fromBrowser reports whether a command name shows that the client sends HTTP. A malicious web page can make a browser
// send an HTTP request to Ringmain's port, with Redis commands in it. So Ringmain closes such connections, like Redis.
func fromBrowser(name []byte) bool {
	return bytes.EqualFold(name, []byte("post")) || bytes.EqualFold(name, []byte("host:"))
}
