package fanout

import (
	"ringmain/proxy/chunks"
	"ringmain/proxy/session"
)

// heldReplies stores the replies to the parts of a command. They count as the client's memory until they are released.
type heldReplies struct {
	s     *session.Session
	parts []chunks.Buffer
}

// newHeldReplies returns an empty heldReplies for this number of parts.
func newHeldReplies(s *session.Session, parts int) heldReplies {
	return heldReplies{s, make([]chunks.Buffer, parts)}
}

// Add copies the next piece of a part's reply. Call Received when the piece has been processed.
func (h *heldReplies) Add(part int, b []byte) {
	h.s.Loop.Chunks.Append(&h.parts[part], b)
	h.s.CountHeld(len(b))
}

// Received reports n bytes of replies to the loop's limit of memory, which may disconnect a client.
func (h *heldReplies) Received(n int) { h.s.Loop.ClientMemory.Grew(n) }

// Chunks appends the pieces of a part's reply to list. They are valid until Release.
func (h *heldReplies) Chunks(part int, list [][]byte) [][]byte { return h.parts[part].Chunks(list) }

// Release frees the reply to a part.
func (h *heldReplies) Release(part int) {
	h.s.CountHeld(-h.parts[part].Len())
	h.s.Loop.Chunks.Release(&h.parts[part])
}
