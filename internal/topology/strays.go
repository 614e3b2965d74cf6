package topology

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

func (s *server) holdings() state.Holdings {
	return state.Holdings{
		Strays: s.strays, Unsearched: s.unsearched, EmptiedAt: s.emptiedAt, RestartedAt: s.restartedAt, Foreign: s.foreign || s.stranger,
		KeepsData: s.keepsData,
	}
}

func (s *server) mayHaveStrays() bool { return s.holdings().MayHaveStrays() }

// origin is the record that a server has come with. Of two strays with one name, that of the higher epoch is newer, see passes.
type origin struct {
	// written is the epoch of the record, and so of the keys that it placed on the server. epoch is that of the other keys.
	written, epoch uint64
	// layout is nil unless some keys were misplaced by that record already. self is the index of the server in it.
	layout *state.Layout
	self   int
	// leftovers is set if these keys may be leftovers.
	leftovers bool
	// proof is the zero dumpProof unless the record has a layout that was in force.
	proof dumpProof
}

// dumpProof is what the record in a dump says about the latest move before it.
type dumpProof struct {
	// after names the pool, the move and the placement. address is where the server was.
	after, address string
	// whole and leftovers are as in standing.
	whole, leftovers bool
}

// originOf returns the origin of the keys on a server that has just been examined.
func originOf(g *findings) origin {
	m := g.record
	if m == nil {
		return origin{}
	}
	o := origin{written: m.Epoch, epoch: m.Epoch, leftovers: m.Leftovers}
	if m.Strays { // the marker is newer than the strays
		o.epoch = m.Origin
	}
	if m.Strays || m.Leftovers {
		o.layout = m.Layout
		o.self = m.Self
	}
	if m.Layout != nil && m.Phase == state.Settled {
		o.proof = dumpProof{
			after: m.ID + " " + m.Moves.Latest() + " " + m.Placement, address: m.Node().Address,
			whole: !m.Lacks, leftovers: m.Leftovers && !m.Strays,
		}
	}
	return o
}

// recountAfter is the time after which strays are counted again, because they expire.
const recountAfter = 5 * time.Minute

// noteStrays takes the result of a server's sweep.
func (c *Controller) noteStrays(i int, found *cleaning) {
	s := &c.servers[i]
	if found.strays > s.strays {
		c.log(i).Warn("server has strays: keys that belong to other servers, and may be the only copies. They are kept and hidden. "+
			c.strayAdvice(), "keys", found.strays)
	}
	s.strays = found.strays
	s.strayHomes = found.strayHomes
	s.searched = c.world.Now()
}

// strayAdvice says what operators can do about strays.
func (c *Controller) strayAdvice() string {
	return fmt.Sprintf("Bring them to their servers with ringmain rehome %s, or delete them with ringmain clean %[1]s --leftovers", c.set.Pool)
}

// recountStrays makes the sweep count the strays of a server again if that is due.
func (c *Controller) recountStrays(i int) {
	s := &c.servers[i]
	if s.strays > 0 && !s.unsearched && c.move == nil && c.world.Now().Sub(s.searched) > recountAfter {
		s.unsearched = true
	}
}

// releaseStrays notes that an operator wants strays to go to those of the homes that are out. They may then become visible in the change
// that gives such a server up.
func (c *Controller) releaseStrays(homes []move.StrayHome) {
	for _, home := range homes {
		if home.Out {
			c.servers[state.Find(c.list(), home.Node)].released = true
		}
	}
}

// awaited returns the nodes for which isAwaited holds, as results of nameHash.
func (c *Controller) awaited() (hashes []string) {
	for i := range c.servers {
		if s := &c.servers[i]; s.hasKeys() && c.isAwaited(i) {
			hashes = append(hashes, c.nameHash(i))
		}
	}
	return hashes
}

// learnAwaited takes from the newest marker whose strays an earlier process or coordinator has released, and which are pending.
func (c *Controller) learnAwaited(seen []*findings) {
	m := c.newestMarker(seen)
	if m == nil || !c.isDurable() {
		return
	}
	c.learnPending(seen, m)
	for i := range c.servers {
		if s := &c.servers[i]; s.hasKeys() && slices.Contains(m.Awaited, c.nameHash(i)) {
			s.released = true
		}
	}
}

