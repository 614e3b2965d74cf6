package fanout

import "ringmain/proxy/chunks"

// Held stores the replies to the parts of a command. They count as the client's memory until they are released.
type Held struct {
	s     MergeSession
	loop  *Loop
	parts []chunks.Buffer
}

// NewHeld returns an empty Held for this number of parts.
func NewHeld(s MergeSession, parts int) Held {
	return Held{s, s.Merges(), make([]chunks.Buffer, parts)}
}

// Add copies the next piece of a part's reply. Call Received when the piece has been processed.
func (h *Held) Add(part int, b []byte) {
	h.loop.chunks.Append(&h.parts[part], b)
	h.s.CountHeld(len(b))
}

// Received reports n bytes of replies to the loop's limit of memory, which may disconnect a client.
func (h *Held) Received(n int) { h.loop.memory.Grew(n) }

// Chunks appends the pieces of a part's reply to list. They are valid until Release.
func (h *Held) Chunks(part int, list [][]byte) [][]byte { return h.parts[part].Chunks(list) }

// Release frees the reply to a part.
func (h *Held) Release(part int) {
	h.s.CountHeld(-h.parts[part].Len())
	h.loop.chunks.Release(&h.parts[part])
}
