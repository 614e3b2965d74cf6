package topology

import (
	"fmt"
	"slices"

	"ringmain/internal/state"
)

// A *durable* pool is a managed pool with on_node_down: fail. It has no refuges, so its markers and notices are in database 0. Its
// keys are never rerouted, so a server is never emptied: it can only have leftovers.

func (c *Controller) isDurable() bool { return c.set.Refuge == 0 }

// contradicts reports whether another process has recorded a layout that this Controller does not know to be outdated.
func (c *Controller) contradicts(m *state.Marker) bool {
	return m.Placement != c.placement() && m.Phase != state.Switching && !m.HasOnlyCopies() && c.agreement.hasMissed(m)
}

// hasCacheMarker reports whether the server's record is from a time in which its pool was a cache.
func (g *findings) hasCacheMarker() bool {
	return g != nil && g.record != nil && g.recordIn != homeDatabase && !g.retired && !g.foreign
}

// findFormerCache adds to formerCache. An earlier attempt to start may have deleted some of the markers.
func (u *startup) findFormerCache(seen []*findings) {
	if !u.c.isDurable() || slices.ContainsFunc(seen, func(g *findings) bool { return g != nil && g.marked }) {
		return
	}
	if u.formerCache == nil {
		u.formerCache = map[string]uint64{}
	}
	for _, g := range seen {
		if g.hasCacheMarker() {
			u.formerCache[g.record.ID] = max(u.formerCache[g.record.ID], g.record.Epoch)
		}
	}
}

// wasOutOfCache reports whether a server may have missed writes while its pool was a cache. Only the first start sees the cache's other
// markers. Later ones go by whether the durable pool has ever used the server.
func (c *Controller) wasOutOfCache(i int, g *findings) bool {
	if !g.hasCacheMarker() || c.known[c.member(i)] && len(c.startup.formerCache) == 0 {
		return false
	}
	latest, isSeen := c.startup.formerCache[g.record.ID]
	return !isSeen || c.startup.hadDetour || g.record.Epoch < latest || len(c.startup.formerCache) > 1 // the epochs of two ids have no order
}

// inspectDurable writes the marker of a server again if it has changed, unless another sole proxy has moved keys, or the server has
// loaded other data.
func (c *Controller) inspectDurable(i int) {
	s := &c.servers[i]
	c.recountStrays(i)
	c.tidyCounter(i)
	c.reviewKeepData(i)
	text, err := c.callString(i, homeDatabase, "GET", state.MarkerKey)
	if err != nil {
		return
	}
	if text == c.markerOf(i, c.epoch) {
		s.marker = text
		return
	}
	g := &findings{runID: s.runID, origin: s.runID}
	c.setRecord(g, homeDatabase, text)
	switch {
	case g.record == nil:
		s.lacks = true // whatever has deleted the marker may have deleted other keys
	case c.isForeign(s.Address, g):
		c.takeOut(i, foreignCondition(g.record))
		return
	case !g.isLive():
		c.takeOut(i, state.Condition{Code: state.LoadedOtherData})
		return
	case g.marked && c.contradicts(&g.marker):
		c.takeOut(i, state.Condition{Code: state.OtherLayout})
		return
	}
	_ = c.writeMarker(i, c.epoch) // the next inspection tries again
}

// reconsider lets a server that waits for an operator be judged again once it has been restarted, perhaps with the right data.
func (c *Controller) reconsider(i int) {
	s := &c.servers[i]
	if s.judged == "" || !c.latest[i].down.IsZero() {
		return
	}
	if runID, err := c.runID(i); err == nil && runID != s.judged {
		s.unknownData = false
		if s.adopted == adoptEmpty { // that decision was about other data
			s.adopted = notAdopted
		}
		s.retry = c.world.Now()
	}
}

// checkInUse returns a Refusal if a durable pool would lose keys on the way to the next layout, because a server is out. It does not
// count the leaving servers whose addresses are in abandoned.
func (c *Controller) checkInUse(next state.Layout, abandoned map[string]bool) error {
	now := c.layout()
	for i := range c.servers {
		s := &c.servers[i]
		switch leaves := next.Servers[i].Weight == 0; {
		case !c.isDurable() || s.state == up || !now.HasKeys(i) && (s.Weight == 0 || !next.HasKeys(i)):
		case leaves && abandoned[s.Address]:
			c.giveUp(i)
		case s.unknownData && !leaves: // the reason says what to do
			return state.Refused(fmt.Sprintf("no key moves while node %q %s", s.Name, c.clause(i)))
		case leaves:
			return state.Refused(fmt.Sprintf("the keys of node %q would be lost, because it %s. Bring it back, or give them up with %s", s.Name, c.clause(i), c.agreement.abandonCommand(s.Name, next)))
		default:
			return state.Refused(fmt.Sprintf("no key moves while node %q %s: bring it back first", s.Name, c.clause(i)))
		}
	}
	return nil
}
