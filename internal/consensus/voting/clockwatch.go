package voting

import "time"

// If a server's clock jumps by at most ignoredJump, Ringmain ignores the jump. Delays on the network do not count as
// part of a jump.
const ignoredJump = 20 * time.Millisecond

// minAnchorAge is the least value of clockWatch.maxAnchorAge.
const minAnchorAge = 10 * time.Second

// sample is one reading of a server's clock.
type sample struct {
	server time.Duration // time since 1970
	// The server read its clock between the times sent and received, which are from this machine's monotonic clock.
	sent, received time.Duration
}

// clockWatch compares a server's clock with the clock of this machine. To find jumps of the server's clock, it compares
// each sample with the previous sample (last). To find out whether the server's clock is too fast or too slow, it also
// compares each sample with an older sample (anchor).
type clockWatch struct {
	any          bool // there was at least one sample
	last, anchor sample
	// drift is the tolerated difference in speed between the two clocks: 0.01 is 1 %. So if two samples are 10 s apart,
	// a difference of 100 ms is tolerated. If they are further apart than maxAnchorAge, the tolerated difference is the
	// same as for maxAnchorAge.
	//
	// maxAnchorAge is the maximum age of the sample anchor. It is at least as long as the longest TTL of a lock.
	drift        float64
	maxAnchorAge time.Duration
}

// cover makes the watch suit locks with a TTL of up to longest.
func (w *clockWatch) cover(longest time.Duration) {
	age := max(longest, minAnchorAge)
	if age < w.maxAnchorAge { // the drift since an older anchor could exceed the new tolerance
		w.anchor = w.last
	}
	w.maxAnchorAge = age
}

// add adds a sample. It returns by how much the server's clock has jumped since an earlier sample, or 0.
func (w *clockWatch) add(s sample) time.Duration {
	if !w.any {
		w.any, w.last, w.anchor = true, s, s
		return 0
	}
	jump := w.jumpBetween(w.last, s)
	if jump == 0 {
		jump = w.jumpBetween(w.anchor, s)
	}
	w.last = s
	if jump != 0 || s.received-w.anchor.received > w.maxAnchorAge {
		w.anchor = s
	}
	return jump
}

// jumpBetween returns by how much the server's clock has jumped between a and b, or 0. The result is negative if the
// clock has jumped back.
func (w *clockWatch) jumpBetween(a, b sample) time.Duration {
	// The time between the two readings, measured by this machine's clock, was between shortest and longest.
	shortest, longest := b.sent-a.received, b.received-a.sent
	tolerance := max(ignoredJump, time.Duration(w.drift*float64(min(longest, w.maxAnchorAge))))
	switch elapsed := b.server - a.server; {
	case elapsed > longest+tolerance:
		return elapsed - longest
	case elapsed < shortest-tolerance:
		return elapsed - shortest
	}
	return 0
}
