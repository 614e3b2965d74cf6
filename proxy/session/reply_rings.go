package session

import (
	"math/bits"
	"unsafe"

	"ringmain/proxy/observe"
)

// rings are the two arrays of a reply queue, which have the same length.
type rings struct {
	slots []slot
	notes *[]observe.Note // a pointer needs less space than a slice, and even idle sessions have a replyQueue
}

// ringPool keeps unused arrays for reply queues. A session only has such arrays while it waits for replies.
type ringPool struct {
	free [16][]rings // free[i] has arrays of length 1<<i
	lent int         // the slots of the arrays in use
}

// slotBytes is roughly the memory for a pending command: its slot, its note, its place in a connection's queue, and the keptRequest that
// an outage gives it.
const slotBytes = int(unsafe.Sizeof(slot{})+unsafe.Sizeof(observe.Note{})) + 80 + keptBytes

// keptBytes is the size of a keptRequest without its text.
const keptBytes = int(unsafe.Sizeof(keptRequest{}))

const (
	minRing = 16
	// keptSlots limits the free arrays of each length: together, they have at most this many slots.
	keptSlots = 16 << 10
)

// get returns empty arrays of length n, which is a power of two, and whether they were allocated.
func (p *ringPool) get(n int) (r rings, isNew bool) {
	p.lent += n
	class := bits.TrailingZeros(uint(n))
	if class >= len(p.free) || len(p.free[class]) == 0 {
		notes := make([]observe.Note, n)
		return rings{make([]slot, n), &notes}, true
	}
	list := p.free[class]
	ring := list[len(list)-1]
	p.free[class] = list[:len(list)-1]
	return ring, false
}

// growRing doubles the length of the full reply queue. It begins with one slot for a client that will have no more pending.
func (s *Session) growRing() {
	l, q := s.Loop, &s.replies
	p, old, least := &l.rings, *q, minRing
	if l.ClientMemory.Throttled() || s.waits.has(inBlockingCommand) {
		least = 1
	}
	r, isNew := p.get(max(least, 2*len(old.ring)))
	if isNew {
		l.ClientMemory.Grows(len(r.slots) * slotBytes)
	}
	q.ring, q.notes = r.slots, r.notes
	for seq := old.head; seq != old.tail; seq++ {
		*q.at(seq) = *old.at(seq)
		*old.at(seq) = slot{}
		*q.noteOf(seq) = *old.noteOf(seq)
	}
	p.keep(rings{old.ring, old.notes})
}

// put takes the arrays from an empty queue, and stores them for reuse.
func (p *ringPool) put(q *replyQueue) {
	p.keep(rings{q.ring, q.notes})
	q.ring, q.notes = nil, nil
}

// keep stores arrays for reuse, unless there are already enough of this length.
func (p *ringPool) keep(r rings) {
	if len(r.slots) == 0 {
		return
	}
	p.lent -= len(r.slots)
	class := bits.TrailingZeros(uint(len(r.slots)))
	if class < len(p.free) && (len(p.free[class])+1)*max(len(r.slots), minRing) <= keptSlots {
		p.free[class] = append(p.free[class], r)
	}
}
