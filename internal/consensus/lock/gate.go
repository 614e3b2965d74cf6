package lock

import (
	"slices"

	"ringmain/internal/consensus/voting"
)

// The gate runs the operations on a key one at a time, in the order of arrival. Without the gate, several clients of
// the same proxy could each get some of the votes for a lock, and no client would get a majority. An operation on
// several keys waits in the queue of each of these keys, until it is first in all these queues. Then it may also have
// to wait until the servers have capacity for it (capacity.go).
const (
	maxQueued      = 10_000   // operations in the queue of one key
	maxQueuedAll   = 100_000  // operations in all queues together
	maxQueuedBytes = 64 << 20 // memory of all these operations
)

// task is an operation in the gate.
type task struct {
	keys []string // without duplicates
	size int      // estimated memory in bytes
	// run starts the operation. When the operation ends, it must call gate.leave. If the task has not started yet,
	// refuse can end it with an error instead.
	run, refuse func()
	running     bool
	ended       bool // the task has left the gate
	// urgent is set if the task must not wait for capacity. Such a task releases a lock, or uses a lock that could
	// expire during the wait. A task also becomes urgent if an urgent task waits behind it.
	urgent bool
	// patient is set if the gate must not refuse the task, even if it waits for capacity for a long time.
	patient        bool
	awaitsCapacity bool           // the task is first in the queues of its keys, and waits for capacity
	enteredAt      voting.Instant // when the task entered the gate
	awaitsSince    voting.Instant // when the task began to wait for capacity
	refused        bool           // refuse was called, and has ended the task
}

type gate struct {
	// queues has the tasks for each key, in the order in which they run. A task stays in its queues while it runs.
	queues map[string][]*task
	// queued is the number of tasks in the gate, and bytes is the sum of their sizes.
	queued, bytes int

	capacity capacity
}

// enter adds a task to the end of the queue of each of its keys. If the task is first in all these queues, enter runs
// it. If too many tasks are already waiting, enter returns false, and does not add the task.
func (g *gate) enter(t *task) bool {
	if g.queued >= maxQueuedAll || g.bytes+t.size > maxQueuedBytes {
		return false
	}
	for _, k := range t.keys {
		if len(g.queues[k]) >= maxQueued {
			return false
		}
	}
	g.insert(t, func(queue []*task) int { return len(queue) })
	return true
}

// enterFirst adds a task to the beginning of the queue of each of its keys. If the first task of a queue is running or
// waiting for capacity, the new task comes directly behind it.
func (g *gate) enterFirst(t *task) {
	g.insert(t, func(queue []*task) int {
		if len(queue) > 0 && (queue[0].running || queue[0].awaitsCapacity) {
			return 1
		}
		return 0
	})
}

// insert adds a task to the queue of each of its keys, at the index that position(queue) returns.
func (g *gate) insert(t *task, position func(queue []*task) int) {
	for _, k := range t.keys {
		q := g.queues[k]
		i := position(q)
		q = slices.Insert(q, i, t)
		g.queues[k] = q
		// If an urgent task waits behind t, t must become urgent too. All tasks before an urgent task are already
		// urgent, so it is enough to look at the task directly behind t.
		t.urgent = t.urgent || i+1 < len(q) && q[i+1].urgent
	}
	g.queued++
	g.bytes += t.size
	t.enteredAt = g.capacity.clock.Now()
	g.tryRun(t, false)
	if t.urgent && !t.running {
		g.expedite(t)
	}
}

// expedite makes all tasks urgent that t must wait for: the tasks ahead of t in the queues of its keys, and the tasks
// that these tasks must wait for.
func (g *gate) expedite(t *task) {
	waiting := []*task{t}
	var awaitingCapacity []*task
	for len(waiting) > 0 {
		t := waiting[len(waiting)-1]
		waiting = waiting[:len(waiting)-1]
		for _, k := range t.keys {
			q := g.queues[k]
			for i := slices.Index(q, t) - 1; i >= 0 && !q[i].urgent; i-- {
				other := q[i]
				other.urgent = true
				if other.awaitsCapacity {
					awaitingCapacity = append(awaitingCapacity, other)
				} else if len(other.keys) > 1 {
					waiting = append(waiting, other)
				}
			}
		}
	}
	for _, other := range awaitingCapacity {
		if other.awaitsCapacity { // false if this task has ended since the loop began
			g.capacity.run(other)
		}
	}
}

// tryRun runs a task if it is first in the queues of all its keys. If there is no capacity, the task waits for it. late
// is true if the task before t was refused because it had waited too long for capacity. If late is true and t has been
// in the gate for maxCapacityWait, tryRun refuses t as well, so that t does not begin another wait.
func (g *gate) tryRun(t *task, late bool) {
	if t.running || t.ended || t.awaitsCapacity {
		return
	}
	for _, k := range t.keys {
		if g.queues[k][0] != t {
			return
		}
	}
	switch {
	case t.urgent || g.capacity.free():
		g.capacity.run(t)
	case late && !t.patient && g.capacity.clock.Now().Since(t.enteredAt) >= maxCapacityWait:
		t.refuse()
	default:
		g.capacity.enqueue(t)
	}
}

// leave removes a task that has ended or was cancelled. Then it runs the next tasks in the queues.
func (g *gate) leave(t *task) {
	if t.ended {
		return
	}
	t.ended, t.awaitsCapacity = true, false
	g.queued--
	g.bytes -= t.size
	if t.running {
		g.capacity.window.End()
	}
	var next []*task
	for _, k := range t.keys {
		q := g.queues[k]
		if q[0] == t {
			q[0] = nil
			q = q[1:]
		} else {
			q = slices.DeleteFunc(q, func(other *task) bool { return other == t })
		}
		if len(q) == 0 {
			delete(g.queues, k)
			continue
		}
		g.queues[k] = q
		next = append(next, q[0])
	}
	for _, n := range next {
		g.tryRun(n, t.refused)
	}
	g.capacity.admit()
}
