package near

// PendingWrites has a client's pending commands that can change keys in the cache. Only the client's loop may use it. The
// zero value has none.
type PendingWrites struct{ latest *pendingWrite } // a linked list

type pendingWrite struct {
	Write
	seq  uint64 // the slot of its reply
	next *pendingWrite
}

// Any reports whether such a command is pending.
func (p *PendingWrites) Any() bool { return p.latest != nil }

// Add adds a command. seq is the slot of its reply.
func (p *PendingWrites) Add(seq uint64, w Write) { p.latest = &pendingWrite{w, seq, p.latest} }

// End is called when the reply of a slot is complete, or will not arrive any more. Ringmain may then cache the
// keys of this command again.
func (p *PendingWrites) End(seq uint64) {
	for at := &p.latest; *at != nil; at = &(*at).next {
		if w := *at; w.seq == seq {
			*at = w.next
			w.Done()
			return
		}
	}
}

// EndAll is End for all commands.
func (p *PendingWrites) EndAll() {
	for w := p.latest; w != nil; w = w.next {
		w.Done()
	}
	p.latest = nil
}
