package proxy

import (
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/resp"
	"ringmain/router"
)

// resender sends a request again.
type resender interface {
	// loadScripts sends the scripts that the request calls, if the node possibly lacks them.
	loadScripts(conn *backend.Conn)
	// sendAgain sends the request again, on conn.
	sendAgain(conn *backend.Conn)
	// uses reports whether key is one of the request's keys.
	uses(key []byte) bool
	// giveUp is called if the request will not be sent again. It makes the request fail with f.
	giveUp(f *backend.Failure)
}

// Before Ringmain sends a request again, it waits for a moment in three cases: the request's keys are moving, the cluster
// elects a new primary, or the redirect names a node that Ringmain does not know yet. This pause is longer for older
// requests.
const (
	minRedirectPause = 5 * time.Millisecond
	maxRedirectPause = 100 * time.Millisecond
)

// pause makes the loop call n.follow after a pause. It does not block.
func (n *nodeRequest) pause() {
	waited := n.s.core.loop.Elapsed() - n.began
	n.s.core.loop.After(min(max(waited/4, minRedirectPause), maxRedirectPause), n.follow)
}

// redirect is called when a node has redirected the request instead of executing it. Ringmain will send the request again,
// but sometimes it must first wait for the replies to other requests for the same hash slot, see sendRedirected.
func (n *nodeRequest) redirect(f *backend.Failure) {
	s := n.s
	if s.gone {
		n.request.giveUp(f)
		return
	}
	first := n.failure == nil
	n.failure, n.sentAgain, n.redirectedAt = f, false, s.core.loop.Elapsed()
	if n.inBatch {
		s.core.learnRedirect(n.server, f.Redirect)
		n.followSoon()
		return
	}
	if first {
		n.answered()
		if len(s.cluster.redirected) == 0 {
			s.followNoted()
			s.cluster.countUnanswered()
		}
	}
	if f.Redirect.Kind != backend.Later {
		n.anyOrder = n.anyOrder || n.hashSlot == 0
		n.hashSlot = uint16(f.Redirect.HashSlot) + 1
	}
	if first {
		s.cluster.enqueue(n)
	}
	s.cluster.pendingEpoch = 0
	s.core.learnRedirect(n.server, f.Redirect)
	s.sendRedirected(n.queue)
}

// enqueue adds a request to the list of redirected requests for its hash slot.
func (o *inCluster) enqueue(n *nodeRequest) {
	if o.redirected == nil {
		o.redirected = map[uint16][]*nodeRequest{}
	}
	n.queue = n.hashSlot
	o.redirected[n.queue] = append(o.redirected[n.queue], n)
}

// learnRedirect is called when a server has returned the redirect r. If r says that a hash slot has a new owner,
// learnRedirect records the new owner.
func (c *Core) learnRedirect(server int32, r *backend.Redirect) {
	if r.Kind != backend.Moved {
		return
	}
	if owner := c.Servers.Snapshot().NodeAt(server, r.Address); owner >= 0 {
		c.Servers.SetHashSlot(owner, r.HashSlot)
	}
}

// done is called when the request has its reply, or has failed and will not be sent again. If another request was
// redirected and has waited for this moment, done sends that request again.
func (n *nodeRequest) done() {
	if n.inBatch {
		return
	}
	if n.failure != nil {
		n.endRedirect()
		return
	}
	n.answered()
	if len(n.s.cluster.redirected) > 0 {
		if !n.anyOrder {
			n.overtake()
		}
		n.s.sendRedirected(n.hashSlot)
	}
}

// endRedirect removes the request from inCluster.redirected, so that the next redirected request for the same hash slot
// can be sent again.
func (n *nodeRequest) endRedirect() {
	o := n.s.cluster
	n.failure = nil
	queue := n.queue
	o.redirected[queue] = slices.DeleteFunc(o.redirected[queue], func(other *nodeRequest) bool { return other == n })
	if len(o.redirected[queue]) == 0 {
		if delete(o.redirected, queue); len(o.redirected) == 0 {
			o.unanswered = nil
		}
		return
	}
	n.s.sendRedirected(queue)
}

