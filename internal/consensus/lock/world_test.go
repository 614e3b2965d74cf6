package lock

import (
	"container/heap"
	"math"
	"time"

	"ringmain/internal/consensus/voting"
)

// world is the simulated time that all machines of a test share, with its pending events.
type world struct {
	now    time.Duration
	events events
	number int // of the next event; events at the same time keep their order
}

type event struct {
	at     time.Duration
	number int
	f      func()
}

type events []*event

func (q events) Len() int { return len(q) }
func (q events) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].number < q[j].number
}
func (q events) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *events) Push(x any)   { *q = append(*q, x.(*event)) }
func (q *events) Pop() any {
	last := (*q)[len(*q)-1]
	(*q)[len(*q)-1] = nil
	*q = (*q)[:len(*q)-1]
	return last
}

// after calls f when the duration d has passed.
func (w *world) after(d time.Duration, f func()) {
	heap.Push(&w.events, &event{at: w.now + max(d, 0), number: w.number, f: f})
	w.number++
}

// step runs the next event, if it is not after end.
func (w *world) step(end time.Duration) bool {
	if len(w.events) == 0 || w.events[0].at > end {
		return false
	}
	e := heap.Pop(&w.events).(*event)
	w.now = e.at
	e.f()
	return true
}

// pass simulates a duration of d.
func (w *world) pass(d time.Duration) {
	end := w.now + d
	for w.step(end) {
	}
	w.now = end
}

// until runs events until condition returns true, for at most a minute of simulated time. It reports whether condition
// became true in time.
func (w *world) until(condition func() bool) bool {
	for end := w.now + time.Minute; !condition(); {
		if !w.step(end) {
			return false
		}
	}
	return true
}

// machine has its own clocks, and implements voting.Clock. Events of a paused machine wait.
type machine struct {
	w *world
	// rate is the speed of its clocks. monotonic and wall are what the clocks showed at the time began.
	rate            float64
	began           time.Duration
	monotonic, wall time.Duration
	paused          bool
	deferred        []func() // events that wait while the machine is paused
	crashed         bool     // the machine has crashed: its events are dropped
}

func newMachine(w *world, rate float64, wall time.Duration) *machine {
	return &machine{w: w, rate: rate, began: w.now, wall: wall}
}

func (m *machine) passed() time.Duration { return time.Duration(float64(m.w.now-m.began) * m.rate) }

func (m *machine) Now() voting.Instant {
	return voting.Instant{Monotonic: m.monotonic + m.passed(), Wall: m.wall + m.passed()}
}

func (m *machine) After(d time.Duration, f func()) voting.Timer {
	timer := &simTimer{f: f}
	m.w.after(time.Duration(math.Ceil(float64(d)/m.rate)), func() { m.do(timer.fire) })
	return timer
}

// simTimer is a timer that can be stopped before it fires.
type simTimer struct{ f func() }

func (s *simTimer) fire() {
	if f := s.f; f != nil {
		s.f = nil
		f()
	}
}

// Stop implements voting.Timer.
func (s *simTimer) Stop() bool {
	pending := s.f != nil
	s.f = nil
	return pending
}

// do runs f on the machine, now or after its pause.
func (m *machine) do(f func()) {
	switch {
	case m.crashed:
	case m.paused:
		m.deferred = append(m.deferred, f)
	default:
		f()
	}
}

func (m *machine) pause() { m.paused = true }

func (m *machine) resume() {
	m.paused = false
	for len(m.deferred) > 0 && !m.paused {
		f := m.deferred[0]
		m.deferred = m.deferred[1:]
		f()
	}
}

// step changes the wall clock.
func (m *machine) step(by time.Duration) { m.wall += by }

// suspended sets back the monotonic clock, as if it had stopped during a suspension.
func (m *machine) suspended(d time.Duration) { m.monotonic -= time.Duration(float64(d) * m.rate) }
