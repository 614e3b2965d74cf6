package driver

import (
	"container/heap"
	"time"
)

// Timers has the function calls that a loop will make at a certain time. The zero value is ready for use. Use Timers
// only on the loop.
type Timers struct {
	heap timerHeap
	seq  uint64
}

// Add schedules a call of f. Calls for the same time keep the order in which they were added.
func (t *Timers) Add(when time.Time, f func()) *Timer {
	t.seq++
	timer := &Timer{all: t, when: when, seq: t.seq, f: f}
	heap.Push(&t.heap, timer)
	return timer
}

// Run calls the functions that are due.
func (t *Timers) Run(now time.Time) {
	for len(t.heap) > 0 && !t.heap[0].when.After(now) {
		heap.Pop(&t.heap).(*Timer).f()
	}
}

// Next returns how long to wait until the next call. This is 0 if the call is already due. ok is false if there are no
// pending calls.
func (t *Timers) Next() (d time.Duration, ok bool) {
	if len(t.heap) == 0 {
		return 0, false
	}
	return max(0, time.Until(t.heap[0].when)), true
}

// Timer implements ioloop.Timer.
type Timer struct {
	all   *Timers
	when  time.Time
	seq   uint64 // the order of timers for the same time
	f     func()
	index int // the position in the heap, or -1 if the timer is no longer pending
}

// Stop implements ioloop.Timer.
func (t *Timer) Stop() bool {
	if t.index < 0 {
		return false
	}
	heap.Remove(&t.all.heap, t.index)
	return true
}

type timerHeap []*Timer

func (h timerHeap) Len() int { return len(h) }
func (h timerHeap) Less(i, j int) bool {
	if h[i].when.Equal(h[j].when) {
		return h[i].seq < h[j].seq
	}
	return h[i].when.Before(h[j].when)
}
func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}
func (h *timerHeap) Push(x any) {
	t := x.(*Timer)
	t.index = len(*h)
	*h = append(*h, t)
}
func (h *timerHeap) Pop() any {
	old := *h
	t := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	t.index = -1
	return t
}
