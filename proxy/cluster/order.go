package cluster

import "ringmain/router"

// order has a session's pending requests to a Redis Cluster, and knows which new ones must wait. The zero value has none.
type order struct {
	// pendingEpoch is the epoch of a snapshot. Ringmain used this snapshot to select the nodes for all pending commands.
	// If the current snapshot has another epoch, new commands wait until no reply is pending. pendingEpoch is 0 if new
	// commands must wait even though the snapshot is the same, for example after a redirect.
	pendingEpoch uint64
	// If a request with several keys is pending, severalKeys is 1 + the hash slot of these keys. Otherwise, it is 0. While
	// keys are moving, it can happen that a node first refuses a request with several keys, and then executes a later
	// command on one of these keys. So later commands on this hash slot wait for the reply to the request.
	severalKeys uint16
	// latestRequest begins a linked list of the requests that have neither a reply nor a redirect yet, from the latest to
	// the earliest (Request.earlier). Short requests are not in this list at first. The method
	// Client.followNoted adds them when a node has redirected a request.
	latestRequest *Request
	// For each hash slot, unanswered counts the requests in the list that begins with latestRequest. It is nil while there
	// are no redirected requests.
	unanswered map[uint16]int
	// redirected has the requests that were redirected and have no reply yet. For each hash slot (see Request.queue),
	// there is a list of these requests in the order of the commands. There can be thousands of lists, because a single
	// MGET can lead to a redirected request for each hash slot.
	redirected map[uint16][]*Request
}

// begin is called before a command is sent while no reply is pending. epoch is that of the current snapshot.
func (o *order) begin(epoch uint64) { o.pendingEpoch, o.severalKeys = epoch, 0 }

// allows reports whether a command can be sent to p although replies are pending. epoch is that of the current snapshot.
func (o *order) allows(epoch uint64, p router.Place) bool {
	return o.pendingEpoch == epoch && o.severalKeys != p.HashSlot
}

// redirecting reports whether a redirected request has no reply yet. Each new request then needs a Request at once.
func (o *order) redirecting() bool { return o.unanswered != nil }

// countUnanswered begins to count the requests without a reply or redirect, because a request was redirected.
func (o *order) countUnanswered() {
	o.unanswered = map[uint16]int{}
	for n := o.latestRequest; n != nil; n = n.earlier {
		o.unanswered[n.hashSlot]++
	}
}

// enqueue adds a request to the list of redirected requests for its hash slot.
func (o *order) enqueue(n *Request) {
	if o.redirected == nil {
		o.redirected = map[uint16][]*Request{}
	}
	n.queue = n.hashSlot
	o.redirected[n.queue] = append(o.redirected[n.queue], n)
}

// sendRedirected sends the first request in the list order.redirected[queue] again. The next request in the list
// waits for the reply to the first one. sendRedirected does nothing if the first request was already sent again, or if
// other requests for the hash slot still have neither a reply nor a redirect.
func (o *order) sendRedirected(queue uint16) {
	list := o.redirected[queue]
	if len(list) == 0 || list[0].sentAgain || o.unanswered[queue] > 0 {
		return
	}
	n := list[0]
	n.sentAgain = true
	if c, ok := n.Resender.(*Command); ok && c.needsSplit() {
		c.sendKeyByKey()
		return
	}
	n.followSoon()
}
