package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/cluster"
	"ringmain/proxy/scripts"
	"ringmain/resp"
	"ringmain/router"
)

// inCluster is a session's state for commands to a Redis Cluster.
type inCluster struct {
	cluster.State
	// fromNotes has the requests that the method followNoted has added to the Order, by the numbers of
	// their reply slots. When the node that first got a request has answered, the request is removed from fromNotes.
	// fromNotes is nil if it has no requests.
	fromNotes map[uint64]*cluster.Command
	check     cluster.Check
}

// bytes returns how much memory the copies of pending requests take. o may be nil.
func (o *inCluster) bytes() int {
	if o == nil {
		return 0
	}
	return o.Bytes()
}

// clusterState returns s.cluster, and creates it when it is first needed.
func (s *Session) clusterState() *inCluster {
	if s.cluster == nil {
		s.cluster = &inCluster{}
	}
	return s.cluster
}

// redirects returns what follows the redirects of the session's requests.
func (s *Session) redirects() cluster.Client {
	return s.core.redirects.Client(s.host(), &s.clusterState().State)
}

// inOrder reports whether a command can be sent to p now. It returns false if the command could be executed before earlier
// commands of the client. The command must then wait, and the session resumes when no reply is pending.
func (s *Session) inOrder(p router.Place) bool {
	o, epoch := s.clusterState(), s.core.Servers.Snapshot().Epoch
	if s.replies.empty() {
		o.Begin(epoch)
		return true
	}
	return o.Allows(epoch, p) || s.caughtUp()
}

// sentKeys is cluster.Order.SentKeys.
func (s *Session) sentKeys(p router.Place, count int) {
	s.clusterState().SentKeys(&s.core.Servers, p, count)
}

// sendToNode sends an unchanged request to a node of a Redis Cluster, and follows redirects. Then it passes the reply or
// the failure on to the given receiver.
func (s *Session) sendToNode(p router.Place, receiver backend.Receiver, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if !s.inOrder(p) || !s.admits(p, size) {
		return false
	}
	s.rememberWrite(cmd, p)
	raw, conn := s.rawRequest(r), s.connTo(p)
	if s.tracking != nil {
		s.tracking.SendCaching(conn)
	}
	seq, keys := s.openSlot(size), keysOf(cmd, r.Args)
	s.sentKeys(p, keys)
	if scripts.Runs(cmd.ID()) {
		if probed := s.redirects().SendScript(receiver, seq, p, conn, s.tx.WatchesOn(conn), cmd, raw); probed && s.tracking != nil && s.client.Tracking.Caching {
			s.dropCached() // CLIENT CACHING has applied to the probe
		}
		return true
	}
	if s.core.hedgers.Any() {
		receiver = s.hedged(receiver, seq, p, cmd, keys, raw)
	}
	if receiver == backend.Receiver(s) && s.noted(seq, p, cmd, len(raw)) {
		receiver = (*notedRequests)(s)
	} else {
		receiver = s.redirects().ReceiverAt(s.scope, p, receiver, cmd, raw)
	}
	conn.Send(receiver, seq, raw, cmd.MayWrite(), cmd.Slow)
	return true
}

// FollowNoted implements cluster.RedirectSession.
func (h *host) FollowNoted() { h.session().followNoted() }

// RecordServer implements cluster.RedirectSession.
func (h *host) RecordServer(p router.Place) { h.session().recordServer(p) }

// DropCached implements cluster.RedirectSession.
func (h *host) DropCached() { h.session().dropCached() }

// Watches implements cluster.RedirectSession.
func (h *host) Watches(conn *backend.Conn) bool { return h.tx.WatchesOn(conn) }

// NodeCheck implements cluster.Session.
func (h *host) NodeCheck() *cluster.Check { return &h.session().clusterState().check }

// NodeDatabases implements cluster.Session.
func (h *host) NodeDatabases() cluster.Databases { return h.core.nodeDatabases }

// DatabaseChanged implements cluster.Session.
func (h *host) DatabaseChanged(seq uint64) { h.session().databaseChanged(seq) }
