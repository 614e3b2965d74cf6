package admin

import (
	"slices"
	"sync"
	"time"
)

const (
	// A heartbeat that is late by minStall shows a stall. The status knows those of the last stallSpan.
	minStall, stallSpan = 50 * time.Millisecond, 15 * time.Second
	// A single stall is news from longStall on.
	longStall = 500 * time.Millisecond
	// The proxy is slow after manyStalls, or after severalStalls that add up to muchStalled. It stays so while there are severalStalls.
	manyStalls, severalStalls, muchStalled = 5, 3, 1500 * time.Millisecond
)

// stallWatch notices when the process or an event loop does not run, by the lateness of the heartbeats. It misses the part of a stall
// before a heartbeat is due, so all its figures are lower bounds. Any goroutine may call its methods.
type stallWatch struct {
	mu     sync.Mutex
	due    time.Time // of the next heartbeat, or zero
	recent []stall   // the newest last; they do not overlap
	total  time.Duration
	slow   bool
}

type stall struct{ from, until time.Time }

func (s stall) length() time.Duration { return s.until.Sub(s.from) }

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
	w.add(stall{due, time.Now()})
}

// add merges a stall that ends now with those that it overlaps.
func (w *stallWatch) add(s stall) {
	for n := len(w.recent); n > 0 && !w.recent[n-1].until.Before(s.from); n-- {
		last := w.recent[n-1]
		if last.from.Before(s.from) {
			s.from = last.from
		}
		w.total -= last.length()
		w.recent = w.recent[:n-1]
	}
	w.total += s.length()
	w.recent = append(w.recent, s)
	w.forget(s.until)
}

func (w *stallWatch) forget(now time.Time) {
	w.recent = slices.DeleteFunc(w.recent, func(s stall) bool { return now.Sub(s.until) > stallSpan })
}

// stallReport describes the stalls of the process at one time.
type stallReport struct {
	at     time.Time
	recent []stall
	total  time.Duration // since the start
	slow   bool
}

// report includes a heartbeat that is overdue, because after a stall, a reading may get its turn first.
func (w *stallWatch) report() stallReport {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if !w.due.IsZero() && now.Sub(w.due) >= minStall {
		w.add(stall{w.due, now})
	}
	w.forget(now)
	r := stallReport{at: now, recent: slices.Clone(w.recent), total: w.total}
	n := len(r.recent)
	w.slow = n >= manyStalls || n >= severalStalls && (w.slow || r.within(stallSpan) >= muchStalled)
	r.slow = w.slow
	return r
}

// within returns for how much of the last span the proxy has stood still.
func (r stallReport) within(span time.Duration) (sum time.Duration) {
	for _, s := range r.recent {
		sum += max(0, min(s.length(), span-r.at.Sub(s.until)))
	}
	return sum
}

func (r stallReport) longest() (longest time.Duration) {
	for _, s := range r.recent {
		longest = max(longest, s.length())
	}
	return longest
}

// explains reports whether a delay during the last span may have been this proxy's own. On average, the heartbeats show half of a stall.
func (r stallReport) explains(delay, span time.Duration) bool {
	seen := r.within(span)
	if r.slow { // no heartbeat need have met the stalls of this span
		seen = max(seen, r.longest())
	}
	return seen > 0 && 2*seen >= delay
}
