package topology

import (
	"slices"

	"ringmain/internal/peers"
	"ringmain/internal/state"
)

// The store of a durable fleet can be outdated: a sole proxy may have served meanwhile. And only the markers have the proof of a move.
// So a new coordinator reads them before it continues the plan.

// readRecords examines the servers of the plan. If they have a newer record than the plan, it replaces the plan by one in which no
// server is in use, and returns false.
func (a *fleet) readRecords() (seen []*findings, current bool) {
	c := a.c
	seen = c.startup.peek()
	if !slices.ContainsFunc(seen, isKept) { // a silent server may have the only newer record
		c.startup.peekAgain(seen)
	}
	for i, g := range seen {
		if g != nil {
			c.setForeign(c.servers[i].Address, g)
		}
	}
	all := slices.Clone(seen)
	if a.unconfirmed = !slices.ContainsFunc(seen, isKept); a.unconfirmed {
		all = append(all, a.examineUnlisted()...)
	}
	newest := c.newestMarker(all)
	begunAnew := false
	if newest == nil {
		lastKnown := c.identity()
		if newest = c.newestNote(seen); newest != nil {
			lastKnown = newest.Identity()
		}
		if successor := a.recordOfFile(seen, lastKnown); successor != nil {
			newest, begunAnew = successor, true
		}
	}
	if newest == nil {
		return seen, true
	}
	if begunAnew || c.id == "" {
		c.id = newest.ID
	}
	c.epoch = max(c.epoch, newest.Epoch+1)
	if !begunAnew && !a.supersedes(newest) || !c.startup.follow(*newest.Layout) {
		return seen, true
	}
	c.set.Log.Warn("the servers have a newer record than the plan in the store, so the fleet follows the record", "pool", c.set.Pool)
	layout := c.layout()
	c.mon.Unlocked(func() { a.set.Coordinator.Restart(layout) })
	return nil, false
}

// isKept reports whether a server has a marker that a coordinator has written to its present process. g may be nil.
func isKept(g *findings) bool {
	return g != nil && g.hasValidMarker() && peers.IsCoordinator(g.marker.Incarnation)
}

// examineUnlisted returns the findings of the servers that only the configuration lists, if they have a record of their own.
func (a *fleet) examineUnlisted() (found []*findings) {
	c := a.c
	for _, s := range a.set.File {
		if state.HasAddress(c.list(), s.Address) {
			continue
		}
		g, err := c.examineAgain(func() (*findings, error) { return c.examineAt(s, nil) })
		if err == nil && g.isOriginal(s.Address) {
			found = append(found, g)
		}
	}
	return found
}

// newestNote returns the note of this pool with the highest epoch, or nil. If a sole proxy has retired all servers of the plan, only
// their notes say where the keys are.
func (c *Controller) newestNote(seen []*findings) (newest *state.Marker) {
	for _, g := range seen {
		if g == nil || !g.retired || g.record.Layout == nil || c.id == "" || g.record.ID != c.id {
			continue
		}
		if newest == nil || g.record.Epoch > newest.Epoch {
			newest = g.record
		}
	}
	if newest == nil {
		return nil
	}
	l := *newest.Layout
	l.Servers = slices.Clone(l.Servers)
	for k, s := range l.Servers {
		if s.Weight == 0 { // it has left since, and must not count for the majority of the next plan
			l.Servers[k] = state.Listed{}
		}
	}
	note := *newest
	note.Layout = &l
	return &note
}

// recordOfFile returns the record of a pool that has begun anew on the last known servers of this one, and has exactly those in the
// configuration. It returns nil if there is none.
func (a *fleet) recordOfFile(seen []*findings, lastKnown state.Identity) *state.Marker {
	c := a.c
	file := state.IdentityOf("", a.set.File)
	for _, g := range seen {
		if g == nil || !g.foreign || g.record.Pool != c.set.Pool || g.record.Layout == nil {
			continue
		}
		if found := g.record.Identity(); slices.Equal(found.Addresses, file.Addresses) && lastKnown.IsPartOf(found) {
			return g.record
		}
	}
	return nil
}

