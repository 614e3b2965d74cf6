package proxy

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/memory"
	"ringmain/proxy/redirect"
	"ringmain/resp"
	"ringmain/router"
)

// inCluster is a session's state for commands to a Redis Cluster.
type inCluster struct {
	order redirect.Order
	// fromNotes has the requests that the method followNoted has added to order, by the numbers of
	// their reply slots. When the node that first got a request has answered, the request is removed from fromNotes.
	// fromNotes is nil if it has no requests.
	fromNotes map[uint64]*nodeCommand
	// blocking is the blocking command that is being executed again after a redirect, or nil.
	blocking *blockingRequest
	// check is the check of the nodes for which a command for all of them waits, or nil.
	check *nodeCheck
	// copied is the size in bytes of the copies of pending requests.
	copied int
}

// nodeTraits is what a loop has found out about a node of a Redis Cluster. A wrong entry, such as that of an earlier node
// with the same number, is corrected or has no serious effect.
type nodeTraits struct {
	// takesMulti is set if the node has executed the latest script that it got inside a transaction. If it has refused the
	// transaction, it gets scripts without one until bareUntil, by the loop's Elapsed.
	takesMulti bool
	bareUntil  time.Duration
	database   int // the highest one that the node has accepted in SELECT
}

// traitsOf returns the loop's entry for a node.
func (c *Core) traitsOf(server int32) *nodeTraits {
	t := c.nodeTraits[server]
	if t == nil {
		if c.nodeTraits == nil {
			c.nodeTraits = map[int32]*nodeTraits{}
		}
		t = &nodeTraits{}
		c.nodeTraits[server] = t
	}
	return t
}

// bytes returns how much memory the copies of pending requests take. o may be nil.
func (o *inCluster) bytes() int {
	if o == nil {
		return 0
	}
	return o.copied
}

// countCopy adds n to the size of the session's copies of pending requests. Ringmain makes such a copy if it may have
// to send the request again. When a copy is no longer needed, countCopy is called with the negative size.
func (s *Session) countCopy(n int) {
	o := s.clusterState()
	o.copied += n
	s.core.copiedBytes += n
	if n <= 0 || s.gone {
		return
	}
	if o.copied >= memory.LongRequest {
		s.core.watch(s)
	}
	s.core.memory.Grew(n)
}

// clusterState returns s.cluster, and creates it when it is first needed.
func (s *Session) clusterState() *inCluster {
	if s.cluster == nil {
		s.cluster = &inCluster{}
	}
	return s.cluster
}

// inOrder reports whether a command can be sent to p now. It returns false if the command could be executed before earlier
// commands of the client. The command must then wait, and the session resumes when no reply is pending.
func (s *Session) inOrder(p router.Place) bool {
	o, epoch := s.clusterState(), s.core.Servers.Snapshot().Epoch
	if s.replies.empty() {
		o.order.Begin(epoch)
		return true
	}
	return o.order.Allows(epoch, p) || s.caughtUp()
}

// sentKeys is redirect.Order.SentKeys.
func (s *Session) sentKeys(p router.Place, count int) {
	s.clusterState().order.SentKeys(&s.core.Servers, p, count)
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
	if runsScript(cmd.ID()) {
		s.beginScript(receiver, seq, p, conn, cmd, raw)
		return true
	}
	if s.core.hedgers != nil {
		receiver = s.hedged(receiver, seq, p, cmd, keys, raw)
	}
	if receiver == backend.Receiver(s) && s.noted(seq, p, cmd, len(raw)) {
		receiver = (*notedRequests)(s)
	} else {
		receiver = s.receiverAt(p, receiver, cmd, raw)
	}
	conn.Send(receiver, seq, raw, cmd.MayWrite(), cmd.Slow)
	return true
}

// FollowNoted implements redirect.Session.
func (h *host) FollowNoted() { h.session().followNoted() }

// RecordServer implements redirect.Session.
func (h *host) RecordServer(p router.Place) { h.session().recordServer(p) }

// DropCached implements redirect.Session.
func (h *host) DropCached() { h.session().dropCached() }
