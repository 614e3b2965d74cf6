package topology

import (
	"cmp"
	"slices"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// identity returns that of the Controller's pool.
func (c *Controller) identity() state.Identity {
	if found := c.startup.found; found != nil && !c.started {
		return *found
	}
	return state.IdentityOf(c.id, c.list())
}

// ensureID gives the pool an id if it has none.
func (c *Controller) ensureID() {
	if c.id == "" && c.set.Seed != "" {
		c.id = c.newName()
	}
}

// isLive reports whether the record on a server was written to the process whose writes it has.
func (g *findings) isLive() bool { return g.record != nil && g.record.RunID == g.origin }

// isOriginal reports whether the record was written to the server at this address, rather than copied there with a dump.
func (g *findings) isOriginal(address string) bool {
	return g.record != nil && g.record.IsOriginal(g.origin, address)
}

// isForeign reports whether the server at an address belongs to another pool.
func (c *Controller) isForeign(address string, g *findings) bool {
	if c.set.Seed == "" || !g.isOriginal(address) || g.record.IsIdle() {
		return false
	}
	// A pool that has got another name or kind in a restart still lists all its servers.
	otherKind := c.set.Previous == nil && (g.recordIn == homeDatabase) != c.isDurable()
	if (g.record.Pool != c.set.Pool || otherKind) && !g.record.Identity().IsPartOf(c.identity()) {
		return true
	}
	except := ""
	if c.started && g.isLive() { // the other pool has taken the server since
		except = address
	}
	return g.record.Identity().Differs(c.identity(), c.isDurable(), except)
}

// setForeign makes the findings about another pool's server say so, and nothing about this pool.
func (c *Controller) setForeign(address string, g *findings) {
	if c.isForeign(address, g) {
		g.foreign = true
		g.marked = false
		g.marker = state.Marker{}
	}
	c.disown(g)
}

// mayAdoptForeign reports whether an operator may take a server from another pool. That is not so if nothing would show a
// mistake in the address, because that pool has the same name and kind. But it may be a dump from before this pool began anew.
func (c *Controller) mayAdoptForeign(g *findings) bool {
	m := g.record
	return m.Pool != c.set.Pool || g.recordIn != c.set.Refuge || !g.isLive() && m.Identity().IsPartOf(c.identity())
}

// foreignCondition returns the condition of a server with the record of another pool.
func foreignCondition(m *state.Marker) state.Condition {
	const maxName = 64 // characters, as many as are shown
	name := []rune(m.Pool)
	return state.Condition{Code: state.TakenByOtherPool, Name: string(name[:min(len(name), maxName)]), Servers: m.Identity().String()}
}

// newestMarker returns the marker of this pool with the highest epoch, or nil. Of those, a settled one is the latest.
func (c *Controller) newestMarker(seen []*findings) (newest *state.Marker) {
	known := c.id != "" || c.startup.found != nil
	for _, g := range seen {
		if g == nil || !g.marked || g.marker.Layout == nil {
			continue
		}
		m := &g.marker
		if known && m.Identity().Differs(c.identity(), c.isDurable(), "") {
			continue
		}
		if newest == nil || m.Epoch > newest.Epoch || m.Epoch == newest.Epoch && m.Phase == state.Settled {
			newest = m
		}
	}
	return newest
}

// An *obstacle* is the condition for which a start waits, and changes nothing.

// identify finds out which pool the servers in the configuration belong to. peeked is the result of peek. If all markers are from dumps
// at new addresses, the pool is a new one, so that a copy never leads to the servers of the original.
func (u *startup) identify(peeked []*findings) *state.Condition {
	c := u.c
	var active, idle []int
	for i, g := range peeked {
		switch {
		case g == nil || !g.marked || !g.isOriginal(c.servers[i].Address):
		case g.marker.IsIdle():
			idle = append(idle, i)
		default:
			active = append(active, i)
		}
	}
	if len(active) == 0 {
		active = idle
	}
	if len(active) == 0 {
		return nil
	}
	newest := slices.MaxFunc(active, func(a, b int) int {
		return cmp.Or(c.compareClaims(peeked, a, b), cmp.Compare(peeked[a].marker.Epoch, peeked[b].marker.Epoch))
	})
	found := peeked[newest].marker.Identity()
	for _, i := range active {
		other := peeked[i].marker.Identity()
		if other.Differs(found, c.isDurable(), "") {
			return new(state.MixedPoolsOf(c.servers[i].Listed, other, c.servers[newest].Listed, found))
		}
		found.ID = cmp.Or(found.ID, other.ID)
	}
	u.found = &found
	for _, i := range active {
		c.disown(peeked[i])
	}
	if l, _ := u.findRecord(peeked); l != nil && c.records() && state.LeadsAway(l.Servers, c.list()) {
		u.found = nil
		return new(state.StrangeRecordOf(c.servers[newest].Listed, l.Servers))
	}
	if u.awaitsWitness(peeked, found) {
		u.found = nil
		return unconfirmed
	}
	c.id = found.ID
	return nil
}

// witnessTime is how long a start waits for a server that could show a mistyped address. It cannot wait for ever, because the server
// may also be a replacement that does not run yet, or a retired one.
const witnessTime = 10 * time.Second

// unconfirmed is the result of identify while awaitsWitness. It needs no operator, so it is never published.
var unconfirmed = &state.Condition{}

// awaitsWitness reports whether the start should wait before it follows a record to servers that the file does not list, because the
// file has other servers instead, which do not answer. These may be from another pool than the record.
func (u *startup) awaitsWitness(peeked []*findings, found state.Identity) bool {
	c := u.c
	if c.set.Previous != nil || found.IsPartOf(state.IdentityOf("", c.list())) {
		return false
	}
	silent := false
	for i, g := range peeked {
		s := &c.servers[i]
		silent = silent || g == nil && s.Name != "" && !slices.ContainsFunc(s.Servers(), found.Has)
	}
	if silent && u.witnessUntil.IsZero() {
		u.witnessUntil = c.world.Now().Add(witnessTime)
	}
	return silent && c.world.Now().Before(u.witnessUntil)
}

// findRetired returns an obstacle if the configuration is from before all its servers were retired. The pool would begin empty, while
// its keys are elsewhere.
func (u *startup) findRetired(seen []*findings) *state.Condition {
	c := u.c
	if c.set.Previous != nil || u.operatorDecides || !u.allAnswer(seen) {
		return nil
	}
	var note *state.Marker
	var kept int64
	for _, g := range seen {
		switch {
		case g == nil:
		case g.marked || g.data && !g.hasKeptData():
			return nil
		case g.retired && g.record.Pool == c.set.Pool && (note == nil || g.record.Epoch > note.Epoch):
			note = g.record
		}
		if g != nil {
			kept += g.keys
		}
	}
	if note == nil {
		return nil
	}
	return &state.Condition{Code: state.NodesRetired, Servers: note.Identity().String(), Keys: kept}
}

// setObstacle publishes why the start waits. o is nil if nothing is in its way.
func (u *startup) setObstacle(o *state.Condition) {
	c := u.c
	before := u.obstacle.Swap(o)
	c.agreement.hush(o != nil)
	if o == nil {
		return
	}
	text := advice.PoolWaits(advice.Subject{Pool: c.set.Pool}, *o)
	switch {
	case before != nil && *before == *o:
	case o.IsPassing():
		c.set.Log.Info(text, "pool", c.set.Pool)
	default:
		c.set.Log.Error(text, "pool", c.set.Pool)
	}
	for i := range c.servers {
		if n := c.servers[i].node; o.YieldsToAdoption() && n != nil && c.servers[i].replication == nil {
			continue // each attempt to start would set and log its own condition again
		}
		c.servers[i].condition = *o
	}
}

// Obstacle says why the pool does not start without an operator. Any goroutine may call it.
func (c *Controller) Obstacle() state.Condition {
	if o := c.startup.obstacle.Load(); o != nil {
		return *o
	}
	return state.Condition{}
}

// retire leaves a note on a server that leaves the pool without keys, and reports whether it has done so. A start then knows that
// its file is outdated. In all other respects, the server counts as empty, unless it keeps its data.
func (c *Controller) retire(slot int) bool {
	s := &c.servers[slot]
	if c.set.Moves == nil || s.state != up {
		return false
	}
	g, err := c.examineAgain(func() (*findings, error) { return c.examine(slot) })
	if err != nil || g.data && !s.keepsData || g.runID != s.runID {
		return false
	}
	if g.counting > 0 && c.deleteCounter(slot) != nil {
		return false
	}
	note := c.markersOf(c.epoch)
	note.common.Retired = true
	return c.writeMarkers(note, []int{slot})[0] == nil
}

// clearTraces deletes what other proxies have left on a server that comes into use: a note in another database, and the notice of a
// fleet, whose plan a sole proxy does not keep current.
func (c *Controller) clearTraces(i int, g *findings) error {
	if g.retired && g.recordIn != c.set.Refuge {
		eraser := c.eraser(i, g.recordIn)
		if err := cmp.Or(eraser.Own(state.NoticeKey), eraser.Own(state.RosterKey), eraser.Own(state.MarkerKey)); err != nil {
			return err
		}
	}
	if g.counting > 0 {
		c.servers[i].countedAt = c.world.Now()
	}
	if g.notice && !c.agreement.terms().notices {
		return c.eraser(i, c.set.Refuge).Own(state.NoticeKey)
	}
	return nil
}
