package rerouting

import (
	"sync/atomic"
	"time"

	"ringmain/internal/config"
)

// Wait follows the calls of backend.Options.Waiting. Times are on pace.World.Clock. Any goroutine may use it.
type Wait struct {
	// latest is the time of the latest call, or 0.
	latest atomic.Int64
}

// Note takes a call, and reports whether it begins a wait.
func (w *Wait) Note(pool *config.Pool, now time.Duration) (begins bool) {
	begins = !w.GoesOn(pool, now)
	w.latest.Store(int64(now))
	return begins
}

// GoesOn reports whether commands are waiting.
func (w *Wait) GoesOn(pool *config.Pool, now time.Duration) bool {
	const reminder = 100 * time.Millisecond // unsent commands repeat the call so often
	latest := time.Duration(w.latest.Load())
	return latest != 0 && now-latest <= max(time.Duration(pool.Timeouts.Request)/4, reminder)+reminder
}
