package fanout

import (
	"ringmain/internal/command"
	"ringmain/proxy/session"
)

// MergePool keeps merges for reuse, so that commands such as MGET allocate no memory. Only one event loop may use it. The zero
// value is empty.
type MergePool struct{ free []*Merge }

// NewMerge is like the function NewMerge, but the pool keeps the Merge when the merged reply is complete.
func (p *MergePool) NewMerge(s *session.Session, seq uint64, cmd *command.Command, parts int) *Merge {
	m := p.get()
	m.pool = p
	m.begin(s, seq, cmd, parts)
	return m
}

const (
	keptMerges = 1024
	// If the capacity of a merge's Order is larger than keptOrder, the merge is not kept.
	keptOrder = 1024
)

// get returns a merge from the pool or, if there is none, a new one. Of its fields, only emitter is set.
func (p *MergePool) get() *Merge {
	n := len(p.free)
	if n == 0 {
		return newMerge()
	}
	m := p.free[n-1]
	p.free = p.free[:n-1]
	return m
}

// put keeps a merge that is no longer used, unless it is large or there are already enough.
func (p *MergePool) put(m *Merge) {
	if len(p.free) == keptMerges || cap(m.How.Order) > keptOrder {
		return
	}
	clear(m.Parts)
	clear(m.held.parts)
	*m = Merge{Parts: m.Parts[:0], held: heldReplies{parts: m.held.parts[:0]}, How: Command{Order: m.How.Order[:0]}, emitter: m.emitter}
	p.free = append(p.free, m)
}
