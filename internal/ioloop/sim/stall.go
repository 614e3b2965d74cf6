package sim

import "time"

// stall is a time in which a loop's process gets no processor, or is busy.
type stall struct {
	until time.Duration // since the start of the world, or 0 if there is no stall
	// interrupts is set if the stall has begun within an iteration.
	interrupts bool
	// hasEnded is set from the end of the stall until the next iteration.
	hasEnded bool
}

// standstill is a series of stalls without a break worth mentioning, in time since the start of the world.
type standstill struct{ from, until, longest time.Duration }

// LongestStandstill returns the longest time that calls of Stall have covered, with breaks of less than a millisecond.
func (l *Loop) LongestStandstill() time.Duration { return l.standstill.longest }

func (s *standstill) add(from, until time.Duration) {
	if from >= s.until+time.Millisecond {
		s.from = from
	}
	s.until, s.longest = until, max(s.longest, until-s.from)
}

// Stall makes the loop stand still for d, or until the end of an earlier Stall if that is later. It is like Pause, but ends by itself,
// and neither ends the other. Afterwards, the loop handles its overdue timers and its input in either order.
//
// If one of the loop's own handlers calls Stall, the stall begins when the handler returns. The iteration later ends with its AtEnd
// functions and its output, for which Now is still the time before the stall.
func (l *Loop) Stall(d time.Duration) {
	until := l.w.now + d
	if d <= 0 || until <= l.stall.until {
		return
	}
	l.w.Logf(l.name, "stands still for %v", d)
	l.stall.until = until
	l.standstill.add(l.w.now, until)
	l.stall.interrupts = l.stall.interrupts || l.running
	l.w.at(until, func() {
		if l.stall.until == until {
			l.endStall()
		}
	})
}

func (l *Loop) endStall() {
	interrupted := l.stall.interrupts
	l.stall = stall{hasEnded: true}
	if interrupted {
		l.running = true
		l.end()
		l.flush()
		l.running = false
	}
	l.wakeUp()
}

// standsStill reports whether the loop is paused or stalled.
func (l *Loop) standsStill() bool { return l.paused || l.stall.until != 0 }

// readsFirst decides whether the present iteration handles its input before its timers.
func (l *Loop) readsFirst() bool {
	followsStall := l.stall.hasEnded
	l.stall.hasEnded = false
	return followsStall && l.w.chance(0.5)
}
