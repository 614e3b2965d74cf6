package topology

import (
	"math"

	"ringmain/internal/state"
)

// Settings.MaxOut can change with a reload or restart. The markers say how many servers could be out at the same time. A starting
// process only trusts servers with a marker if there are more of them. While some servers are out, they still have markers with the
// earlier number. So until all servers are in use and have new markers, Ringmain uses the lower number to decide how many servers
// may be out, and the higher number in new markers.

// outLimits are the lowest and the highest value of Settings.MaxOut since all servers were last in use. If several proxies share
// the servers, or if the value has not changed, it has no effect.
type outLimits struct{ lowest, highest int }

var noLimits = outLimits{lowest: math.MaxInt}

// with returns the limits for an additional value of Settings.MaxOut.
func (l outLimits) with(n int) outLimits { return outLimits{min(l.lowest, n), max(l.highest, n)} }

// maxOutOf returns how many servers could be out at the same time when a marker was written.
func (c *Controller) maxOutOf(m *state.Marker) int {
	if m.MaxOut == 0 { // Ringmain did not always store it
		return c.set.MaxOut(len(m.Servers))
	}
	return m.MaxOut
}

// findLimits returns the limits when a Controller starts. seen has the findings about the servers.
func (a *sole) findLimits(seen []*findings) outLimits {
	c := a.c
	l := noLimits.with(c.set.MaxOut(c.count()))
	if c.set.Previous != nil && !c.set.Previous.unmarked {
		l = l.with(c.set.Previous.limits.lowest).with(c.set.Previous.limits.highest)
	}
	for _, g := range seen {
		if g != nil && g.marked {
			l = l.with(c.maxOutOf(&g.marker))
		}
	}
	return l
}

// renewLimits ends the effect of earlier values of Settings.MaxOut once all servers are in use.
func (a *sole) renewLimits() {
	c := a.c
	now := noLimits.with(c.set.MaxOut(c.count()))
	if c.limits == now || c.countOut() > 0 {
		return
	}
	before := c.limits
	c.limits = outLimits{before.lowest, now.highest}
	if c.markOthers(-1, c.epoch) != nil {
		c.limits = before
		return
	}
	c.limits = now
}

// enough returns how many servers must have the marker m so that the data of these servers can be trusted. There may have been a
// later view, in which all servers with this marker were out. So there must be more of them than could be out at the same time.
// This also rules out a single marker that a delayed command of an earlier process has written.
func (c *Controller) enough(m *state.Marker) int { return c.maxOutOf(m) + 1 }
