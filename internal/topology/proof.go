package topology

import (
	"fmt"
	"slices"
	"strconv"

	"ringmain/internal/remote"
	"ringmain/internal/state"
)

// nameMove begins the proof of an attempt. The caller must write the markers next.
func (c *Controller) nameMove() {
	if !c.isDurable() {
		return
	}
	names := state.MoveNames{c.newName()}
	if !c.anyLacks() {
		earlier := c.moves.All()
		names = append(names, earlier[:min(len(earlier), state.MaxMoveNames-1)]...)
	}
	c.moves = names
	for _, i := range c.inUse() {
		c.servers[i].lacks = false
	}
}

// anyLacks reports whether a server with keys may have lost some since the latest move began.
func (r *roster) anyLacks() bool {
	return slices.ContainsFunc(r.servers, func(s server) bool { return s.hasKeys() && s.lacks })
}

// learnMoves takes the names of the moves from the newest marker.
func (c *Controller) learnMoves(seen []*findings) {
	if m := c.newestMarker(seen); m != nil && c.isDurable() {
		c.moves = m.Moves
	}
}

// standing is what the marker of an arriving server proves.
type standing struct {
	// whole is the opposite of server.lacks.
	whole bool
	// leftovers is set if the server may have misplaced keys, and all of them are from a move.
	leftovers bool
	// exposes is set if keys that were hidden when the marker was written may belong to the server now.
	exposes bool
}

// standingOf judges the marker of a server of a durable pool.
func (c *Controller) standingOf(i int, g *findings) standing {
	s := &c.servers[i]
	m := &g.marker
	if !g.marked || m.Layout == nil {
		return standing{}
	}
	// The placement stays the same if a node only gets another server, or two nodes exchange theirs.
	sameShare := m.Placement == c.placement() && m.Layout.HasKeys(m.Self) == s.hasKeys() && (m.Node().Name == s.Name || !s.hasKeys())
	ownData := m.Node().Has(s.Address) || g.hasValidMarker()
	if s.adopted != notAdopted {
		ownData = s.adopted == adoptData && m.Node().Name == s.Name && sameShare && m.Phase == state.Settled
	}
	latest := m.Moves.Latest() == c.moves.Latest()
	earlier := slices.Contains(c.moves.All(), m.Moves.Latest())
	// The switch of such a marker was revoked. Without a name, only the same process shows that it was the latest one.
	revoked := latest && m.Phase == state.Switching && (m.Moves.Latest() != state.UnnamedMove || g.hasValidMarker())
	current := latest && sameShare || revoked

	var found standing
	found.whole = ownData && !m.Lacks && (current || earlier && sameShare && g.hasValidMarker())
	// A server without keys can be out while others move.
	stillRetired := earlier && !s.hasKeys() && (m.HasOnlyCopies() || m.Phase == state.Switching) && !c.anyLacks()
	found.leftovers = ownData && m.Leftovers && !m.Strays && (current || stillRetired)
	// Such copies are what a snapshot from just before the switch would have of these keys.
	savedCopies := latest && ownData && !m.Strays && m.Copied == shareName(c.placement(), s.Name)
	found.exposes = s.hasKeys() && (m.Leftovers || m.Strays) && !sameShare && !revoked && !savedCopies
	return found
}

// shareName identifies the keys of a node in a placement.
func shareName(placement, node string) string { return state.ShortHash(placement + " " + node) }

// takeStanding notes what the marker of a server proves that is about to be used. searches is set if it can have misplaced keys
// although its marker does not say so.
func (c *Controller) takeStanding(i int, g *findings, searches bool) {
	s := &c.servers[i]
	found := c.standingOf(i, g)
	s.lacks = !found.whole
	s.leftovers = found.leftovers && g.data
	s.released = false
	s.cleaning = nil
	s.saving = nil
	s.strays = 0
	s.strayHomes = nil
	s.unsearched = g.data && !s.leftovers && (searches || g.marker.Strays || g.marker.Leftovers || !c.sweeper.pending.IsZero())
	s.origin = originOf(g)
	c.learnKeepsData(i, g)
	if g.hasValidMarker() {
		s.emptiedAt = g.marker.EmptiedAt
		s.restartedAt = g.marker.RestartedAt
	}
	if s.lacks {
		delete(c.sweeper.unsecured, i)
	} else if securing := c.sweeper.unsecured[i]; securing != nil && securing.RunID != g.runID {
		c.sweeper.unsecured[i] = &Securing{RunID: g.runID, Log: c.log(i)}
	}
}

// giveUp is called when an operator has given up the keys of a server that is out. Their leftovers are strays from now on.
func (c *Controller) giveUp(i int) {
	c.servers[i].lacks = true
	delete(c.sweeper.unsecured, i)
}

// sortOut returns the leftovers among the misplaced keys of a server, and counts the others as strays.
func (w *sweeper) sortOut(i int, progress *cleaning, misplaced []string) (leftovers []string, err error) {
	c := w.c
	witnesses := []int{i}
	for _, key := range misplaced {
		home := progress.owner([]byte(key))
		if !c.servers[i].leftovers || c.servers[home].lacks {
			progress.strays++
			progress.strayHomes[home] = true
			continue
		}
		leftovers = append(leftovers, key)
		if !slices.Contains(witnesses, home) {
			witnesses = append(witnesses, home)
		}
	}
	if len(leftovers) == 0 {
		return nil, nil
	}
	return leftovers, c.confirmMarkers(witnesses)
}

// confirmMarkers returns an error unless these servers still have the markers that this Controller has written. Otherwise, one may have
// lost its data a moment ago, or another proxy moves keys.
func (c *Controller) confirmMarkers(slots []int) error {
	calls := make([]remote.Call, len(slots))
	for n, i := range slots {
		calls[n] = remote.Call{Server: i, Database: c.set.Refuge, Args: []string{"GET", state.MarkerKey}}
	}
	c.callAll(calls)
	for _, k := range calls {
		s := &c.servers[k.Server]
		text, err := k.Text()
		if err != nil {
			return fmt.Errorf("node %q: %w", s.Name, err)
		}
		if s.state != up || text != s.marker {
			return fmt.Errorf("node %q does not have its marker", s.Name)
		}
	}
	return nil
}

// pin makes the calls to servers fail unless they reach the processes that the Controller has examined, until unpin
// is called. A server that has just loaded a backup must get neither a deletion, nor a marker that hides the age of its data, and a
// stranger nothing at all. Calls of pin do not nest.
func (c *Controller) pin(slots ...int) (unpin func()) {
	if c.set.Pin == nil {
		return func() {}
	}
	for _, i := range slots {
		if s := &c.servers[i]; s.state == up || c.isDurable() {
			c.set.Pin(i, s.runID)
		} else {
			c.set.Pin(i, s.judged)
		}
	}
	return func() {
		for _, i := range slots {
			c.set.Pin(i, "")
		}
	}
}

// newName returns a name that no other pool or move has.
func (c *Controller) newName() string {
	c.named++
	return state.ShortHash(c.set.Seed + " " + c.set.Incarnation + " " + c.set.Pool + " " + strconv.Itoa(c.named))
}
