package topology

import (
	"slices"

	"ringmain/internal/state"
)

// This file judges the data on a server of a cache that the Controller has not used yet. A doubt is the condition for which this
// data may be old, such as state.MarkerMissing. It is zero if the data is current.

// isSuperseded reports whether a later marker or note shows that the cache has left the layout of the view last, which may be nil, for
// one that the start does not serve. Any number of servers can leave while they are down, so their markers can be enough for that view.
func (u *startup) isSuperseded(last *state.Marker, seen []*findings) bool {
	c := u.c
	if last == nil || last.Layout == nil || c.isDurable() {
		return false
	}
	return slices.ContainsFunc(seen, func(g *findings) bool {
		if g == nil || g.record == nil || g.foreign {
			return false
		}
		m := g.record
		isLater := m.ID == last.ID && m.Epoch > last.Epoch && m.Phase == state.Settled && m.Layout != nil
		return isLater && !m.Layout.Reaches(*last.Layout) && !m.Layout.Reaches(c.layout())
	})
}

// doubtAtStart judges a server before the first view. last is a marker of the latest view, or nil if too few servers have one.
func (u *startup) doubtAtStart(i int, g *findings, last *state.Marker) state.Condition {
	c := u.c
	s, previous := &c.servers[i], c.set.Previous
	switch {
	case s.vouched == g.runID:
		return state.Condition{}
	case previous != nil && previous.unmarked:
		doubt := previous.doubtWithoutMarker(c.member(i), g)
		if s.adopted = notAdopted; doubt == "" {
			s.adopted = adoptData
			return state.Condition{Code: state.NeverMarked}
		}
		return state.Condition{Code: doubt}
	case c.isDurable():
		return state.Condition{} // durableTable needs no doubt
	case previous != nil:
		return c.doubtAfterReload(i, g)
	case u.undecided.Load():
		return state.Condition{Code: state.MayHaveMissedMove}
	case !g.hasValidMarker():
		return c.doubtOfMarker(i, g)
	case last == nil:
		return state.Condition{Code: state.TooFewMarkers}
	case !g.isFrom(last):
		return state.Condition{Code: state.OutAtLastRun}
	}
	if doubt := c.doubtOfLeftovers(i, g); !doubt.IsZero() {
		return doubt
	}
	if formerAddress(&g.marker, s.Listed) != "" && g.marker.Placement == c.placement() && !c.holdsOwnKeys(i) {
		return state.Condition{Code: state.KeysOfOtherNode}
	}
	return state.Condition{}
}

// doubtLate judges a server that was drained or unusable before the first view.
func (c *Controller) doubtLate(i int, g *findings) state.Condition {
	previous := c.set.Previous
	switch {
	case c.servers[i].Weight == 0:
		return state.Condition{Code: state.Relisted}
	case previous != nil && !previous.unmarked:
		return c.doubtAfterReload(i, g)
	case g.marked && !g.hasValidMarker():
		return c.doubtOfMarker(i, g)
	}
	return state.Condition{Code: state.OutAtStart}
}

// doubtAfterReload judges a server by what the previous Controller has handed over. Even without a doubt, the keys in the
// server's record are old.
func (c *Controller) doubtAfterReload(i int, g *findings) state.Condition {
	s := &c.servers[i]
	switch {
	case !g.hasValidMarker():
		return c.doubtOfMarker(i, g)
	case s.inherited == "" && !c.set.Previous.known[c.member(i)]:
		return state.Condition{Code: state.UnusedBeforeReload}
	case s.recordLost != "":
		return state.Condition{Code: state.OutWithoutRecord, Detail: s.recordLost}
	case !s.complete:
		return state.Condition{Code: state.OutWithoutRecord}
	case g.origin != s.inherited || state.ProcessOf(g.marker.Incarnation) != state.ProcessOf(c.set.Previous.incarnation):
		return state.Condition{Code: state.OtherServerAtReload}
	case c.set.Flush && (s.wasOut || c.started):
		return state.Condition{Code: state.OutWithFlush}
	}
	return c.doubtOfLeftovers(i, g)
}

// doubtOfMarker judges a server without a valid marker.
func (c *Controller) doubtOfMarker(i int, g *findings) state.Condition {
	switch {
	case !g.marked:
		return state.Condition{Code: state.MarkerMissing}
	case formerAddress(&g.marker, c.servers[i].Listed) != "":
		return state.Condition{Code: state.UnprovenCopy}
	}
	return state.Condition{Code: state.Replaced}
}

// doubtOfLeftovers judges a server whose keys were current when it got its marker. It also notes whether the server has leftovers.
func (c *Controller) doubtOfLeftovers(i int, g *findings) state.Condition {
	moved := g.marker.Placement != c.placement()
	c.servers[i].leftovers = moved || g.marker.Leftovers
	if moved && g.marker.Leftovers { // the server may own some of its leftovers now
		return state.Condition{Code: state.UnsweptLeftovers}
	}
	return state.Condition{}
}
