package fanout

import (
	"ringmain/proxy/chunks"
	"ringmain/proxy/fairness"
)

// Loop is what the merges of one event loop share. Only this loop may use it.
type Loop struct {
	chunks  *chunks.Pool
	memory  *fairness.MemoryLoop
	addTask func(Task)
	free    []*Merge
}

// Task is work that is done in slices.
type Task interface {
	// Slice does the next part of the work, and reports whether this was the last part.
	Slice() (done bool)
}

// NewLoop returns a Loop that stores replies in pool, and reports them to used. addTask makes the event loop do a task in
// its next iterations.
func NewLoop(pool *chunks.Pool, used *fairness.MemoryLoop, addTask func(Task)) Loop {
	return Loop{chunks: pool, memory: used, addTask: addTask}
}

// FreeUnused frees the merges that are kept for reuse.
func (l *Loop) FreeUnused() { l.free = nil }

const (
	keptMerges = 1024
	// If the capacity of a merge's Order is larger than KeptOrder, the merge is not kept.
	KeptOrder = 1024
)

// get returns a merge from the pool or, if there is none, a new one. Of its fields, only emitter is set.
func (l *Loop) get() *Merge {
	n := len(l.free)
	if n == 0 {
		m := &Merge{}
		m.emitter = m.emit
		return m
	}
	m := l.free[n-1]
	l.free = l.free[:n-1]
	return m
}

// put keeps a merge that is no longer used, unless it is large or there are already enough.
func (l *Loop) put(m *Merge) {
	if len(l.free) == keptMerges || cap(m.How.Order) > KeptOrder {
		return
	}
	clear(m.Parts)
	clear(m.held.parts)
	*m = Merge{Parts: m.Parts[:0], held: Held{parts: m.held.parts[:0]}, How: Command{Order: m.How.Order[:0]}, emitter: m.emitter}
	l.free = append(l.free, m)
}
