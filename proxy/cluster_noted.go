package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/cluster"
	"ringmain/proxy/observe"
	"ringmain/router"
)

// notedRequests is a Session that receives the replies to short requests to a Redis Cluster. A session stores a note
// for each reply slot: the beginning of the request. If the request is short, the note contains the whole request, so
// no other copy is needed. When a node redirects a request of the session, followNoted creates a cluster.Command for each
// pending short request.
type notedRequests Session

// noted reports whether notedRequests can be the Receiver of the current request. If so, it stores p in the reply slot,
// for followNoted. The request is about to be sent to p. size is its length in bytes, and seq is the number of its
// reply slot.
func (s *Session) noted(seq uint64, p router.Place, cmd *command.Command, size int) bool {
	if size > observe.NoteSize || p.HashSlot == 0 || cmd.ID() == command.Unlisted() || s.cluster.Redirecting() ||
		s.core.Servers.IsReplica(p.Server) {
		return false
	}
	sl := s.replies.at(seq)
	sl.node, sl.hashSlot = p.Server, p.HashSlot
	return true
}

// followNoted creates a cluster.Command for each pending request that has none yet. Of these requests, the session has only
// kept the text (noteOf).
func (s *Session) followNoted() {
	o, q := s.cluster, &s.replies
	for seq := q.head; seq != q.tail; seq++ {
		sl := q.at(seq)
		if sl.hashSlot == 0 || sl.done {
			continue
		}
		request := q.noteOf(seq).Text()
		n := s.redirects().Follow(s, router.Place{Server: sl.node, HashSlot: sl.hashSlot}, command.Lookup(command.ArgumentsOf(nil, request)), request)
		n.Began, sl.hashSlot = sl.startedAt, 0
		if o.fromNotes == nil {
			o.fromNotes = map[uint64]*cluster.Command{}
		}
		o.fromNotes[seq] = n
	}
}

// Reply implements backend.Receiver.
func (r *notedRequests) Reply(seq uint64, b []byte, last bool) {
	if r.cluster.fromNotes != nil {
		if n := r.cluster.fromNotes[seq]; n != nil {
			if last {
				r.cluster.forgetNoted(seq)
			}
			n.Reply(seq, b, last)
			return
		}
	}
	(*Session)(r).Reply(seq, b, last)
}

// Failed implements backend.Receiver.
func (r *notedRequests) Failed(seq uint64, f *backend.Failure) {
	s := (*Session)(r)
	if f.Redirect != nil {
		s.followNoted()
	}
	if n := s.cluster.fromNotes[seq]; n != nil {
		s.cluster.forgetNoted(seq)
		n.Failed(seq, f)
		return
	}
	s.Failed(seq, f)
}

// forgetNoted removes a request from fromNotes. It is called when the node that first got the request has answered.
func (o *inCluster) forgetNoted(seq uint64) {
	if delete(o.fromNotes, seq); len(o.fromNotes) == 0 {
		o.fromNotes = nil
	}
}
