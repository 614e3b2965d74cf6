package topology

import (
	"errors"
	"fmt"
)

// This file decides what happens to the data on a server that the Controller has not used yet. A doubt is the reason why this
// data may be old: a clause about the server, such as "has lost its marker". It is "" if the data is current.

// doubtAtStart judges a server before the first view. last is a marker of the latest view, or nil if too few servers have one.
func (c *Controller) doubtAtStart(i int, g *findings, last *marker) string {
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
		return "" // takeOverDurable has its own rules
	case previous != nil:
		return c.doubtAfterReload(i, g)
	case c.isUndecided():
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
	case g.origin != s.inherited || processOf(g.marker.Incarnation) != processOf(c.set.Previous.incarnation):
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

// takeOver prepares a server that this Controller has never used, and flushes its refuge. If there is a doubt, only a known
// server of the pool is emptied: any other keeps its data and waits for an operator. emptied is the reason why all data was
// deleted, or "".
func (c *Controller) takeOver(i int, g *findings, doubt string) (emptied string, err error) {
	s := &c.servers[i]
	switch {
	case s.adopted == adoptData && !g.marked && g.refuge:
		return "", c.refuseForeign(i, g)
	case doubt == "", !g.marked && !g.data:
	case s.adopted == adoptEmpty:
		emptied = adoptedEmpty
	case s.adopted == adoptData && s.recordLost == flushedByClient:
		emptied = flushedByClient
	case s.adopted == adoptData && s.recordLost != "":
		return "", c.awaitOperator(i, fmt.Sprintf("has old values, and it is not known which: %s. Run: ringmain adopt %s --empty (to delete its data)", s.recordLost, c.set.Pool))
	case s.adopted == adoptData: // even if the server already has a marker of this pool, from a failed attempt
		c.log(i).Info("server is adopted with its data")
		s.leftovers = true // the data may include keys of other servers: after a change of the list, clients could read these old copies
	case !g.data, c.known[c.member(i)], s.Weight == 0: // mayJoin has examined a server without keys
		emptied = "it " + doubt
	case g.marked:
		return "", c.doubtValues(i, doubt)
	case c.unmarked && !c.started:
		if err := c.checkOwnKeys(i, g); err != nil {
			return "", err
		}
		s.vouched = g.runID
	default:
		return "", c.refuseForeign(i, g)
	}
	if doubt != "" {
		s.inherited = "" // from now on, the record is about this server
	}
	switch {
	case emptied != "":
		if err = c.flushAll(i, emptied); err == nil {
			s.leftovers = false
		}
	case g.data:
		err = c.deleteRecorded(i)
	}
	if err != nil {
		return "", err
	}
	if err := c.flushRefuge(i, ""); err != nil {
		return "", err
	}
	if emptied == "" && g.refuge {
		c.log(i).Info("rerouted keys are deleted", "reason", "they are from before a reload or restart, and may be old")
	}
	s.unknownData, s.refugeUsed, s.dirty = false, false, false
	return emptied, nil
}

const (
	adoptedEmpty = "an operator has run ringmain adopt --empty"
	unprovenCopy = "has a copy of this pool's data, but is not known to have every write of the server that it replaces"
)

// doubtValues keeps a server out of use because its data is this pool's, but may be old.
func (c *Controller) doubtValues(i int, doubt string) error {
	return c.awaitOperator(i, fmt.Sprintf("%s. Its values may be old. Run: ringmain adopt %s (only if they are current), or: ringmain adopt %[2]s --empty (to delete them)", doubt, c.set.Pool))
}

// refuseForeign keeps a server out of use because its data may belong to another application.
func (c *Controller) refuseForeign(i int, g *findings) error {
	if g.refuge {
		return c.awaitOperator(i, fmt.Sprintf("holds foreign keys in database %d, the refuge_database. Delete them and run: ringmain adopt %s (to use the other data), or run: ringmain adopt %[2]s --empty (to delete all data)", c.set.Refuge, c.set.Pool))
	}
	return c.awaitOperator(i, fmt.Sprintf("holds data that is not known to be this pool's. Run: ringmain adopt %s (to use the keys that this list places there, and delete the others), or: ringmain adopt %[1]s --empty (to delete it)", c.set.Pool))
}

// awaitOperator keeps a server out of use, with its data, until an operator adopts it. It returns the reason as an error.
func (c *Controller) awaitOperator(i int, reason string) error {
	s := &c.servers[i]
	if !s.unknownData || s.reason != reason {
		c.log(i).Error("server is not used: it " + reason)
	}
	s.adopted, s.since, s.unknownData, s.reason = notAdopted, c.world.Now(), true, reason
	return errors.New(reason)
}
