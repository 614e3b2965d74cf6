package session

import (
	"math/bits"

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
}

const (
	minRing = 16
	// keptSlots limits the free arrays of each length: together, they have at most this many slots.
	keptSlots = 16 << 10
)

// get returns empty arrays of length n, which is a power of two.
func (p *ringPool) get(n int) rings {
	class := bits.TrailingZeros(uint(n))
	if class >= len(p.free) || len(p.free[class]) == 0 {
		notes := make([]observe.Note, n)
		return rings{make([]slot, n), &notes}
	}
	list := p.free[class]
	ring := list[len(list)-1]
	p.free[class] = list[:len(list)-1]
	return ring
}

// grow doubles the length of a full queue.
func (p *ringPool) grow(q *replyQueue) {
	old := *q
	r := p.get(max(minRing, 2*len(old.ring)))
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
	class := bits.TrailingZeros(uint(len(r.slots)))
	if class < len(p.free) && (len(p.free[class])+1)*len(r.slots) <= keptSlots {
		p.free[class] = append(p.free[class], r)
	}
}
