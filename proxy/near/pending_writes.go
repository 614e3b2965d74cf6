package near

import "iter"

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

// Renew reports the client's pending commands to another cache, and no longer to the earlier one. pending has their
// slots. cache may be nil.
func (p *PendingWrites) Renew(cache *Cache, pending iter.Seq[uint64]) {
	for w := p.latest; w != nil; w = w.next {
		w.Done()
	}
	p.latest = nil
	if cache == nil {
		return
	}
	for seq := range pending {
		p.Add(seq, cache.BegunBefore())
	}
}
