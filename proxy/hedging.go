package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/replica"
	"ringmain/resp"
	"ringmain/router"
)

// hedged is called before a request is sent to p, and returns the Receiver for the reply. Usually, it returns receiver
// itself. But if the request is a read that a second server can also answer, the result is a Receiver of package replica.
// If the reply is late, this Receiver sends the read to the second server, too, and passes the first of the two replies
// on to receiver.
//
// seq is the sequence number for receiver, and keys is the number of keys in the request. Commands that can take long
// are never sent twice: if their reply is late, the reason is usually the command itself, so a second server would not
// be faster. Core.hedgers must not be empty.
func (s *Session) hedged(receiver backend.Receiver, seq uint64, p router.Place, cmd *command.Command, keys int, request []byte) backend.Receiver {
	h := s.core.hedgers.Of(p.Server)
	if h == nil || len(request) > replica.MaxHedged || s.IsSlow(cmd) || !s.Reader().MayUse(cmd, p, keys) {
		return receiver
	}
	return h.Begin(s, receiver, replica.LateRead{Server: p.Server, Scope: s.Scope(), Command: cmd, Seq: seq, Text: request})
}

// sendHedged sends an unchanged request on the shared connection to p, and opens the slot for its reply. If the request
// is a read and its reply is late, Ringmain also sends the read to a second server. Core.hedgers must not be empty, the
// client must not use CLIENT TRACKING, and p must not be in a Redis Cluster.
func (s *Session) sendHedged(p router.Place, cmd *command.Command, r *resp.Request, size int) {
	raw, seq := s.RawRequest(r), s.OpenSlot(size)
	s.SharedConn(p).Send(s.hedged(s, seq, p, cmd, 1, raw), seq, raw, cmd.MayWrite(), s.IsSlow(cmd))
}

// SendAgain implements replica.Client. It only sends the read to servers that may answer it (see Config.Readers).
func (s *Session) SendAgain(r *replica.LateRead, second backend.Receiver) bool {
	args := command.ArgumentsOf(nil, r.Text)
	keys := r.Command.KeyPositions(args)
	first, ok := keys.Next()
	if !ok || s.Gone() {
		return false
	}
	home := s.core.Servers.Snapshot().Pick(r.Scope, args[first])
	p, conn := s.Reader().Second(home, r, s.core.hedgers.Of(r.Server).After())
	switch {
	case conn == nil:
		return false
	case p.HashSlot == 0:
	case s.core.Servers.IsReplica(p.Server):
		second = s.Redirects().ReceiverAt(s.Scope(), p, second, r.Command, r.Text)
	default: // a primary of a Redis Cluster
		n := s.Redirects().Follow(second, p, r.Command, r.Text)
		n.AnyOrder = true // reads that replicas may answer can be executed after later commands
		second = n
	}
	conn.Send(second, r.Seq, r.Text, false, false)
	return true
}
