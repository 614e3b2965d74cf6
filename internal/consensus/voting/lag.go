package voting

import "time"

const (
	// A reply is late if it takes lateBy longer than the server's quickest one, which shows its distance, or three quarters of the timeout.
	lateBy = 100 * time.Millisecond
	// A period of lagPeriod is late if late replies make up half of its delays. A server is slow from a score of slowScore late periods.
	lagPeriod = 2 * time.Second
	slowScore = 4
	// Probes write nothing, so they are quick on a slow disk. They only lower the score diskMemory after a late script.
	diskMemory = 30 * time.Second
	// After stallProbes late probes in a row, the probes see the cause themselves, so they also show its end.
	stallProbes = 4
	// The quickest reply counts for one or two times distanceMemory.
	distanceMemory = 30 * time.Minute
)

// lagWatch tells from the times of a server's replies whether it is slow. It is only for the Status. All times are monotonic.
type lagWatch struct {
	// quickest has the quickest reply since quickestSince, and that of the span before. 0 means none.
	quickest      [2]time.Duration
	quickestSince time.Duration

	period      lagTally
	periodEnd   time.Duration
	score       int // late periods, less the others
	slow        bool
	lateReply   time.Duration // the mean in the latest late period
	probesCount time.Duration // from then on
	lateProbes  int           // in a row
	recovers    bool          // the score has fallen since the latest late period
}

// lagTally has the replies of a period. Their delay is the time beyond the quickest reply.
type lagTally struct {
	delay, lateDelay time.Duration
	lateTime         time.Duration
	late             int
	hasScripts       bool // other than probes
}

// add records a call that has ended after the time took. executed is false for errors and timeouts.
func (w *lagWatch) add(now, took, timeout time.Duration, isProbe, executed bool) {
	if now >= w.periodEnd {
		w.endPeriod(now)
	}
	if executed && (w.quickest[0] == 0 || took < w.quickest[0]) {
		w.quickest[0] = max(took, 1)
	}
	delay := max(0, took-w.distance())
	p := &w.period
	p.delay += delay
	p.hasScripts = p.hasScripts || !isProbe
	isLate := delay >= lateBy || took >= timeout-timeout/4
	if isLate {
		p.late++
		p.lateDelay += delay
		p.lateTime += took
		if !isProbe {
			w.probesCount = now + diskMemory
		}
	}
	if isProbe && isLate {
		w.lateProbes++
	} else if !isLate {
		w.lateProbes = 0
	}
	if w.lateProbes >= stallProbes {
		w.probesCount = now
	}
}

// distance returns the time of the quickest recent reply, or 0.
func (w *lagWatch) distance() time.Duration {
	if a, b := w.quickest[0], w.quickest[1]; a == 0 || b == 0 {
		return a + b
	}
	return min(w.quickest[0], w.quickest[1])
}

func (w *lagWatch) endPeriod(now time.Duration) {
	switch p := w.period; {
	case now >= w.periodEnd+diskMemory: // the server was not in use
		w.score = 0
	case p.late > 0 && 2*p.lateDelay >= p.delay:
		w.score, w.lateReply = min(w.score+1, slowScore+1), p.lateTime/time.Duration(p.late)
		w.recovers = false
	case p.hasScripts || now >= w.probesCount:
		w.score, w.recovers = max(w.score-1, 0), true
	}
	w.slow = w.score >= slowScore || w.slow && w.score > 1
	w.period, w.periodEnd = lagTally{}, now+lagPeriod
	if now >= w.quickestSince+distanceMemory {
		w.quickest, w.quickestSince = [2]time.Duration{0, w.quickest[0]}, now
	}
}

// lag returns how long the late replies of a slow server take, and 0 for any other server.
func (w *lagWatch) lag(now time.Duration) time.Duration {
	if !w.slow || now >= w.periodEnd+lagPeriod {
		return 0
	}
	return w.lateReply
}

// timesOut reports whether the replies of a slow server still come too late to count.
func (w *lagWatch) timesOut(now, timeout time.Duration) bool {
	return w.lag(now) >= timeout-timeout/20 && !w.recovers
}
