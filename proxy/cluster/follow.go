package cluster

import (
	"slices"

	"ringmain/internal/backend"
	"ringmain/proxy/servers"
	"ringmain/proxy/session"
	"ringmain/router"
)

// Before Ringmain sends a request again, it waits for a moment in three cases: the request's keys are moving, the cluster
// elects a new primary, or the redirect names a node that Ringmain does not know yet. This pause is longer for older
// requests.

// pause makes the loop call n.follow after a pause. It does not block.
func (n *Request) pause() {
	waited := n.c.s.Loop.Elapsed() - n.Began
	n.c.s.Loop.After(min(max(waited/4, session.MinPause), session.MaxPause), n.follow)
}

// Redirect is called when a node has redirected the request instead of executing it. Ringmain will send the request again,
// but sometimes it must first wait for the replies to other requests for the same hash slot, see sendRedirected.
func (n *Request) Redirect(f *backend.Failure) {
	s := n.c.s
	if s.Gone() {
		n.Resender.GiveUp(f)
		return
	}
	first := n.failure == nil
	n.failure, n.sentAgain, n.redirectedAt = f, false, s.Loop.Elapsed()
	if n.inBatch {
		Learn(s.Servers(), n.server, f.Redirect)
		n.followSoon()
		return
	}
	if first {
		n.answered()
		if len(n.c.redirected) == 0 {
			n.c.followNoted()
			n.c.countUnanswered()
		}
	}
	if f.Redirect.Kind != backend.Later {
		n.AnyOrder = n.AnyOrder || n.hashSlot == 0
		n.hashSlot = uint16(f.Redirect.HashSlot) + 1
	}
	if first {
		n.c.enqueue(n)
	}
	n.c.pendingEpoch = 0
	Learn(s.Servers(), n.server, f.Redirect)
	n.c.sendRedirected(n.queue)
}

// Learn is called when a server has returned the redirect r. If r says that a hash slot has a new owner,
// Learn records the new owner.
func Learn(set *servers.Set, server int32, r *backend.Redirect) {
	if r.Kind != backend.Moved {
		return
	}
	if owner := set.Snapshot().NodeAt(server, r.Address); owner >= 0 {
		set.SetHashSlot(owner, r.HashSlot)
	}
}

// Done is called when the request has its reply, or has failed and will not be sent again. If another request was
// redirected and has waited for this moment, Done sends that request again.
func (n *Request) Done() {
	if n.inBatch {
		return
	}
	if n.failure != nil {
		n.endRedirect()
		return
	}
	n.answered()
	if len(n.c.redirected) > 0 {
		if !n.AnyOrder {
			n.overtake()
		}
		n.c.sendRedirected(n.hashSlot)
	}
}

// endRedirect removes the request from order.redirected, so that the next redirected request for the same hash slot
// can be sent again.
func (n *Request) endRedirect() {
	o := &n.c.order
	n.failure = nil
	queue := n.queue
	o.redirected[queue] = slices.DeleteFunc(o.redirected[queue], func(other *Request) bool { return other == n })
	if len(o.redirected[queue]) == 0 {
		if delete(o.redirected, queue); len(o.redirected) == 0 {
			o.unanswered = nil
		}
		return
	}
	n.c.sendRedirected(queue)
}

// overtake is called when a node has executed the request n. An earlier request of the client may still be waiting to be
// sent again after a redirect, although the hash slot has now returned to the node, or the cluster works again. If the two
// requests have a key in common, overtake marks the earlier one as overtaken, so that it is not executed after n. Only
// requests with a single key can be overtaken: if a request has several keys, later commands wait for its reply.
func (n *Request) overtake() {
	for _, earlier := range n.c.redirected[n.hashSlot] {
		if c, ok := earlier.Resender.(*Command); ok && !earlier.sentAgain && !earlier.AnyOrder {
			earlier.overtaken = earlier.overtaken || n.Resender.Uses(c.FirstKey())
		}
	}
}

// followSoon calls follow, after a pause if the node has only delayed the request.
func (n *Request) followSoon() {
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
func (n *Request) nextNode() (server int32, ask bool) {
	r, snapshot := n.failure.Redirect, n.c.s.Servers().Snapshot()
	switch {
	case r.Kind != backend.Later && n.c.s.Loop.Elapsed()-n.redirectedAt < session.MinPause:
		return snapshot.NodeAt(n.server, r.Address), r.Kind == backend.Ask
	case n.hashSlot > 0:
		return snapshot.HashSlotOwner(n.server, int(n.hashSlot)-1), false
	}
	return n.server, false // the request is invalid, so any node returns the right error
}

// follow sends a redirected request again. If the next node is not known yet, follow tries again after a pause. If the
// request must not be sent again, or is too old, follow makes it fail.
func (n *Request) follow() {
	s := n.c.s
	server, ask := n.nextNode()
	switch {
	case s.Gone() || n.overtaken || s.Loop.Elapsed()-n.Began >= s.Options(n.server).Request:
		n.Resender.GiveUp(n.failure)
		return
	case server < 0:
		n.pause()
		return
	}
	s.RecordServer(router.Place{Server: server})
	conn := s.ConnTo(router.Place{Server: server})
	n.target, n.asking = server, ask
	n.Resender.LoadScripts(conn)
	if ask { // send ASKING after the scripts, because it only applies to the next command
		conn.Send(session.Ignore{}, 0, session.RequestAsking, false, false)
	}
	if n.failure.Redirect.Kind != backend.Moved { // CLIENT CACHING is not repeated; after Moved, see hashSlotMoved in package proxy
		s.DropCached()
	}
	n.Resender.SendAgain(conn)
}
