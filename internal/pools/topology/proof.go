package topology

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
)

// A durable pool deletes a misplaced key only with a proof that it is a leftover. Each attempt to move gets a name, which all markers have
// before the first key is copied, when no party has strays. A marker is saved with the data. So the marker that a server comes back with
// tells whether its misplaced keys are from this move (server.leftovers), and whether it has all that this move left there (server.lacks).

// moveNames has the name of the latest move, followed by those of earlier ones since which no server has lost keys. It is empty until
// this release has moved keys. Its elements must not be changed.
type moveNames []string

const (
	// unnamedMove stands for the latest move of 0.3.0.
	unnamedMove = "0"
	// maxMoveNames limits how many moves a retired server can miss with its leftovers still proven.
	maxMoveNames = 16
)

func (n moveNames) latest() string {
	if len(n) == 0 {
		return unnamedMove
	}
	return n[0]
}

// all returns the names, with unnamedMove in place of none.
func (n moveNames) all() []string {
	if len(n) == 0 {
		return []string{unnamedMove}
	}
	return n
}

// nameMove begins the proof of an attempt. The caller must write the markers next.
func (c *Controller) nameMove() {
	if !c.isDurable() {
		return
	}
	names := moveNames{c.newName()}
	if !c.anyLacks() {
		earlier := c.moves.all()
		names = append(names, earlier[:min(len(earlier), maxMoveNames-1)]...)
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
		c.moves = m.moves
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
	sameShare := m.Placement == c.placement() && m.Layout.hasKeys(m.Self) == s.hasKeys() && (m.self().Name == s.Name || !s.hasKeys())
	ownData := m.self().Has(s.Address) || g.hasValidMarker()
	if s.adopted != notAdopted {
		ownData = s.adopted == adoptData && m.self().Name == s.Name && sameShare && m.Phase == settled
	}
	latest := m.moves.latest() == c.moves.latest()
	earlier := slices.Contains(c.moves.all(), m.moves.latest())
	// The switch of such a marker was revoked. Without a name, only the same process shows that it was the latest one.
	revoked := latest && m.Phase == switching && (m.moves.latest() != unnamedMove || g.hasValidMarker())
	current := latest && sameShare || revoked

	var found standing
	found.whole = ownData && !m.lacks && (current || earlier && sameShare && g.hasValidMarker())
	// A server without keys can be out while others move.
	stillRetired := earlier && !s.hasKeys() && (m.hasOnlyCopies() || m.Phase == switching) && !c.anyLacks()
	found.leftovers = ownData && m.Leftovers && !m.strays && (current || stillRetired)
	found.exposes = s.hasKeys() && (m.Leftovers || m.strays) && !sameShare && !revoked
	return found
}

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
	s.unsearched = g.data && !s.leftovers && (searches || g.marker.strays || g.marker.Leftovers)
	s.origin = originOf(g)
	if g.hasValidMarker() {
		s.emptiedAt = g.marker.emptiedAt
		s.restartedAt = g.marker.restartedAt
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
	calls := make([]Call, len(slots))
	for n, i := range slots {
		calls[n] = Call{Server: i, Database: c.set.Refuge, Args: []string{"GET", MarkerKey}}
	}
	c.callAll(calls)
	for _, k := range calls {
		s := &c.servers[k.Server]
		text, err := k.text()
		if err != nil {
			return fmt.Errorf("node %q: %w", s.Name, err)
		}
		if s.state != up || text != s.marker {
			return fmt.Errorf("node %q does not have its marker", s.Name)
		}
	}
	return nil
}

// pin makes the calls to servers of a durable pool fail unless they reach the processes that the Controller has examined, until unpin
// is called. A server that has just loaded a backup must get neither a deletion, nor a marker that hides the age of its data. Calls of pin
// do not nest.
func (c *Controller) pin(slots ...int) (unpin func()) {
	if !c.isDurable() || c.set.Pin == nil {
		return func() {}
	}
	for _, i := range slots {
		c.set.Pin(i, c.servers[i].runID)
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
	return shortHash(c.set.Seed + " " + c.set.Incarnation + " " + c.set.Pool + " " + strconv.Itoa(c.named))
}

func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}
