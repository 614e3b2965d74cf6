package session

import (
	"time"

	"ringmain/router"
)

// A reply slot keeps a note: the beginning of the request. If a request to a Redis Cluster is short, the note contains all of it,
// so no other copy is needed to follow a redirect.

// NotedRequest is a pending request to a Redis Cluster of which there is only the note.
type NotedRequest struct {
	Seq   uint64 // the reply slot
	Place router.Place
	Text  []byte        // valid until another slot is opened
	Began time.Duration // by the loop's Elapsed
}

// NoteNode records that the request of slot seq, which fits into a note, is sent to p. p must have a hash slot.
func (s *Session) NoteNode(seq uint64, p router.Place) {
	sl := s.replies.at(seq)
	sl.node = p.Server
	sl.hashSlot = p.HashSlot
}

// TakeNoted calls take for each pending request that was passed to NoteNode, unless an earlier call has taken it.
func (s *Session) TakeNoted(take func(NotedRequest)) {
	for seq := range s.replies.unfinished {
		sl := s.replies.at(seq)
		if sl.hashSlot == 0 {
			continue
		}
		place := router.Place{Server: sl.node, HashSlot: sl.hashSlot}
		sl.hashSlot = 0
		take(NotedRequest{Seq: seq, Place: place, Text: s.replies.noteOf(seq).Text(), Began: sl.startedAt})
	}
}
