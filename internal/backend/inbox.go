package backend

import "ringmain/resp"

// inbox receives the invalidations for a dedicated connection in RESP2, which has no pushes. It is a second connection, in
// RESP3, to which the first one redirects them. The Holder only sees the first one, the owner.
type inbox struct {
	own, owner *Dedicated
	id         int64 // the CLIENT ID of own; 0 if unknown
	// request makes the owner's first request. It is nil once the owner may dial.
	request func(inboxID int64) []byte
	to      Receiver // gets the reply to this request
}

// The sequence numbers of the requests whose replies an inbox receives.
const (
	inboxAsksID = iota
	ownerTracks
	addedInboxAsksID // like inboxAsksID, after AddInbox
)

var requestID = resp.AppendCommand(nil, "CLIENT", "ID")

// DedicatedWithInbox is Dedicated for CLIENT TRACKING in RESP2. It takes two connections, and returns nil unless both are
// available. request returns the CLIENT TRACKING that redirects to inboxID. It is sent before all other requests, and to gets
// its outcome, never before DedicatedWithInbox has returned.
func (s *Server) DedicatedWithInbox(database int, h Holder, request func(inboxID int64) []byte, to Receiver) *Dedicated {
	if s.closed || !s.mayAdd(2) {
		return nil
	}
	in := &inbox{request: request, to: to}
	in.owner, in.own = s.addDedicated(2, database, h), s.addDedicated(3, database, in)
	in.owner.inbox = in
	in.owner.conn.send(&entry{to: in, seq: ownerTracks}, nil) // connectOwner inserts the bytes
	in.own.conn.dial()
	in.own.conn.send(&entry{to: in, seq: inboxAsksID, internal: true}, requestID)
	return in.owner
}

// AddInbox gives an inbox to a connection that has none, before it switches to RESP2. It returns false if no connection is
// available. request and to are as for DedicatedWithInbox, but the request is sent after all others.
func (d *Dedicated) AddInbox(request func(inboxID int64) []byte, to Receiver) bool {
	s := d.conn.server
	if s.closed || !s.mayAdd(1) {
		return false
	}
	in := &inbox{owner: d, request: request, to: to}
	in.own = s.addDedicated(3, d.conn.database, in)
	d.inbox = in
	in.own.conn.dial()
	in.own.conn.send(&entry{to: in, seq: addedInboxAsksID, internal: true}, requestID)
	return true
}

// HasInbox reports whether the connection's invalidations go to an inbox, or will.
func (d *Dedicated) HasInbox() bool { return d.inbox != nil }

// InboxID returns the id to which a further CLIENT TRACKING must redirect, or 0 if d has no inbox or AwaitsInbox.
func (d *Dedicated) InboxID() int64 {
	if d.inbox == nil {
		return 0
	}
	return d.inbox.id
}

// AwaitsInbox reports whether d cannot connect yet, because its inbox has no id.
func (d *Dedicated) AwaitsInbox() bool { return d.inbox != nil && d.inbox.request != nil }

// Reply implements Receiver.
func (in *inbox) Reply(seq uint64, b []byte, last bool) {
	switch c := in.owner.conn; {
	case seq == inboxAsksID:
		if last && c.state == waiting {
			in.connectOwner()
		}
	case seq == addedInboxAsksID:
		if last {
			c.Send(in, ownerTracks, in.takeRequest(), false, false)
		}
	case c.handshake.runID != in.own.conn.handshake.runID: // the id means nothing to this process
		c.abort(reasonReplaced, nil)
		if last {
			in.to.Failed(0, c.server.failure(reasonReplaced))
		}
	default:
		in.to.Reply(0, b, last)
	}
}

// takeRequest returns the owner's CLIENT TRACKING, once the inbox has its id.
func (in *inbox) takeRequest() []byte {
	request := requestID // if the server refuses CLIENT ID, the Receiver gets this error
	if in.id = in.own.conn.handshake.id; in.id != 0 {
		request = in.request(in.id)
	}
	in.request = nil
	return request
}

// connectOwner puts the owner's first request before those that have waited meanwhile, and dials.
func (in *inbox) connectOwner() {
	c := in.owner.conn
	request := in.takeRequest()
	c.server.queuedBound += len(request)
	c.backlog = append(request[:len(request):len(request)], c.backlog...)
	for p := c.queue.head; p < c.queue.tail; p++ {
		c.queue.at(p).end += uint64(len(request))
	}
	c.dial()
}

// Failed implements Receiver.
func (in *inbox) Failed(seq uint64, f *Failure) {
	switch {
	case seq != inboxAsksID:
		in.to.Failed(0, f)
	case in.owner.conn.state == waiting:
		in.owner.lost(failures{notExecuted: f, unknown: f}, 0)
	}
}

// Pushed implements Holder.
func (in *inbox) Pushed(_ *Dedicated, b []byte) {
	if h := in.owner.holder; h != nil {
		h.Pushed(in.owner, b)
	}
}

// Lost implements Holder. The owner is lost, too, but its pending requests may end first.
func (in *inbox) Lost(*Dedicated) {
	if in.owner.conn.awaitsHandshake() {
		in.owner.takeAway(reasonClosed)
		return
	}
	d := &drain{s: in.owner.conn.server, remaining: 1, done: func() {}}
	d.drainDedicated(func(x *Dedicated) bool { return x == in.owner }, d.s.opt.Request)
}
