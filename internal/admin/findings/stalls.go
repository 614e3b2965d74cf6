package findings

import "time"

const (
	// StallSpan is how far back a StallReport goes.
	StallSpan = 15 * time.Second
	// A single stall is news from LongStall on.
	LongStall = 500 * time.Millisecond
)

// Stall is a span in which the process or an event loop did not run.
type Stall struct{ From, Until time.Time }

// Length returns the duration of the stall.
func (s Stall) Length() time.Duration { return s.Until.Sub(s.From) }

// StallReport describes the stalls of the process at one time.
type StallReport struct {
	At     time.Time
	Recent []Stall
	Total  time.Duration // since the start
	Slow   bool
}

// Within returns for how much of the last span the proxy has stood still.
func (r StallReport) Within(span time.Duration) (sum time.Duration) {
	for _, s := range r.Recent {
		sum += max(0, min(s.Length(), span-r.At.Sub(s.Until)))
	}
	return sum
}

func (r StallReport) longest() (longest time.Duration) {
	for _, s := range r.Recent {
		longest = max(longest, s.Length())
	}
	return longest
}

// Explains reports whether a delay during the last span may have been this proxy's own. On average, the heartbeats show half of a stall.
func (r StallReport) Explains(delay, span time.Duration) bool {
	seen := r.Within(span)
	if r.Slow { // no heartbeat need have met the stalls of this span
		seen = max(seen, r.longest())
	}
	return seen > 0 && 2*seen >= delay
}
