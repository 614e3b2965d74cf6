// Package sim is the driver of ioloop for tests: a simulated network and clock on a single
// goroutine.
//
// A World has hosts, loops, listeners, connections and a clock. It only runs during calls of Step,
// Run and RunUntil, and of the blocking methods of Peer. It starts no goroutines and reads no real
// clock. So the same seed with the same calls always results in the same run.
//
// The network behaves like TCP: data arrives in order, in segments with random sizes and delays.
// Kernels buffer a limited amount of data, even while the process is paused. FIN and reset arrive
// after the data. A kernel continues to deliver data after its process has closed the socket.
package sim

import (
	"fmt"
	"io"
	"math/rand/v2"
	"time"
)

// epoch is the time of all clocks at the start of a world.
var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// World is a simulated network with its clock. A World and its loops must not be used concurrently.
type World struct {
	now        time.Duration
	events     eventQueue
	rng        *rand.Rand
	conditions conditions
	trace      io.Writer

	listeners map[string]*listener
	sockets   []*socket        // in order of creation
	sweepAt   int              // when sockets has this length, sweep removes the finished ones
	ports     map[string]int   // the number of ephemeral ports that each host has used
	cuts      map[link]bool    // partitions
	slow      map[link]float64 // the factors of Slow
}

// link is one direction of the network between two hosts.
type link struct{ from, to string }

// New creates an empty world. All random numbers in it depend on seed.
func New(seed uint64) *World {
	w := &World{
		rng:       rand.New(rand.NewPCG(seed, 0x52696e676d61696e)),
		listeners: map[string]*listener{},
		ports:     map[string]int{},
		cuts:      map[link]bool{},
		slow:      map[link]float64{},
		sweepAt:   64,
	}
	w.conditions = newConditions(w.rng)
	return w
}

// Rand returns the world's random number generator, so that tests can make their own choices depend
// on the seed.
func (w *World) Rand() *rand.Rand { return w.rng }

// Now returns the virtual time since the start of the world.
func (w *World) Now() time.Duration { return w.now }

// Trace starts a trace: the writer out gets a line for every event. If out is nil, the trace ends. Tracing does not
// change the run.
func (w *World) Trace(out io.Writer) { w.trace = out }

// Logf adds a line to the trace, if there is one.
func (w *World) Logf(who, format string, args ...any) {
	if w.trace == nil {
		return
	}
	fmt.Fprintf(w.trace, "%12.6fms %-22s %s\n", float64(w.now)/1e6, who, fmt.Sprintf(format, args...))
}

// Step advances the clock to the next event and runs it. It returns false if there are no more
// events.
func (w *World) Step() bool {
	if w.events.empty() {
		return false
	}
	e := w.events.pop()
	w.now = e.at
	e.run()
	return true
}

// Run runs all events up to the given virtual time, counted from the start of the world, and then sets the clock to
// this time.
func (w *World) Run(end time.Duration) {
	for !w.events.empty() && w.events.next() <= end {
		w.Step()
	}
	w.now = max(w.now, end)
}

// RunUntil runs events until cond returns true, or until the timeout has passed on the virtual clock. It calls cond
// after each event, and returns the last result.
func (w *World) RunUntil(cond func() bool, timeout time.Duration) bool {
	limit := w.now + timeout
	for !cond() {
		if w.events.empty() || w.events.next() > limit {
			w.now = limit
			return cond()
		}
		w.Step()
	}
	return true
}

// at schedules an event. Events for the same time keep the order in which they were scheduled.
func (w *World) at(when time.Duration, run func()) {
	w.events.push(max(when, w.now), run)
}

// chance returns true with probability p.
func (w *World) chance(p float64) bool { return w.rng.Float64() < p }

// between returns a random duration from lo to hi.
func (w *World) between(lo, hi time.Duration) time.Duration {
	if hi <= lo {
		return lo
	}
	return lo + time.Duration(w.rng.Int64N(int64(hi-lo)+1))
}

// event is something that happens at a time. seq determines the order of events for the same time.
type event struct {
	at  time.Duration
	seq uint64
	run func()
}

func (e event) before(f event) bool {
	return e.at < f.at || e.at == f.at && e.seq < f.seq
}

// eventQueue is a binary heap of events.
type eventQueue struct {
	heap []event
	seq  uint64
}

func (q *eventQueue) empty() bool         { return len(q.heap) == 0 }
func (q *eventQueue) next() time.Duration { return q.heap[0].at }

// push adds an event.
func (q *eventQueue) push(at time.Duration, run func()) {
	q.seq++
	q.heap = append(q.heap, event{at, q.seq, run})
	h := q.heap
	for i := len(h) - 1; i > 0; {
		parent := (i - 1) / 2
		if !h[i].before(h[parent]) {
			break
		}
		h[i], h[parent] = h[parent], h[i]
		i = parent
	}
}

// pop removes and returns the next event. The queue must not be empty.
func (q *eventQueue) pop() event {
	h := q.heap
	top, last := h[0], len(h)-1
	h[0], h[last] = h[last], event{}
	h = h[:last]
	q.heap = h
	for i := 0; ; {
		child := 2*i + 1
		if child >= last {
			return top
		}
		if child+1 < last && h[child+1].before(h[child]) {
			child++
		}
		if !h[child].before(h[i]) {
			return top
		}
		h[i], h[child] = h[child], h[i]
		i = child
	}
}