// isAwaited reports whether a server is out, and its strays have been released.
func (c *Controller) isAwaited(home int) bool {
	return c.servers[home].state != up && c.servers[home].released
}

// checkStrays returns a Refusal if the change to a layout would show strays to clients, or mix them with its leftovers.
func (c *Controller) checkStrays(next state.Layout) error {
	for _, i := range c.inUse() {
		s := &c.servers[i]
		if !s.hasKeys() && !next.HasKeys(i) {
			continue
		}
		homes := slices.Sorted(maps.Keys(s.strayHomes))
		homes = slices.DeleteFunc(homes, c.isAwaited)
		if len(homes) == 0 {
			continue
		}
		text := fmt.Sprintf("no key moves while node %q has %s, which clients could then see with old values. %s",
			s.Name, advice.Counted(s.strays, "stray"), c.strayAdvice())
		if home := &c.servers[homes[0]]; home.state != up {
			text = fmt.Sprintf("no key moves while node %q has %s, among them what remains of the keys of node %q. Their values may be old. "+
				"To serve them all the same, run ringmain rehome %s --yes, and then repeat %s",
				s.Name, advice.Counted(s.strays, "stray"), home.Name, c.set.Pool, c.agreement.abandonCommand(home.Name, next))
		}
		return state.Refused(text)
	}
	return nil
}

// ErrStrays is in the error of Freeze if the pool has strays.
var ErrStrays = errors.New("strays")

// checkNoStrays returns an error if the pool must stay durable, because any other kind would show or delete its strays.
func (c *Controller) checkNoStrays() error {
	for _, i := range c.inUse() {
		switch s := &c.servers[i]; {
		case s.strays > 0:
			return fmt.Errorf("node %q has %w (%d). %s", s.Name, ErrStrays, s.strays, c.strayAdvice())
		case s.unsearched || s.leftovers && c.isDurable():
			return fmt.Errorf("node %q is being searched for %w: try again later", s.Name, ErrStrays)
		}
	}
	return nil
}

// noteLoss warns if a server of a durable pool comes back without the keys that it had.
func (c *Controller) noteLoss(i int, g *findings) {
	s := &c.servers[i]
	hadKeys := s.hasKeys() && s.runID != g.runID && (s.runID != "" || c.known[c.member(i)])
	switch {
	case g.data && g.runID != s.runID:
		s.emptiedAt = 0
	case hadKeys && !g.data && !g.marked && s.adopted == notAdopted && c.set.Moves != nil:
		s.emptiedAt = c.set.Moves.Now().Unix()
		c.log(i).Warn("server has come back empty, so its keys are lost: see whether ringmain rehome finds copies, or restore a backup. " +
			"Let it save its data (appendonly yes)")
	}
}

// noteRestart notes when a node of a durable pool goes on with saved data, which may lack acknowledged writes, unless an operator
// has chosen that data.
func (c *Controller) noteRestart(i int, g *findings) {
	s := &c.servers[i]
	fromDisk := g.marked && !g.hasValidMarker() && g.marker.Node().Has(s.Address)
	inherited := s.replication != nil && s.replication.Former != ""
	chosen := s.adopted != notAdopted || s.node != nil && s.node.machine.IsForced()
	if s.hasKeys() && fromDisk && !inherited && !chosen && c.set.Moves != nil {
		s.restartedAt = c.set.Moves.Now().Unix()
	}
}

// examineAt examines a server that is not in the list. It changes nothing there. If f is not nil, it is then called with the slot through
// which calls reach this server.
func (c *Controller) examineAt(s state.Listed, f func(slot int, g *findings) error) (*findings, error) {
	slot := state.FreeSlot(c.list(), c.set.Slots)
	if slot < 0 {
		return nil, state.Refused("the list has no room for another server")
	}
	c.world.Connect(slot, s)
	defer c.world.Connect(slot, state.Listed{})
	g, err := c.examine(slot)
	if err == nil && f != nil {
		err = f(slot, g)
	}
	return g, err
}
