package pace

import (
	"context"
	"sync"
	"time"
)

// This file lets time limits follow a slow machine. No lease may use it.

const (
	// A delay below leastDelay is noise, and one above mostDelay counts as that long.
	leastDelay, mostDelay = 200 * time.Millisecond, 2 * time.Second
	// delayMemory is for how long a delay counts.
	delayMemory = 20 * time.Second
	// After calmTime without a delay, nothing is held up by the earlier ones any more.
	calmTime = 2 * time.Second
)

// Delays measures how long something is delayed again and again. A single delay, such as an election in the store, lengthens no limit,
// because a failure often follows it. Times are on World.Clock. The zero value is ready for use, by any goroutine.
type Delays struct {
	mu sync.Mutex
	// longest is the longest recent delay, and usual the longest that has come twice.
	longest, usual delay
	// latest is the end of the latest one.
	latest time.Duration
}

// delay is a delay with the time of its end.
type delay struct{ length, end time.Duration }

// at returns the length, or 0 if the delay no longer counts.
func (d delay) at(now time.Duration) time.Duration {
	if now-d.end > delayMemory {
		return 0
	}
	return d.length
}

// Note takes a delay that has ended now. Overlapping ones count as one.
func (d *Delays) Note(now, length time.Duration) {
	if length < leastDelay {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.latest = now
	isAnother := now-length >= d.longest.end
	length = min(length, mostDelay)
	if repeated := min(length, d.longest.at(now)); isAnother && repeated >= d.usual.at(now) {
		d.usual = delay{repeated, now}
	}
	if length >= d.longest.at(now) {
		d.longest = delay{length, now}
	}
}

// Slack returns what to add to a time limit: twice the usual delay, which is 0 on a calm machine, and at most 4 s.
func (d *Delays) Slack(now time.Duration) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return 2 * d.usual.at(now)
}

// PresentSlack is Slack while the delays go on, and 0 after 2 s without one. It is for a wait that no answer can end early.
func (d *Delays) PresentSlack(now time.Duration) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if now-d.latest > calmTime {
		return 0
	}
	return 2 * d.usual.at(now)
}

const (
	// A wait that ends overslept too late shows that the process has stood still. It then gets readingTime for what has arrived meanwhile.
	overslept   = 20 * time.Millisecond
	readingTime = 10 * time.Millisecond
)

// WaitForAnswer is World.Wait for a signal that follows from input. If the process has stood still, the time is up before it has read that.
func WaitForAnswer(ctx context.Context, w World, until time.Duration, signal <-chan struct{}) bool {
	if w.Wait(ctx, until, signal) {
		return true
	}
	now := w.Clock()
	return now-until > overslept && w.Wait(ctx, now+readingTime, signal)
}
