package move

import (
	"math"
	"time"
)

// Keys that go in pieces are copied after the small keys of their round, one at a time. That can take minutes, in which the names of
// changed keys must not reach maxDirty. So the small ones among these are copied between two bursts of a transfer.

// largeKeys is the state of copyLarge.
type largeKeys struct {
	// waiting has the keys for copyLarge. They are marked as clean, and their earlier copies are deleted.
	waiting []*item
	// names is nil unless copyLarge is running. It has the keys that copyOthers must leave dirty: those of that call, whose pieces it
	// would mix up, and other large ones.
	names map[string]bool
	// othersAt is the earliest time for copyOthers.
	othersAt time.Duration
}

// copyLarge copies the keys that copyKeys has left. No reply may be pending.
func (c *Copier) copyLarge() {
	keys := c.large.waiting
	if len(keys) == 0 {
		return
	}
	c.large = largeKeys{names: map[string]bool{}}
	for _, it := range keys {
		c.large.names[it.key] = true
	}
	for _, it := range keys {
		g, items := it.from, []*item{it}
		c.blame(largeBurden(g, it.key))
		g.pieced[it.key] = struct{}{}
		c.copyByType(c.dumpExtras(items))
		c.followShortLived(items)
		if _, is := g.heavy[it.key]; is {
			c.noteHeavy(items)
		}
	}
	c.large = largeKeys{}
}

// postponeLarge makes a large key dirty again if another one is on its way, and reports whether it has.
func (c *Copier) postponeLarge(it *item) bool {
	if c.large.names == nil || it.size <= pieceBytes {
		return false
	}
	c.large.names[it.key] = true
	c.soil(it.from, it.key)
	return true
}

// othersAreDue reports whether a transfer should pause for copyOthers. Until then, further changes of a dirty key cost nothing.
func (c *Copier) othersAreDue() bool {
	return c.large.names != nil && c.dirtyBytes > crowdedBytes && c.host.World.Clock() >= c.large.othersAt
}

// copyOthers copies the small keys that have changed, whatever the rate.
func (c *Copier) copyOthers() {
	began := c.host.World.Clock()
	weight, skipped := c.weight, c.skipsHeavy
	c.weight, c.skipsHeavy = 0, true
	c.copyDirty(0)
	c.weight, c.skipsHeavy = weight, skipped
	now := c.host.World.Clock()
	c.large.othersAt = now + (now-began)/4 // the large key must get on, too
}

// allowance returns how many bytes the rate permits in a time.
func (c *Copier) allowance(d time.Duration) int64 {
	rate := c.host.Board.Rate()
	if rate == 0 || c.weight == 0 {
		return math.MaxInt64
	}
	return int64(min(float64(rate)*bytesPerKey*d.Seconds()/c.weight, math.MaxInt32))
}

// payFor counts the bytes of a burst, and sleeps for as long as the rate demands. It calls copyOthers whenever that is due.
func (c *Copier) payFor(bytes int64) {
	for paid := false; !paid && c.failure() == nil; paid = bytes == 0 {
		part := min(bytes, max(bytesPerKey, c.allowance(longestSleep)))
		bytes -= part
		if c.count(0, part); c.othersAreDue() {
			c.copyOthers()
		}
	}
}
