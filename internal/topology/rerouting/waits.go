package rerouting

import (
	"sync/atomic"
	"time"

	"ringmain/internal/config"
)

// shortStall is the length of a stall that must not bring a server any nearer to being taken out.
const shortStall = time.Second

// HurryAfter returns the silence from which the probes of a cache's server follow each other without a pause. A probe that begins then
// outlasts a shortStall. ok is false if the pool's commands wait for no reroute.
func HurryAfter(pool *config.Pool) (silence time.Duration, ok bool) {
	return shortStall - min(time.Duration(pool.Health.Timeout)/2, shortStall/4), pool.Reroutes() && pool.MaxWait() > 0
}

// Wait follows the calls of backend.Options.Waiting. Times are on pace.World.Clock. Any goroutine may use it.
type Wait struct {
	// latest is the time of the latest call, or 0. since is that of the first one after a pause.
	since, latest atomic.Int64
	// late is the time of the latest call of NoteLate.
	late atomic.Int64
}

// Note takes a call, and reports whether it begins a wait.
func (w *Wait) Note(pool *config.Pool, now time.Duration) (begins bool) {
	_, goesOn := w.Length(pool, now)
	if !goesOn {
		w.since.Store(int64(now))
	}
	w.latest.Store(int64(now))
	return !goesOn
}

// NoteLate takes a call of backend.Options.Suspect.
func (w *Wait) NoteLate(now time.Duration) { w.late.Store(int64(now)) }

// CallsForHurry reports whether commands have waited for HurryAfter. A reply must also have been late meanwhile, because short stalls
// with shorter gaps look like one wait.
func (w *Wait) CallsForHurry(pool *config.Pool, now time.Duration) bool {
	least, hurries := HurryAfter(pool)
	length, _ := w.Length(pool, now)
	return hurries && length >= least && w.late.Load() >= w.since.Load()
}

// Length returns for how long commands have been waiting, or false if none does.
func (w *Wait) Length(pool *config.Pool, now time.Duration) (length time.Duration, goesOn bool) {
	const reminder = 100 * time.Millisecond // unsent commands repeat the call so often
	latest := time.Duration(w.latest.Load())
	if latest == 0 || now-latest > max(time.Duration(pool.Timeouts.Request)/4, reminder)+reminder {
		return 0, false
	}
	return now - time.Duration(w.since.Load()), true
}
