package sim

import (
	"container/heap"
	"time"
)

// timer is a pending call of a loop. It implements ioloop.Timer.
type timer struct {
	when time.Duration // since the start of the world
	seq  uint64        // the order of timers for the same time
	f    func()        // nil after it was called or stopped
}

// Stop implements ioloop.Timer.
func (t *timer) Stop() bool {
	pending := t.f != nil
	t.f = nil
	return pending
}

// timerQueue has a loop's timers, sorted by time.
type timerQueue struct {
	heap timerHeap
	seq  uint64
}

// push adds a timer that calls f at the given time.
func (q *timerQueue) push(when time.Duration, f func()) *timer {
	q.seq++
	t := &timer{when, q.seq, f}
	heap.Push(&q.heap, t)
	return t
}

// due removes the next timer that is due, and returns its function, or nil if there is none. It ignores timers whose
// field seq is larger than youngest, because they were created later.
func (q *timerQueue) due(now time.Duration, youngest uint64) func() {
	for len(q.heap) > 0 {
		t := q.heap[0]
		if t.f != nil && (t.when > now || t.seq > youngest) {
			return nil
		}
		heap.Pop(&q.heap)
		if f := t.f; f != nil {
			t.f = nil
			return f
		}
	}
	return nil
}

type timerHeap []*timer

func (h timerHeap) Len() int      { return len(h) }
func (h timerHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h timerHeap) Less(i, j int) bool {
	if h[i].when == h[j].when {
		return h[i].seq < h[j].seq
	}
	return h[i].when < h[j].when
}
func (h *timerHeap) Push(t any) { *h = append(*h, t.(*timer)) }
func (h *timerHeap) Pop() any {
	old := *h
	t := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return t
}
