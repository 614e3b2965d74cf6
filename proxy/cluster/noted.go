package cluster

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/observe"
	"ringmain/proxy/session"
	"ringmain/router"
)

// notedRequests is a Client that receives the replies to short requests. A session stores a note
// for each reply slot: the beginning of the request. If the request is short, the note contains the whole request, so
// no other copy is needed. When a node redirects a request of the session, followNoted creates a Command for each
// pending short request.
type notedRequests Client

// Noted returns a Receiver that needs no copy of the current request, or nil if the request needs one. The Receiver follows
// redirects, and fills the reply slot seq. The request is about to be sent to p, and size is its length in bytes.
func (c *Client) Noted(seq uint64, p router.Place, cmd *command.Command, size int) backend.Receiver {
	if size > observe.NoteSize || p.HashSlot == 0 || cmd.ID() == command.Unlisted() || c.redirecting() ||
		c.s.Servers().IsReplica(p.Server) {
		return nil
	}
	c.s.NoteNode(seq, p)
	return (*notedRequests)(c)
}

// followNoted creates a Command for each pending request that has none yet. Of these requests, the session has only
// kept the text.
func (c *Client) followNoted() {
	c.s.TakeNoted(func(r session.NotedRequest) {
		n := c.Follow(c.s, r.Place, command.Lookup(command.ArgumentsOf(nil, r.Text)), r.Text)
		n.Began = r.Began
		if c.fromNotes == nil {
			c.fromNotes = map[uint64]*Command{}
		}
		c.fromNotes[r.Seq] = n
	})
}

// Reply implements backend.Receiver.
func (r *notedRequests) Reply(seq uint64, b []byte, last bool) {
	if r.fromNotes != nil {
		if n := r.fromNotes[seq]; n != nil {
			if last {
				r.forget(seq)
			}
			n.Reply(seq, b, last)
			return
		}
	}
	r.s.Reply(seq, b, last)
}

// Failed implements backend.Receiver.
func (r *notedRequests) Failed(seq uint64, f *backend.Failure) {
	if f.Redirect != nil {
		(*Client)(r).followNoted()
	}
	if n := r.fromNotes[seq]; n != nil {
		r.forget(seq)
		n.Failed(seq, f)
		return
	}
	r.s.Failed(seq, f)
}

// forget removes a request from fromNotes. It is called when the node that first got the request has answered.
func (r *notedRequests) forget(seq uint64) {
	delete(r.fromNotes, seq)
	if len(r.fromNotes) == 0 {
		r.fromNotes = nil
	}
}
