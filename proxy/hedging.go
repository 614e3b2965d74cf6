package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/replica"
	"ringmain/resp"
	"ringmain/router"
)

// hedged is called before a request is sent to p, and returns the Receiver for the reply. Usually, it returns receiver
// itself. But if the request is a read that a second server can also answer, the result is a Receiver of package hedge.
// If the reply is late, this Receiver sends the read to the second server, too, and passes the first of the two replies
// on to receiver.
//
// seq is the sequence number for receiver, and keys is the number of keys in the request. Commands that can take long
// are never sent twice: if their reply is late, the reason is usually the command itself, so a second server would not
// be faster. Core.hedgers must not be empty.
func (s *Session) hedged(receiver backend.Receiver, seq uint64, p router.Place, cmd *command.Command, keys int, request []byte) backend.Receiver {
	h := s.core.hedgers.Of(p.Server)
	if h == nil || len(request) > replica.MaxHedged || cmd.Slow || !s.reader().MayUse(cmd, p, keys) {
		return receiver
	}
	return h.Begin((*lateReads)(s), receiver, replica.LateRead{Server: p.Server, Scope: s.scope, Command: cmd, Seq: seq, Text: request})
}

// sendHedged sends an unchanged request on the shared connection to p, and opens the slot for its reply. If the request
// is a read and its reply is late, Ringmain also sends the read to a second server. Core.hedgers must not be empty, the
// client must not use CLIENT TRACKING, and p must not be in a Redis Cluster.
func (s *Session) sendHedged(p router.Place, cmd *command.Command, r *resp.Request, size int) {
	raw, seq := s.rawRequest(r), s.openSlot(size)
	s.sharedConn(p).Send(s.hedged(s, seq, p, cmd, 1, raw), seq, raw, cmd.MayWrite(), cmd.Slow)
}

// lateReads is a Session with the methods that package hedge calls. It implements replica.Client.
type lateReads Session

// CountCopy implements replica.Client.
func (l *lateReads) CountCopy(n int) { (*Session)(l).redirects().CountCopy(n) }

// SendAgain implements replica.Client. It only sends the read to servers that may answer it (see Config.Readers).
func (l *lateReads) SendAgain(r *replica.LateRead, second backend.Receiver) bool {
	s := (*Session)(l)
	args := command.ArgumentsOf(nil, r.Text)
	keys := r.Command.KeyPositions(args)
	first, ok := keys.Next()
	if !ok || s.gone {
		return false
	}
	home := s.core.Servers.Snapshot().Pick(r.Scope, args[first])
	p, conn := s.reader().Second(home, r, s.core.hedgers.Of(r.Server).After())
	switch {
	case conn == nil:
		return false
	case p.HashSlot == 0:
	case s.core.Servers.IsReplica(p.Server):
		second = s.redirects().ReceiverAt(s.scope, p, second, r.Command, r.Text)
	default: // a primary of a Redis Cluster
		n := s.redirects().Follow(second, p, r.Command, r.Text)
		n.AnyOrder = true // reads that replicas may answer can be executed after later commands
		second = n
	}
	conn.Send(second, r.Seq, r.Text, false, false)
	return true
}
