// Package metric has the counters of an event loop. They are plain numbers without locks or
// atomics, so they only cost a few nanoseconds for each command. To read them, copy them on the
// event loop.
package metric

import (
	"math/bits"
	"time"
)

const (
	// Bounded is the number of buckets in a Histogram that have an upper bound.
	Bounded = 21
	// first is the upper bound of the first bucket. Each bound is twice the previous one, up to
	// 16.8 s.
	first = 16 * time.Microsecond
)

// Near has the counters of the near cache in an event loop.
type Near struct {
	// Hits are the reads that were answered from the cache.
	Hits uint64
	// Misses are the reads that were sent to a server. Shared are the reads that got the reply to another client's read.
	Misses, Shared uint64
}

// Add adds the counters of another event loop.
func (n *Near) Add(o *Near) {
	n.Hits += o.Hits
	n.Misses += o.Misses
	n.Shared += o.Shared
}

// Histogram counts durations in buckets. The zero value is empty. A Histogram must not be used
// concurrently.
type Histogram struct {
	// Buckets[i] counts the durations that are greater than Bound(i-1) and at most Bound(i). The
	// last bucket has no upper bound.
	Buckets [Bounded + 1]uint64
	// Sum is the sum of all durations, in seconds.
	Sum float64
}

// Observe counts a duration. Negative durations count as 0.
func (h *Histogram) Observe(d time.Duration) {
	d = max(d, 1)
	h.Buckets[min(bits.Len64(uint64(d-1)/uint64(first)), Bounded)]++
	h.Sum += float64(d) * 1e-9
}

// Add adds the durations that o has counted.
func (h *Histogram) Add(o *Histogram) {
	addEach(h.Buckets[:], o.Buckets[:])
	h.Sum += o.Sum
}

// Count returns the number of durations.
func (h *Histogram) Count() uint64 {
	var n uint64
	for _, b := range h.Buckets {
		n += b
	}
	return n
}

// Quantile estimates a quantile of the durations. With part 0.99, for example, 99 % of the durations are at most as long as the
// result. Quantile assumes that the durations in a bucket are spread evenly between its bounds. The last bucket has no upper
// bound, so all durations in it are treated as equal to its lower bound. The result is 0 if the Histogram is empty.
func (h *Histogram) Quantile(part float64) time.Duration {
	count := h.Count()
	if count == 0 {
		return 0
	}
	rank := part * float64(count)
	below, lower := 0.0, time.Duration(0)
	for i, n := range h.Buckets[:Bounded] {
		upper := first << i
		if n > 0 && below+float64(n) >= rank {
			return lower + time.Duration(float64(upper-lower)*(rank-below)/float64(n))
		}
		below, lower = below+float64(n), upper
	}
	return lower
}

// Bound returns the upper bound of bucket i in seconds, for 0 <= i < Bounded.
func Bound(i int) float64 { return (first << i).Seconds() }
