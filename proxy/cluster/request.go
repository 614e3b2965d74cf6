package cluster

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/router"
)

// Resender sends a request again.
type Resender interface {
	// LoadScripts sends the scripts that the request calls, if the node possibly lacks them.
	LoadScripts(conn *backend.Conn)
	// SendAgain sends the request again, on conn.
	SendAgain(conn *backend.Conn)
	// Uses reports whether key is one of the request's keys.
	Uses(key []byte) bool
	// GiveUp is called if the request will not be sent again. It makes the request fail with f.
	GiveUp(f *backend.Failure)
}

// Request is a request to a Redis Cluster that Ringmain can send again after a redirect.
type Request struct {
	// AnyOrder is set if the request may be executed after later commands of the client. This is the case if the request
	// has no valid keys, or if it is a read that was first sent to a replica.
	AnyOrder bool
	// inBatch is set if the request belongs to a batch. It is then in none of the lists, and waits for no other request.
	inBatch  bool
	c        *Client
	server   int32         // the node that first got the request
	hashSlot uint16        // 1 + the hash slot of the request's keys; 0 if it is not known
	Began    time.Duration // when the request was first sent, by the loop's Elapsed
	Resender Resender      // sends the request again
	target   int32         // the node that got the request last
	asking   bool          // ASKING was sent to target before the request
	// earlier and later are the neighbours in the list of requests without a reply or redirect, which begins with
	// order.latestRequest.
	earlier, later *Request

	// The following fields are only set after a redirect.

	// The request is in the list order.redirected[queue]. queue stays the same even if a later redirect changes hashSlot.
	queue        uint16
	failure      *backend.Failure // the latest redirect
	redirectedAt time.Duration    // when the latest redirect arrived, by the loop's Elapsed
	sentAgain    bool             // the request was sent again after the latest redirect, or will be after a pause
	// overtaken is set if a node has already executed a later command on the same key. In this case, the request must not
	// be sent again.
	overtaken bool
}

// Begin is called before the request is sent to p for the first time. It adds the request to the list of requests
// without a reply or redirect. n.Resender must be set, and the other fields must be zero.
func (n *Request) Begin(c *Client, p router.Place) {
	o := &c.order
	n.c, n.server, n.hashSlot, n.Began = c, p.Server, p.HashSlot, c.s.Loop.Elapsed()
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
func (n *Request) answered() {
	o := &n.c.order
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

// scattered reports whether the latest redirect says that the request's keys are on two nodes, and the request may still be
// executed. There must have been a redirect.
func (n *Request) scattered() bool {
	return n.failure.Redirect.Scattered && n.hashSlot != 0 && !n.overtaken
}
