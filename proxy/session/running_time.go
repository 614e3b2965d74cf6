package session

import "time"

// runningTick is the precision of a runningClock.
const runningTick = 250 * time.Millisecond

// runningClock is the loop's Elapsed time without the times in which the loop has stood still. A timer that fires late shows these. It
// only runs while the clock has users, so an idle loop does not wake up for it.
type runningClock struct {
	users      int
	due        time.Duration // when the timer should fire, or 0 if there is none
	stoodStill time.Duration // in total
}

// useRunningClock returns runningTime for a caller that needs it again later. The caller must then decrease runningClock.users.
func (l *Loop) useRunningClock() time.Duration {
	if l.running.users++; l.running.due == 0 {
		l.tickLater()
	}
	return l.runningTime()
}

// runningTime reads the runningClock. After a stall, input can come before the timer.
func (l *Loop) runningTime() time.Duration {
	now := l.Elapsed()
	if l.running.due != 0 {
		now = min(now, l.running.due)
	}
	return now - l.running.stoodStill
}

func (l *Loop) tickLater() {
	c := &l.running
	c.due = l.Elapsed() + runningTick
	l.After(runningTick, func() {
		c.stoodStill += max(0, l.Elapsed()-c.due)
		if c.due = 0; c.users > 0 {
			l.tickLater()
		}
	})
}
