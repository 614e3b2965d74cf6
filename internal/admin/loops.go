package admin

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/metric"
)

const (
	// beatInterval is the time between two heartbeats of an event loop.
	beatInterval = time.Second
	// Heartbeats come up to beatJitter earlier, or they could always miss stalls with a fixed period, such as those of a CPU limit.
	beatJitter = beatInterval / 10
	// If an event loop is blocked for longer than blockedAfter, /livez fails.
	blockedAfter = 10 * time.Second
	// If a loop misses more than maxMissed heartbeats in a row, /livez fails. Ten heartbeats are due during blockedAfter.
	// A blocked loop gets the first of them, and misses the other nine. So /livez fails at the ninth missed heartbeat, and
	// maxMissed is 8.
	maxMissed = int32(blockedAfter/beatInterval) - 2
	// statsTimeout is how long to wait for the counters of a loop.
	statsTimeout = time.Second
)

// loopState is an event loop with its heartbeats.
type loopState struct {
	index int
	loop  Loop

	// pending is set while a heartbeat is waiting for the loop. missed counts the heartbeats that could not be sent since
	// the loop last handled one. A heartbeat cannot be sent if the previous one is still waiting, or if the loop accepts
	// no calls. Ringmain counts heartbeats instead of seconds, because seconds also pass while the whole process is
	// suspended.
	pending atomic.Bool
	missed  atomic.Int32
	// lag shows how long heartbeats had to wait until the loop handled them. Only the loop uses lag.
	lag metric.Histogram
}

// loopCounters are the counters of an event loop.
type loopCounters struct {
	LoopStats
	lag metric.Histogram
}

// counters returns a copy of the loop's counters. It is called on the loop.
func (w *loopState) counters() *loopCounters { return &loopCounters{w.loop.Stats(), w.lag} }

func newLoopState(index int, l Loop) *loopState { return &loopState{index: index, loop: l} }

// Watch sends heartbeats to the event loops until ctx ends. Without it, /livez never fails, and no stall is noticed.
func (a *Admin) Watch(ctx context.Context) {
	defer a.stalls.expect(time.Time{})
	var logged time.Time
	for due := time.Now(); ; {
		if late := time.Since(due); late >= findings.LongStall && time.Since(logged) > findings.StallSpan {
			logged = time.Now()
			a.opt.Log.Warn("this proxy has stood still", "at_least", late.Round(time.Millisecond))
		}
		due = a.beat(due)
		a.stalls.expect(due)
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(due)):
		}
	}
}

// beat sends the heartbeats that were due at a time, and returns when the next ones are.
func (a *Admin) beat(due time.Time) (next time.Time) {
	a.stalls.note(due)
	handled := func() { a.stalls.note(due) }
	if a.phase.Load() == starting { // the loops may not run yet
		handled = func() {}
	}
	interval := beatInterval - rand.N(beatJitter)
	for _, l := range a.loops {
		if l.beat(time.Now(), handled); l.missed.Load() > 0 {
			interval = beatInterval // see maxMissed
		}
	}
	if now := time.Now(); now.Sub(due) >= interval {
		return now.Add(interval)
	}
	return due.Add(interval)
}

// beat sends a heartbeat, unless the previous heartbeat is still pending. The loop calls handled when it gets it.
func (w *loopState) beat(now time.Time, handled func()) {
	if !w.pending.CompareAndSwap(false, true) {
		w.missed.Add(1)
		return
	}
	sent := w.loop.Post(func() {
		w.lag.Observe(time.Since(now))
		handled()
		w.missed.Store(0)
		w.pending.Store(false)
	})
	if !sent { // the queue of the loop is full, or the loop has stopped
		w.pending.Store(false)
		w.missed.Add(1)
	}
}

func (w *loopState) blocked() bool { return w.missed.Load() > maxMissed }

// copier makes copies of an event loop's statistics. It belongs to a reader, and only this reader uses it.
type copier[T any] struct {
	loop Loop
	copy func() *T // called on the loop
	// The loop closes the channel done when it has made the requested copy. The channel is nil before the first
	// request, and after a request that the loop did not accept.
	done chan struct{}
	// last is the latest copy, or nil if there is none yet.
	last atomic.Pointer[T]
}

// request asks the loop for a new copy, and returns a channel that is closed when the copy is made. It returns nil if
// the loop accepts no calls. It also returns nil if the loop has not even made the previous copy yet, so that callers
// do not wait again and again for a blocked loop.
func (c *copier[T]) request() <-chan struct{} {
	if c.done != nil {
		select {
		case <-c.done:
		default:
			return nil
		}
	}
	done := make(chan struct{})
	sent := c.loop.Post(func() {
		c.last.Store(c.copy())
		close(done)
	})
	if !sent {
		c.done = nil
		return nil
	}
	c.done = done
	return done
}

// reader reads statistics of all event loops.
type reader[T any] struct {
	all []*copier[T]
	// The channel round is used as a lock: it contains an element while somebody reads the statistics.
	round chan struct{}
}

// newReader returns a reader of statistics. To get the statistics of the event loop l, the reader runs copy(l) on this
// loop.
func newReader[T any](loops []*loopState, copy func(*loopState) *T) *reader[T] {
	r := &reader[T]{round: make(chan struct{}, 1)}
	for _, l := range loops {
		r.all = append(r.all, &copier[T]{loop: l.loop, copy: func() *T { return copy(l) }})
	}
	return r
}

// read asks all loops for new copies at the same time. It returns the latest copy from each loop, or nil if a loop has
// never made one. For each loop, the list fresh says whether the copy was made during this call.
func (r *reader[T]) read() (copies []*T, fresh []bool) {
	r.round <- struct{}{}
	defer func() { <-r.round }()
	return readAll(r.all)
}

// readAll does the work of read, but without a lock. Only one goroutine at a time may call readAll for the same copiers.
func readAll[T any](all []*copier[T]) (copies []*T, fresh []bool) {
	made := make([]<-chan struct{}, len(all))
	for i, c := range all {
		made[i] = c.request()
	}
	late, cancel := context.WithTimeout(context.Background(), statsTimeout)
	defer cancel()
	for i, c := range all {
		fresh = append(fresh, closedInTime(made[i], late.Done()))
		copies = append(copies, c.last.Load())
	}
	return copies, fresh
}

// closedInTime waits until the channel c or the channel timeout is closed. It reports whether c is closed.
func closedInTime(c, timeout <-chan struct{}) bool {
	if c == nil {
		return false
	}
	select {
	case <-c:
		return true
	case <-timeout:
	}
	select { // if both channels are closed, the first select may have chosen the timeout
	case <-c:
		return true
	default:
		return false
	}
}
