package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/cluster"
	"ringmain/proxy/scripts"
	"ringmain/resp"
	"ringmain/router"
)

// Redirects returns what follows the redirects of the session's requests. It is created when it is first needed.
func (s *Session) Redirects() *cluster.Client {
	if s.cluster == nil {
		s.cluster = s.core.redirects.NewClient(&s.Session)
	}
	return s.cluster
}

// InOrder is cluster.Client.InOrder, also for near.Session.
func (s *Session) InOrder(p router.Place) bool { return s.Redirects().InOrder(p) }

// sendToNode sends an unchanged request to a node of a Redis Cluster, and follows redirects. Then it passes the reply or
// the failure on to the given receiver.
func (s *Session) sendToNode(p router.Place, receiver backend.Receiver, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if !s.InOrder(p) || !s.Admits(p, size) {
		return false
	}
	s.RememberWrite(cmd, p)
	raw, conn := s.RawRequest(r), s.ConnTo(p)
	s.SendCaching(conn)
	seq, keys := s.OpenSlot(size), keysOf(cmd, r.Args)
	s.Redirects().SentKeys(p, keys)
	if scripts.Runs(cmd.ID()) {
		if probed := s.Redirects().SendScript(receiver, seq, p, conn, s.Watches(conn), cmd, raw); probed && s.Tracker() != nil && s.Client().Tracking.Caching {
			s.DropCached() // CLIENT CACHING has applied to the probe
		}
		return true
	}
	if s.core.hedgers.Any() {
		receiver = s.hedged(receiver, seq, p, cmd, keys, raw)
	}
	var follower backend.Receiver
	if receiver == backend.Receiver(s) {
		follower = s.Redirects().Noted(seq, p, cmd, len(raw))
	}
	if follower == nil {
		follower = s.Redirects().ReceiverAt(s.Scope(), p, receiver, cmd, raw)
	}
	conn.Send(follower, seq, raw, cmd.MayWrite(), s.IsSlow(cmd))
	return true
}
