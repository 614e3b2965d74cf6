package proxy

import (
	"bytes"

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
	if s.Tenant() != nil || !s.Authenticated() || fromBrowser(args[0]) {
		return nil, false, false
	}
	cmd, refusal, waits := s.core.learned.Command(&s.Session, args)
	if refusal != nil {
		s.AbortTransaction()
		s.Answer(refusal)
	}
	return cmd, refusal != nil, waits
}

// sendApart is sendWhole on a dedicated connection, for a command that could hold up the other clients of a shared one. As with heavy
// commands, the shared connection remains if no other is available.
func (s *Session) sendApart(p router.Place, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if s.Tracker() != nil || s.SharedConn(p).Refusal() != nil {
		return s.sendWhole(p, cmd, r, size)
	}
	if !s.CaughtUp() || p.HashSlot != 0 && !s.InOrder(p) || !s.Admits(p, size) {
		return false
	}
	d := s.Conns().TryOpen(p)
	if d == nil {
		return s.sendWhole(p, cmd, r, size)
	}
	s.Suspend()
	s.RememberWrite(cmd, p)
	if p.Rerouted {
		s.RecordKeys(d.Conn(), cmd, r.Args)
	}
	receiver := s.ReceiverOn(d)
	raw := s.RawRequest(r)
	seq := s.OpenSlot(size)
	if p.HashSlot != 0 {
		s.Redirects().SentKeys(p, keysOf(cmd, r.Args))
		receiver = s.Redirects().ReceiverAt(s.Scope(), p, receiver, cmd, raw)
	}
	d.Conn().Send(receiver, seq, raw, cmd.MayWrite(), cmd.Slow)
	return true
}

// fromBrowser reports whether a command name shows that the client sends HTTP. A malicious web page can make a browser
// send an HTTP request to Ringmain's port, with Redis commands in it. So Ringmain closes such connections, like Redis.
func fromBrowser(name []byte) bool {
	return bytes.EqualFold(name, []byte("post")) || bytes.EqualFold(name, []byte("host:"))
}
