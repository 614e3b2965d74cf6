package counter

import (
	"time"

	"ringmain/internal/consensus/voting"
)

// window limits the number of registers that can have a round in progress at the same time. The proposers of all other
// registers wait, and send nothing to the servers in the meantime. So if the deadline of a waiting operation passes, it
// is certain that the operation was not executed.
type window struct {
	voting.Window
	queue []*proposer // waiting proposers, the oldest first; some of them may no longer need a slot
}

// slot says whether a proposer has a slot in the window. A proposer needs a slot to begin a round.
type slot uint8

const (
	noSlot       slot = iota
	slotReserved      // the next round of the proposer will use the slot
	slotUsed          // a round uses the slot
)

// overloaded is the reason in the error if the deadline of an operation passes while its proposer waits for a slot.
const overloaded = "the servers are overloaded"

// admit reports whether a proposer can begin a round now. If the result is false, the proposer waits for a slot.
// Proposers for fencing numbers and texts never wait. There are only a few of these registers, and while a client waits
// for a fencing number, it already holds the lock.
func (e *Engine) admit(p *proposer) bool {
	w := &e.window
	switch {
	case p.slot == slotReserved:
		p.slot = slotUsed
		return true
	case p.pattern == &e.fences, p.pattern == &e.texts:
		return true
	case e.outage.On(): // the proposer needs no slot: it will send nothing, because too few servers can vote
		return true
	case p.queued:
		return false
	case len(w.queue) == 0 && w.Open():
		w.Begin()
		p.slot = slotUsed
		return true
	}
	p.queued, p.reason = true, overloaded
	w.queue = append(w.queue, p)
	return false
}

// releaseSlot releases a proposer's slot in the window, and lets waiting proposers use the free slots.
func (e *Engine) releaseSlot(p *proposer) {
	w := &e.window
	if p.slot == noSlot {
		return
	}
	p.slot = noSlot
	w.End()
	for len(w.queue) > 0 && w.Open() {
		next := w.queue[0]
		w.queue[0] = nil
		w.queue = w.queue[1:]
		next.queued = false
		if next.active && next.phase == ready {
			w.Begin()
			next.slot = slotReserved
			e.schedule(next)
		}
	}
}

// observe tells the window how long a round took. The window then allows more or fewer rounds at the same time.
func (e *Engine) observe(d time.Duration) {
	e.window.Observe(d, e.timeout, e.iterationTime(), len(e.window.queue) > 0)
}