// overtake is called when a node has executed the request n. An earlier request of the client may still be waiting to be
// sent again after a redirect, although the hash slot has now returned to the node, or the cluster works again. If the two
// requests have a key in common, overtake marks the earlier one as overtaken, so that it is not executed after n. Only
// requests with a single key can be overtaken: if a request has several keys, later commands wait for its reply.
func (n *nodeRequest) overtake() {
	for _, earlier := range n.s.cluster.redirected[n.hashSlot] {
		if c, ok := earlier.request.(*nodeCommand); ok && !earlier.sentAgain && !earlier.anyOrder {
			earlier.overtaken = earlier.overtaken || n.request.uses(c.firstKey())
		}
	}
}

// sendRedirected sends the first request in the list inCluster.redirected[queue] again. The next request in the list
// waits for the reply to the first one. sendRedirected does nothing if the first request was already sent again, or if
// other requests for the hash slot still have neither a reply nor a redirect.
func (s *Session) sendRedirected(queue uint16) {
	list := s.cluster.redirected[queue]
	if len(list) == 0 || list[0].sentAgain || s.cluster.unanswered[queue] > 0 {
		return
	}
	n := list[0]
	n.sentAgain = true
	if c, ok := n.request.(*nodeCommand); ok && c.needsSplit() {
		c.sendKeyByKey()
		return
	}
	n.followSoon()
}

// followSoon calls follow, after a pause if the node has only delayed the request.
func (n *nodeRequest) followSoon() {
	if n.failure.Redirect.Kind == backend.Later && !n.overtaken {
		n.pause()
	} else {
		n.follow()
	}
}

// nextNode returns the node to which a redirected request must be sent, or -1 if Ringmain does not know this node yet.
// ask is set if ASKING must be sent before the request. Usually, the result is the node that the redirect names. But if
// the redirect is no longer new, the keys may have moved again, so the result is the owner of the hash slot. Ringmain
// must not follow an old ASK redirect: the node could execute the request although the key has not arrived there yet.
func (n *nodeRequest) nextNode() (server int32, ask bool) {
	r, snapshot := n.failure.Redirect, n.s.core.Servers.Snapshot()
	switch {
	case r.Kind != backend.Later && n.s.core.loop.Elapsed()-n.redirectedAt < minRedirectPause:
		return snapshot.NodeAt(n.server, r.Address), r.Kind == backend.Ask
	case n.hashSlot > 0:
		return snapshot.HashSlotOwner(n.server, int(n.hashSlot)-1), false
	}
	return n.server, false // the request is invalid, so any node returns the right error
}

// follow sends a redirected request again. If the next node is not known yet, follow tries again after a pause. If the
// request must not be sent again, or is too old, follow makes it fail.
func (n *nodeRequest) follow() {
	s, c := n.s, n.s.core
	server, ask := n.nextNode()
	switch {
	case s.gone || n.overtaken || c.loop.Elapsed()-n.began >= c.Backends[n.server].Request:
		n.request.giveUp(n.failure)
		return
	case server < 0:
		n.pause()
		return
	}
	s.recordServer(router.Place{Server: server})
	conn := s.connTo(router.Place{Server: server})
	n.target, n.asking = server, ask
	n.request.loadScripts(conn)
	if ask { // send ASKING after the scripts, because it only applies to the next command
		conn.Send(ignoreReply{}, 0, requestAsking, false, false)
	}
	if n.failure.Redirect.Kind != backend.Moved { // CLIENT CACHING is not repeated; after Moved, see hashSlotMoved
		s.dropCached()
	}
	n.request.sendAgain(conn)
}

var requestAsking = resp.AppendCommand(nil, "ASKING")
