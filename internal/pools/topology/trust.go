package topology

import "ringmain/internal/pools/state"

// This file judges the data on a server of a cache that the Controller has not used yet. A doubt is the reason why this
// data may be old: a clause about the server, such as "has lost its marker". It is "" if the data is current.

// doubtAtStart judges a server before the first view. last is a marker of the latest view, or nil if too few servers have one.
func (u *startup) doubtAtStart(i int, g *findings, last *state.Marker) string {
	c := u.c
	s, previous := &c.servers[i], c.set.Previous
	switch {
	case s.vouched == g.runID:
		return ""
	case previous != nil && previous.unmarked:
		doubt := previous.doubtWithoutMarker(c.member(i), g)
		if s.adopted = notAdopted; doubt == "" {
			s.adopted = adoptData
			return "has no marker yet"
		}
		return doubt
	case c.isDurable():
		return "" // durableTable needs no doubt
	case previous != nil:
		return c.doubtAfterReload(i, g)
	case u.undecided.Load():
		return "may have missed the end of a move, and a server that would know does not answer"
	case !g.hasValidMarker():
		return c.doubtOfMarker(i, g)
	case last == nil:
		return "may have been out of use when Ringmain last ran: too few servers have the same marker"
	case !g.isFrom(last):
		return "was out of use when Ringmain last ran, and clients may have written its keys elsewhere"
	}
	if doubt := c.doubtOfLeftovers(i, g); doubt != "" {
		return doubt
	}
	if formerAddress(&g.marker, s.Listed) != "" && g.marker.Placement == c.placement() && !c.holdsOwnKeys(i) {
		return "has a new address, but seems to hold the keys of another node: compare the addresses"
	}
	return ""
}

// doubtLate judges a server that was drained or unusable before the first view.
func (c *Controller) doubtLate(i int, g *findings) string {
	previous := c.set.Previous
	switch {
	case c.servers[i].Weight == 0:
		return "was in the pool before, and an operator has put it into the list again"
	case previous != nil && !previous.unmarked:
		return c.doubtAfterReload(i, g)
	case g.marked && !g.hasValidMarker():
		return c.doubtOfMarker(i, g)
	}
	return "was out of use when Ringmain began to use the pool, and clients may have written its keys elsewhere"
}

// doubtAfterReload judges a server by what the previous Controller has handed over. Even without a doubt, the keys in the
// server's record are old.
func (c *Controller) doubtAfterReload(i int, g *findings) string {
	s := &c.servers[i]
	switch {
	case !g.hasValidMarker():
		return c.doubtOfMarker(i, g)
	case s.inherited == "" && !c.set.Previous.known[c.member(i)]:
		return "was not in use as this node before the reload"
	case s.recordLost != "":
		return "was out of use, and " + s.recordLost
	case !s.complete:
		return "was out of use, and the keys that were written in the meantime are not known"
	case g.origin != s.inherited || state.ProcessOf(g.marker.Incarnation) != state.ProcessOf(c.set.Previous.incarnation):
		return "is not the server that this node had before the reload"
	case c.set.Flush && (s.wasOut || c.started):
		return "was out of use, and on_node_return is flush"
	}
	return c.doubtOfLeftovers(i, g)
}

// doubtOfMarker judges a server without a valid marker.
func (c *Controller) doubtOfMarker(i int, g *findings) string {
	switch {
	case !g.marked:
		return "has lost its marker"
	case formerAddress(&g.marker, c.servers[i].Listed) != "":
		return unprovenCopy
	}
	return "has been restarted or replaced"
}

// doubtOfLeftovers judges a server whose keys were current when it got its marker. It also notes whether the server has leftovers.
func (c *Controller) doubtOfLeftovers(i int, g *findings) string {
	moved := g.marker.Placement != c.placement()
	c.servers[i].leftovers = moved || g.marker.Leftovers
	if moved && g.marker.Leftovers { // the server may own some of its leftovers now
		return "still had leftovers of an earlier list when keys moved again"
	}
	return ""
}
