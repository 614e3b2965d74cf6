package admin

import (
	"slices"
	"sync"
	"time"

	"ringmain/internal/admin/findings"
)

const (
	// A heartbeat that is late by minStall shows a stall.
	minStall = 50 * time.Millisecond
	// The proxy is slow after manyStalls, or after severalStalls that add up to muchStalled. It stays so while there are severalStalls.
	manyStalls, severalStalls, muchStalled = 5, 3, 1500 * time.Millisecond
)

// stallWatch notices when the process or an event loop does not run, by the lateness of the heartbeats. It misses the part of a stall
// before a heartbeat is due, so all its figures are lower bounds. Any goroutine may call its methods.
type stallWatch struct {
	mu     sync.Mutex
	due    time.Time        // of the next heartbeat, or zero
	recent []findings.Stall // the newest last; they do not overlap
	total  time.Duration
	slow   bool
}

// expect says when the next heartbeat is due, or with the zero time that there is none.
func (w *stallWatch) expect(due time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.due = due
}

// note is called when a heartbeat that was due at a time gets its turn.
func (w *stallWatch) note(due time.Time) {
	if time.Since(due) < minStall {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.add(findings.Stall{From: due, Until: time.Now()})
}

// add merges a stall that ends now with those that it overlaps.
func (w *stallWatch) add(s findings.Stall) {
	for n := len(w.recent); n > 0 && !w.recent[n-1].Until.Before(s.From); n-- {
		last := w.recent[n-1]
		if last.From.Before(s.From) {
			s.From = last.From
		}
		w.total -= last.Length()
		w.recent = w.recent[:n-1]
	}
	w.total += s.Length()
	w.recent = append(w.recent, s)
	w.forget(s.Until)
}

func (w *stallWatch) forget(now time.Time) {
	w.recent = slices.DeleteFunc(w.recent, func(s findings.Stall) bool { return now.Sub(s.Until) > findings.StallSpan })
}

// report includes a heartbeat that is overdue, because after a stall, a reading may get its turn first.
func (w *stallWatch) report() findings.StallReport {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if !w.due.IsZero() && now.Sub(w.due) >= minStall {
		w.add(findings.Stall{From: w.due, Until: now})
	}
	w.forget(now)
	r := findings.StallReport{At: now, Recent: slices.Clone(w.recent), Total: w.total}
	n := len(r.Recent)
	w.slow = n >= manyStalls || n >= severalStalls && (w.slow || r.Within(findings.StallSpan) >= muchStalled)
	r.Slow = w.slow
	return r
}
