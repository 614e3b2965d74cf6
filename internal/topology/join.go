package topology

import (
	"cmp"
	"fmt"
	"slices"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// Joiner is a server that is about to join a pool. A reload, a start and a move all judge it with Admission. The Controller
// also sets what only it knows, which lets more data count as disposable.
type Joiner struct {
	IsRingmain bool // it is a proxy, not a server
	IsMember   bool // it is a server of the pool at another address
	IsReplica  bool
	HasData    bool
	ForDurable bool // the pool is durable
	// ReplicaOf is the name of the node with replicas whose marker it has, or "". It is only for advice.
	ReplicaOf string

	hasLeft      bool // see Marker.HasLeftWithData
	marked       bool // it has a marker of the pool
	onlyCopies   bool // see marker.hasOnlyCopies
	missedSwitch bool // its marker is from a switch that the pool has revoked or left behind
	wasMember    bool // it was in use in a pool whose markers have no layout
	replaces     bool // it takes the name of a server
}

// WithMarker returns the candidate for a server with this value of MarkerKey.
func (s Joiner) WithMarker(text, pool string) Joiner {
	m, ok := state.ReadMarker(text, pool)
	s.marked = ok && !m.Retired
	s.hasLeft = m.HasLeftWithData()
	s.onlyCopies = s.marked && m.HasOnlyCopies()
	s.missedSwitch = s.marked && s.ForDurable && m.Phase == state.Switching
	if s.marked && m.Replication != nil {
		s.ReplicaOf = m.Node().Name
	}
	return s
}

// Admission says whether a Candidate may join, or why not.
type Admission uint8

const (
	// Admitted: the server is empty, may be emptied, or is examined further as the heir of the one that it replaces.
	Admitted Admission = iota
	RefusedAsRingmain
	RefusedAsMember
	RefusedAsReplica
	// RefusedWithOwnData: the data is from the pool, but may be the only copy, or old.
	RefusedWithOwnData
	RefusedWithOtherData
	// RefusedWithKeptData: it has left with its data, which is outdated, and must not be deleted.
	RefusedWithKeptData
)

// Admission is the rule for joining.
func (s Joiner) Admission() Admission {
	switch {
	case s.IsRingmain:
		return RefusedAsRingmain
	case s.IsMember:
		return RefusedAsMember
	case s.IsReplica:
		return RefusedAsReplica
	case s.HasData && s.hasLeft:
		return RefusedWithKeptData
	case !s.HasData, s.isDisposable(), s.marked && s.replaces:
		return Admitted
	case s.marked:
		return RefusedWithOwnData
	}
	return RefusedWithOtherData
}

// isDisposable reports whether the data may be deleted. A durable pool still needs a proof, and otherwise keeps it as strays.
func (s Joiner) isDisposable() bool { return s.onlyCopies || s.missedSwitch || s.wasMember }

// candidate returns what the findings alone say about a joining server.
func (g *findings) candidate() Joiner {
	return Joiner{HasData: g.data, marked: g.marked, hasLeft: g.hasKeptData(), onlyCopies: g.marker.HasOnlyCopies()}
}

// candidate adds what the list says.
func (a *attempt) candidate(g *findings, new state.Listed) Joiner {
	c := a.c
	s := g.candidate()
	s.replaces = a.replaced >= 0
	if !c.records() {
		s.onlyCopies = false // a layout in the marker is not this fleet's
		s.wasMember = g.wasAt(new.Address)
		return s
	}
	// Another node's data must not take the place of a server that has the right keys.
	if s.replaces && g.marker.Layout != nil && g.marker.Node().Name != new.Name && c.servers[a.replaced].state == up {
		s.replaces = false
	}
	// The marker of a switch that names a server of this pool is out of date, because its own server is not in the list.
	isMember := func(other state.Listed) bool {
		return other.Address != new.Address && state.HasAddress(c.list(), other.Address)
	}
	s.missedSwitch = g.marker.Phase == state.Switching && (c.isDurable() || slices.ContainsFunc(g.marker.Layout.Servers, isMember))
	return s
}

// mayJoin returns a Refusal if a new server, which no proxy knows yet, cannot join.
func (a *attempt) mayJoin(g *findings, new state.Listed) error {
	c := a.c
	refuse := func(format string, args ...any) error {
		return state.Refused("the server at " + new.Address + " " + fmt.Sprintf(format, args...))
	}
	twin := slices.IndexFunc(c.servers, func(s server) bool { return s.Name != "" && s.runID == g.runID })
	if twin >= 0 && twin == a.replaced { // it only gets another address
		return nil
	}
	if twin < 0 && c.isForeign(new.Address, g) {
		return refuse("%s: correct the address", advice.Clause(advice.Subject{}, foreignCondition(g.record)))
	}
	s := a.candidate(g, new)
	s.IsMember = twin >= 0
	s.IsReplica = !s.IsMember && c.set.Ask != nil && c.askProcess(new.Address).Replica
	s.wasMember = s.wasMember || !c.records() && c.known[memberOf(new)]
	switch s.Admission() {
	case Admitted:
		return nil
	case RefusedAsMember:
		return refuse("is the server of node %q: correct the address", c.servers[twin].Name)
	case RefusedWithKeptData:
		return refuse("%s", advice.KeptData)
	case RefusedAsReplica:
		return refuse("is a replica: promote it first, with FAILOVER on its primary")
	}
	return c.refuseData(g, new.Address)
}

// refuseData returns the Refusal for a new server whose data is in the way.
func (c *Controller) refuseData(g *findings, address string) error {
	remedy := "Use an empty server"
	if c.isDurable() {
		remedy += ". To keep these keys, first copy them into the pool with ringmain rehome " + c.set.Pool + " --from " + address
	}
	return state.Refused(fmt.Sprintf("the server at %s holds data that is not known to be this pool's. %s. FLUSHALL there deletes %s",
		address, remedy, advice.Counted(g.keys, "key")))
}

// join puts a new server into slot i, without keys. It is emptied, unless it replaces a server and has a copy of the pool's
// data: see joinWithData.
func (a *attempt) join(i int) error {
	c := a.c
	new := a.next.Servers[i]
	if kept := slices.IndexFunc(c.list(), func(s state.Listed) bool { return s.Address == new.Address }); kept >= 0 && c.servers[kept].strays > 0 {
		if !c.removeServer(kept) { // it has only stayed for its strays
			return fmt.Errorf("the former server at %s has not left the list yet", new.Address)
		}
	}
	c.makeSlot(i)
	new.Weight = 0
	c.latest[i] = report{}
	located, err := c.locateNew(i, new)
	if err != nil {
		return err
	}
	new = located.Listed
	c.world.Connect(i, new)
	mayBeOut := a.move.insists && !a.move.keeps
	var g *findings
	if mayBeOut {
		g, err = c.examine(i)
	} else { // a broken connection must not refuse the change
		g, err = c.examineAgain(func() (*findings, error) { return c.examine(i) })
	}
	switch {
	case err == nil:
		err = a.mayJoin(g, new)
	case mayBeOut: // it is judged when it has a weight, like a server that was down at the start
		err = nil
	default:
		reason := fmt.Sprintf("the server at %s cannot be used: %v. Check that it runs and accepts Ringmain's login", new.Address, err)
		err = state.Refusal{Reason: reason, Unanswered: err}
	}
	if err != nil {
		c.world.Connect(i, state.Listed{})
		return err
	}
	located.condition, located.since = state.Condition{Code: state.NotInUseYet}, c.world.Now()
	c.servers[i] = located
	if err := c.announce(); err != nil {
		c.servers[i] = server{state: unserved}
		c.serve()
		c.world.Connect(i, state.Listed{})
		return err
	}
	if g != nil && a.replaced >= 0 && a.joinWithData(i, g) {
		c.serve()
		return nil
	}
	c.serve()
	if g == nil {
		return nil
	}
	inUse := c.bringBack(i)
	if inUse || mayBeOut {
		return nil
	}
	reason := cmp.Or(c.servers[i].trouble, "it does not answer")
	hasData := c.servers[i].unknownData
	c.removeServer(i)
	if hasData {
		return c.refuseData(g, new.Address)
	}
	return fmt.Errorf("the server at %s cannot be used: %s. Check it with ringmain check --servers", new.Address, reason)
}

// joinWithData prepares a server that has the data of the one that it replaces. If it has every write, it is in use from
// now on. Otherwise, it waits for an operator. The result is false if the server is empty, or has data from an earlier time in the pool.
func (a *attempt) joinWithData(i int, g *findings) bool {
	c := a.c
	s, old := &c.servers[i], &c.servers[a.replaced]
	switch {
	case old.state == up && c.continues(s.Address, g.runID, old.Address, old.runID):
		s.state, s.condition, s.runID, s.marker = up, state.Condition{Code: state.InUse}, g.runID, unknownMarker
		s.dirty = !c.isDurable() // it has the refuge of the replaced server
		s.lacks = old.lacks
		s.unsearched = old.mayHaveStrays()
		s.origin = old.origin
	case c.turns.isInterrupted(), g.runID != old.runID && (!g.data || !g.marked || a.candidate(g, s.Listed).isDisposable()):
		return false
	case old.state == up:
		_ = c.doubtValues(i, state.UnprovenCopy) // changeList reports it
	default:
		_ = c.doubtValues(i, state.ReplacesOutServer)
	}
	delete(c.known, c.member(i))
	return true
}
