package proxy

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/resp"
	"ringmain/router"
)

// In a pool that is a Redis Cluster, the nodes decide which of them has a key. If a client's command reaches the wrong
// node, this node does not execute it, but returns a redirect. Ringmain then sends the command again, to the right
// node. So clients never see a redirect.
//
// Commands of one client on one key must stay in order. So before Ringmain sends a redirected command again, it waits
// until each pending command of the client on the same hash slot has a reply or a redirect. New commands of the client
// wait until no reply is pending. Redirects are rare, so clients seldom have to wait.

// inCluster is a session's state for commands to a Redis Cluster.
type inCluster struct {
	// pendingEpoch is the epoch of a snapshot. Ringmain used this snapshot to select the nodes for all pending commands.
	// If the current snapshot has another epoch, new commands wait until no reply is pending. pendingEpoch is 0 if new
	// commands must wait even though the snapshot is the same, for example after a redirect.
	pendingEpoch uint64
	// If a request with several keys is pending, severalKeys is 1 + the hash slot of these keys. Otherwise, it is 0. While
	// keys are moving, it can happen that a node first refuses a request with several keys, and then executes a later
	// command on one of these keys. So later commands on this hash slot wait for the reply to the request.
	severalKeys uint16
	// latestRequest begins a linked list of the requests that have neither a reply nor a redirect yet, from the latest to
	// the earliest (nodeRequest.earlier). Short requests are not in this list at first (see notedRequests). The method
	// followNoted adds them when a node has redirected a request.
	latestRequest *nodeRequest
	// fromNotes has the requests that the method followNoted has added to the list of latestRequest, by the numbers of
	// their reply slots. When the node that first got a request has answered, the request is removed from fromNotes.
	// fromNotes is nil if it has no requests.
	fromNotes map[uint64]*nodeCommand
	// For each hash slot, unanswered counts the requests in the list that begins with latestRequest. It is nil while there
	// are no redirected requests.
	unanswered map[uint16]int
	// redirected has the requests that were redirected and have no reply yet. For each hash slot (see nodeRequest.queue),
	// there is a list of these requests in the order of the commands. There can be thousands of lists, because a single
	// MGET can lead to a redirected request for each hash slot.
	redirected map[uint16][]*nodeRequest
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
	if o.copied >= longRequest {
		s.core.watch(s)
	}
	s.core.memoryGrew(n)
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
		o.pendingEpoch, o.severalKeys = epoch, 0
		return true
	}
	return o.pendingEpoch == epoch && o.severalKeys != p.HashSlot || s.caughtUp()
}

// sentKeys is called when a request was sent to p. count is the number of its keys. If the request has several keys, later
// commands on their hash slot will wait for the reply to the request.
func (s *Session) sentKeys(p router.Place, count int) {
	o := s.cluster
	switch {
	case count < 2:
	case s.core.Servers.IsReplica(p.Server): // reads from replicas may be executed in any order
	case o.severalKeys != 0: // severalKeys already has a hash slot, and cannot store another one, so all later commands must wait
		o.pendingEpoch = 0
	default:
		o.severalKeys = p.HashSlot
	}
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

// nodeRequest is a request to a Redis Cluster that Ringmain can send again after a redirect.
type nodeRequest struct {
	// anyOrder is set if the request may be executed after later commands of the client. This is the case if the request
	// has no valid keys, or if it is a read that was first sent to a replica.
	anyOrder bool
	// inBatch is set if the request belongs to a batch. It is then in none of the lists, and waits for no other request.
	inBatch  bool
	s        *Session
	server   int32         // the node that first got the request
	hashSlot uint16        // 1 + the hash slot of the request's keys; 0 if it is not known
	began    time.Duration // when the request was first sent, by the loop's Elapsed
	request  resender      // sends the request again
	target   int32         // the node that got the request last
	asking   bool          // ASKING was sent to target before the request
	// earlier and later are the neighbours in the list of requests without a reply or redirect, which begins with
	// inCluster.latestRequest.
	earlier, later *nodeRequest

	// The following fields are only set after a redirect.

	// The request is in the list inCluster.redirected[queue]. queue stays the same even if a later redirect changes hashSlot.
	queue        uint16
	failure      *backend.Failure // the latest redirect
	redirectedAt time.Duration    // when the latest redirect arrived, by the loop's Elapsed
	sentAgain    bool             // the request was sent again after the latest redirect, or will be after a pause
	// overtaken is set if a node has already executed a later command on the same key. In this case, the request must not
	// be sent again.
	overtaken bool
}

// begin is called before the request is sent to p for the first time. It adds the request to the list of requests
// without a reply or redirect. n.request must be set, and the other fields must be zero.
func (n *nodeRequest) begin(s *Session, p router.Place) {
	o := s.clusterState()
	n.s, n.server, n.hashSlot, n.began = s, p.Server, p.HashSlot, s.core.loop.Elapsed()
	n.target, n.asking = p.Server, false
	if o.latestRequest != nil {
		n.earlier, o.latestRequest.later = o.latestRequest, n
	}
	o.latestRequest = n
	if o.unanswered != nil {
		o.unanswered[n.hashSlot]++
	}
}

// answered removes the request from the list of requests without a reply or redirect.
func (n *nodeRequest) answered() {
	o := n.s.cluster
	if n.later != nil {
		n.later.earlier = n.earlier
	} else {
		o.latestRequest = n.earlier
	}
	if n.earlier != nil {
		n.earlier.later = n.later
	}
	n.earlier, n.later = nil, nil
	if o.unanswered != nil {
		o.unanswered[n.hashSlot]--
	}
}

// countUnanswered begins to count the requests without a reply or redirect, because a request was redirected.
func (o *inCluster) countUnanswered() {
	o.unanswered = map[uint16]int{}
	for n := o.latestRequest; n != nil; n = n.earlier {
		o.unanswered[n.hashSlot]++
	}
}
