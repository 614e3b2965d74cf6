package replica

import (
	"time"

	"ringmain/internal/metric"
)

// A budget limits the load that servers get from reads that are sent a second time: the number of these reads, and the
// bytes of replies that no client needs.
type budget struct {
	share float64 // the part of all reads that may be sent again, from 0 to 1
	reads float64 // how many reads may be sent again now
	bytes float64 // how many bytes of replies may be discarded now; negative after a large reply
}

const (
	// maxReads and maxBytes limit the budget that a pool can save up while few reads are late.
	maxReads = 32
	maxBytes = 1 << 20
)

func (b *budget) fill() { b.reads, b.bytes = maxReads, maxBytes }

// read counts a new read. Reads that are sent again do not count.
func (b *budget) read() { b.reads = min(b.reads+b.share, maxReads) }

// replied counts n bytes of a reply that a client gets.
func (b *budget) replied(n int) { b.bytes = min(b.bytes+b.share*float64(n), maxBytes) }

// discarded counts n bytes of a reply that no client needs.
func (b *budget) discarded(n int) { b.bytes -= float64(n) }

// take uses the budget for sending one read again. It returns false if the budget is used up.
func (b *budget) take() bool {
	if b.reads < 1 || b.bytes < 0 {
		return false
	}
	b.reads--
	return true
}

// giveBack undoes a call of take. It is called if the read cannot be sent again.
func (b *budget) giveBack() { b.reads++ }

// recentDelays has the times that servers took to begin their replies, for the last minute. The zero value is empty.
type recentDelays struct {
	periods [6]metric.Histogram // the period with the number n is at the index n % 6
	current int64               // the number of the latest period, counted from the start of the loop's clock
}

const (
	period = 10 * time.Second // the length of each period in recentDelays
	// minDelays is the minimum number of replies from which percentile99 can compute a result.
	minDelays = 20
	// minAfter is the shortest time after which a read can be late. Shorter delays depend more on the network and on
	// scheduling than on the server.
	minAfter = time.Millisecond
)

// add counts a reply. now is the loop's Elapsed.
func (d *recentDelays) add(now, delay time.Duration) {
	d.advance(now)
	d.periods[d.current%int64(len(d.periods))].Observe(delay)
}

// advance removes the delays of periods that are more than a minute old.
func (d *recentDelays) advance(now time.Duration) {
	latest := int64(now / period)
	n := int64(len(d.periods))
	for d.current = max(d.current, latest-n); d.current < latest; {
		d.current++
		d.periods[d.current%n] = metric.Histogram{}
	}
}

// percentile99 returns the time within which 99 % of the replies have begun, but at least minAfter. It returns 0 if there
// were fewer than minDelays replies.
func (d *recentDelays) percentile99(now time.Duration) time.Duration {
	d.advance(now)
	var all metric.Histogram
	for i := range d.periods {
		all.Add(&d.periods[i])
	}
	if all.Count() < minDelays {
		return 0
	}
	return max(minAfter, all.Quantile(0.99))
}
