package redirect

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// Session is what a Request needs from a client's session.
type Session interface {
	// Gone reports whether the client gets no more replies.
	Gone() bool
	Loop() ioloop.Loop
	Servers() *servers.Set
	Options(server int32) *backend.Options
	// ConnTo returns the connection on which the session sends commands to a place.
	ConnTo(p router.Place) *backend.Conn
	// FollowNoted begins a Request for each pending request that has none yet.
	FollowNoted()
	// RecordServer notes for WAIT that a write may be sent to p.
	RecordServer(p router.Place)
	// DropCached tells the client to drop all cached values, if it uses CLIENT TRACKING.
	DropCached()
}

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

// Command is the Resender of a request with a single command.
type Command interface {
	Resender
	FirstKey() []byte
	// NeedsSplit reports whether SendKeyByKey must be called instead of SendAgain.
	NeedsSplit() bool
	SendKeyByKey()
}

// Request is a request to a Redis Cluster that Ringmain can send again after a redirect.
type Request struct {
	// AnyOrder is set if the request may be executed after later commands of the client. This is the case if the request
	// has no valid keys, or if it is a read that was first sent to a replica.
	AnyOrder bool
	// inBatch is set if the request belongs to a batch. It is then in none of the lists, and waits for no other request.
	inBatch  bool
	s        Session
	order    *Order        // nil in a batch
	server   int32         // the node that first got the request
	hashSlot uint16        // 1 + the hash slot of the request's keys; 0 if it is not known
	Began    time.Duration // when the request was first sent, by the loop's Elapsed
	Resender Resender      // sends the request again
	target   int32         // the node that got the request last
	asking   bool          // ASKING was sent to target before the request
	// earlier and later are the neighbours in the list of requests without a reply or redirect, which begins with
	// Order.latestRequest.
	earlier, later *Request

	// The following fields are only set after a redirect.

	// The request is in the list Order.redirected[queue]. queue stays the same even if a later redirect changes hashSlot.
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
func (n *Request) Begin(s Session, o *Order, p router.Place) {
	n.order = o
	n.s, n.server, n.hashSlot, n.Began = s, p.Server, p.HashSlot, s.Loop().Elapsed()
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
	o := n.order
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

// BeginInBatch is Begin for a request that waits for no other one.
func (n *Request) BeginInBatch(s Session, p router.Place) {
	n.inBatch, n.s, n.server, n.hashSlot, n.Began = true, s, p.Server, p.HashSlot, s.Loop().Elapsed()
}

// Place returns the node that first got the request, and the hash slot of its keys.
func (n *Request) Place() router.Place { return router.Place{Server: n.server, HashSlot: n.hashSlot} }

// Target returns the node that got the request last, and whether ASKING was sent before it.
func (n *Request) Target() (server int32, asking bool) { return n.target, n.asking }

// Scattered reports whether the latest redirect says that the request's keys are on two nodes, and the request may still be
// executed. There must have been a redirect.
func (n *Request) Scattered() bool {
	return n.failure.Redirect.Scattered && n.hashSlot != 0 && !n.overtaken
}

// Reusable reports whether Begin may be called again after Done and Reset. It must be called before Done.
func (n *Request) Reusable() bool { return n.failure == nil && !n.inBatch }

// Reset forgets the session. Begin overwrites the other fields, or they are still zero.
func (n *Request) Reset() { n.s, n.order, n.AnyOrder = nil, nil, false }
