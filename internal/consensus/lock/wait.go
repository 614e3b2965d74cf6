package lock

import (
	"slices"
	"time"

	"ringmain/internal/consensus/voting"
)

// If several clients of this proxy wait for the same lock, they get it in the order of arrival. As soon as the lock is
// released through this proxy, the engine tries to take it for the first of these clients. The engine also tries at
// short intervals, because the lock may expire or be released through another proxy.
const (
	// The pause between two attempts is random, from minPollPause to maxPollPause.
	minPollPause = 50 * time.Millisecond
	maxPollPause = 100 * time.Millisecond
	// Clients can request how long they wait for a lock. longestWait limits this time, so that the sum of this time and
	// the current time cannot overflow.
	longestWait = 10 * 365 * 24 * time.Hour
)

// waitQueue has the clients that wait for one key.
type waitQueue struct {
	waiters []*waiter
	// If another token held the lock at the last attempt, heldAt is the time of this attempt. heldFor is how much
	// longer the other token could hold the lock, counted from heldAt.
	heldFor time.Duration
	heldAt  voting.Instant
	// released is set if the lock was released while an attempt was in progress. If this attempt fails, the next one
	// follows at once.
	released bool
}

// waiter is a client that waits for a lock.
type waiter struct {
	e            *Engine
	r            Request
	queue        *waitQueue
	size         int
	deadline     voting.Timer
	retry        voting.Timer // starts the next attempt; nil during an attempt, and if the waiter is not the first
	task         *task        // the current attempt, or nil
	expired      bool         // the deadline has passed
	disconnected bool         // the client has disconnected
	done         func(Result) // nil once the waiter has ended
}

// AcquireWaiting is like AcquireFenced, but if another client holds the lock, AcquireWaiting tries again until the lock
// is free, or until maxWait has passed.
func (e *Engine) AcquireWaiting(r Request, maxWait time.Duration, done func(Result)) (cancel func()) {
	if maxWait <= 0 {
		return e.AcquireFenced(r, done)
	}
	maxWait = min(maxWait, longestWait)
	d := &delivery{e: e, r: r, done: done}
	key := r.Keys[0]
	queue := e.waiters[key]
	if queue == nil {
		queue = &waitQueue{}
	}
	w := &waiter{e: e, r: r, queue: queue, size: len(key) + len(r.Token) + 512, done: d.finish}
	if len(queue.waiters) >= maxQueued || e.waiting >= maxQueuedAll || e.waitingBytes+w.size > maxQueuedBytes {
		done(e.overloaded(r))
		return nil
	}
	e.waiters[key] = queue
	w.deadline = e.clock.After(maxWait, w.expire)
	queue.waiters = append(queue.waiters, w)
	e.waiting++
	e.waitingBytes += w.size
	if len(queue.waiters) == 1 {
		w.try(false)
	}
	return func() {
		w.disconnected = true
		d.cancel()
		w.stop(failedWith(errGone))
	}
}

// expire ends the wait at its deadline. If an attempt is running, the wait only ends after this attempt, and the client
// gets the lock if the attempt succeeds.
func (w *waiter) expire() {
	w.expired = true
	if w.task == nil || !w.task.running {
		w.stop(Result{Verdict: No, Left: max(w.queue.heldFor-w.e.clock.Now().Since(w.queue.heldAt), 0)})
	}
}

// try makes an attempt to take the lock. If first is true, the attempt comes before all other operations that wait for
// the key.
func (w *waiter) try(first bool) {
	w.retry = nil
	w.queue.released = false
	w.task = w.e.task(w.r, w.answered, func(done func(Result)) { w.e.acquireFenced(w.r, done) })
	w.task.patient = true // the gate need not refuse the task, because the waiter has its own deadline
	if first {
		w.e.gate.enterFirst(w.task)
	} else if !w.e.gate.enter(w.task) {
		w.end(w.e.overloaded(w.r))
	}
}

// answered is called with the result of an attempt. If the lock is held by another token, the next attempt follows.
func (w *waiter) answered(result Result) {
	w.task = nil
	if result.Verdict != No || w.expired || w.disconnected {
		w.end(result)
		return
	}
	w.queue.heldFor, w.queue.heldAt = result.Left, w.e.clock.Now()
	if w.queue.released {
		w.tryAfter(0)
		return
	}
	w.tryAfter(minPollPause + time.Duration(w.e.random.Int64N(int64(maxPollPause-minPollPause))))
}

// tryAfter schedules the next attempt. Even if pause is 0, the attempt does not start within this call, because the
// previous attempt still blocks the key.
func (w *waiter) tryAfter(pause time.Duration) {
	w.retry = w.e.clock.After(pause, func() { w.try(true) })
}

// stop ends a waiter with a result. If an attempt is running, stop does nothing, and the waiter ends after the attempt.
func (w *waiter) stop(result Result) {
	if w.done == nil || w.task != nil && w.task.running {
		return
	}
	if w.task != nil {
		w.e.gate.leave(w.task)
		w.task = nil
	}
	if w.retry != nil {
		w.retry.Stop()
		w.retry = nil
	}
	w.end(result)
}

// end removes a waiter from its queue, and reports its result. If this waiter was the first in the queue, the next
// waiter then tries to take the lock.
func (w *waiter) end(result Result) {
	done := w.done
	w.done = nil
	w.deadline.Stop()
	wasFirst := w.queue.waiters[0] == w
	w.queue.waiters = slices.DeleteFunc(w.queue.waiters, func(other *waiter) bool { return other == w })
	w.e.waiting--
	w.e.waitingBytes -= w.size
	if len(w.queue.waiters) == 0 {
		delete(w.e.waiters, w.r.Keys[0])
	} else if next := w.queue.waiters[0]; wasFirst {
		pause := time.Duration(0)
		if result.Verdict == Yes { // this waiter has just taken the lock, so the next one cannot get it yet
			pause = minPollPause
		}
		next.tryAfter(pause)
	}
	done(result)
}

// wake is called when a lock was released. If clients wait for this lock, the first of them tries to take it. Call wake
// while the release is still the first operation in the key's queue (see gate.go). Then the attempt to take the lock is
// the next operation in this queue.
func (e *Engine) wake(key string) {
	queue := e.waiters[key]
	if queue == nil {
		return
	}
	w := queue.waiters[0]
	if w.retry != nil && w.retry.Stop() {
		w.try(true)
		return
	}
	queue.released = true
}