// supersedes reports whether a marker has another layout than the plan, and is newer.
func (a *fleet) supersedes(m *state.Marker) bool {
	c := a.c
	if m.Placement == c.placement() && c.layout().Reaches(*m.Layout) {
		return false
	}
	if m.Phase == state.Switching && peers.IsCoordinator(m.Incarnation) { // a fleet only switches with its plan
		return false
	}
	recorded := a.resumed.Epoch
	keepsNodes := m.Placement == c.placement() && slices.EqualFunc(m.Layout.WithKeys(), c.layout().WithKeys(), state.Listed.Overlaps)
	if keepsNodes && m.Epoch < recorded && peers.IsCoordinator(m.Incarnation) { // other replicas reach the plan before the other nodes' markers
		return false
	}
	// A process that is in use by the plan has got the markers of all its other layouts.
	inUse := slices.ContainsFunc(a.planned, func(p state.Planned) bool { return p.RunID == m.RunID && p.Down == "" && p.Weight > 0 })
	return inUse || recorded > 0 && m.Epoch > recorded || a.wasContradicted() && !peers.IsCoordinator(m.Incarnation)
}

// hasMissed finds the record of a sole proxy on a server that was silent in readRecords.
func (a *fleet) hasMissed(m *state.Marker) bool {
	return (a.unconfirmed || a.wasContradicted()) && !a.restarted && !peers.IsCoordinator(m.Incarnation) && a.supersedes(m)
}

// wasContradicted reports whether the previous coordinator has kept a server out for such a record. Its plans have later epochs than that.
func (a *fleet) wasContradicted() bool {
	return slices.ContainsFunc(a.planned, func(p state.Planned) bool { return p.Condition.Code == state.OtherLayout })
}

// predecessorOf rejects the markers from before the plan's epoch: a coordinator in between may have changed the record without them.
func (a *fleet) predecessorOf(r *state.Replication) func(*state.Marker) bool {
	if r == nil || a.restarted || !slices.ContainsFunc(a.planned, func(p state.Planned) bool { return p.Replication == r }) {
		return nil
	}
	return func(m *state.Marker) bool { return peers.IsCoordinator(m.Incarnation) && m.Epoch >= a.resumed.Epoch }
}

// resumeProof takes the state of the latest move from the markers. A server that cannot tell goes out, and is judged when it returns.
func (a *fleet) resumeProof(seen []*findings) {
	c := a.c
	c.learnMoves(seen)
	c.learnAwaited(seen)
	c.learnBackups(seen)
	if a.hasMissedAMove(seen) {
		c.moves = state.MoveNames{c.newName()}
	}
	for _, i := range c.inUse() {
		s := &c.servers[i]
		g := seen[i]
		knowsMore := g != nil && g.marker.Replication.IsLaterThan(s.replication)
		if g == nil || g.runID != s.runID || g.foreign || g.marked && !g.hasValidMarker() || knowsMore {
			s.state = unserved
			s.condition = state.Condition{Code: state.MarkerUnconfirmed}
			s.foreign = g != nil && g.foreign
			continue
		}
		strays := s.strays
		g.data = true // peek does not find out
		c.takeStanding(i, g, s.leftovers || s.mayHaveStrays())
		s.strays = strays // until they are counted again
	}
}

// hasMissedAMove reports whether all markers are from a backup that is older than the plan's layout. Nobody then knows the name of the
// latest move, so no marker proves anything.
func (a *fleet) hasMissedAMove(seen []*findings) bool {
	c := a.c
	newest := c.newestMarker(seen)
	if newest == nil || slices.ContainsFunc(seen, func(g *findings) bool { return g != nil && g.hasValidMarker() }) {
		return false
	}
	return newest.Epoch < a.resumed.Epoch && newest.Placement != c.placement()
}
