package topology

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ringmain/internal/remote"
	"ringmain/internal/state"
)

// Containers reuse addresses, so the process at a node's address can be a *stranger*: the server of another application, or of a quorum.
// A cache treats its node as down, and leaves the stranger alone.

// examined notes the process that has been examined in a slot. Whatever was found or decided about another one is void.
func (s *server) examined(runID string) {
	if s.judged != "" && s.judged != runID {
		s.adopted, s.stranger = notAdopted, false
	}
	s.judged = runID
}

// processHash returns the name of a process in Annex.Processes.
func processHash(runID string) string { return state.ShortHash(runID)[:12] }

// learnProcesses collects the processes that the markers or the previous Controller name.
func (u *startup) learnProcesses(seen []*findings) {
	c := u.c
	u.processes = map[string]bool{}
	for i, g := range seen {
		if g != nil && c.isOwnRecord(g.record, c.servers[i].Address) {
			for _, hash := range g.record.Processes {
				u.processes[hash] = true
			}
		}
	}
	if previous := c.set.Previous; previous != nil {
		for _, runID := range slices.AppendSeq(slices.Clone(previous.reached), maps.Values(previous.runIDs)) {
			u.processes[processHash(runID)] = true
		}
	}
}

// isStranger reports whether a server of a cache has keys, although nothing shows that it is the pool's, or although most belong elsewhere.
// A stranger stays one while its process runs, even without keys: its application would lose those that it stores next.
func (c *Controller) isStranger(i int, g *findings) bool {
	s := &c.servers[i]
	switch {
	case g.foreign:
		return false
	case s.stranger, g.misplaced:
		return true
	case !g.data || g.runID == s.runID || c.startup.processes[processHash(g.runID)]:
		return false
	}
	return !c.isOwnRecord(g.record, s.Address)
}

// minMisplaced keeps a few keys from scripts or direct clients from making a stranger.
const minMisplaced = 10

// findMisplacedKeys sets g.misplaced if most keys in a sample belong to other nodes, and no move explains that. A stranger that was empty
// has been used, so it has the pool's marker, and only its keys give it away.
func (c *Controller) findMisplacedKeys(i int, g *findings) error {
	s, m := &c.servers[i], &g.marker
	hasMoved := g.marked && (m.Placement != c.placement() || m.Leftovers || m.Phase != state.Settled)
	if g.keys < minMisplaced || g.foreign || g.quorum || hasMoved || s.leftovers || !s.hasKeys() {
		return nil
	}
	byOwner, total, err := c.sampleOwners(i)
	if remote.IsRefusal(err) {
		return nil
	}
	// The cache's own servers can swap addresses in a restart.
	isOtherNodes := len(byOwner) == 1 && g.marked && m.RunID != s.runID
	misplaced := total - byOwner[i]
	g.misplaced = misplaced >= minMisplaced && 2*misplaced > total && !isOtherNodes
	return err
}

// sampleOwners counts the keys in one page of each database of a server, by the slots to which they belong.
func (c *Controller) sampleOwners(i int) (byOwner map[int]int, total int, err error) {
	owner, err := c.owners.of(c.layout())
	if err != nil {
		return nil, 0, err
	}
	databases, err := c.databases(i)
	if err != nil {
		return nil, 0, err
	}
	byOwner = map[int]int{}
	for _, database := range databases {
		keys, _, err := c.scan(i, database, "0", scanCount)
		if err != nil {
			return nil, 0, err
		}
		for _, key := range keys {
			byOwner[owner([]byte(key))]++
		}
		total += len(keys)
	}
	return byOwner, total, nil
}

// isOwnRecord reports whether a marker, which may be nil, is this pool's. It may have come to the address with a dump. Other pools can
// have the same name, and even the same host names.
func (c *Controller) isOwnRecord(m *state.Marker, address string) bool {
	switch {
	case m == nil || m.Pool != c.set.Pool:
		return false
	case m.ID != "" && c.id != "":
		return m.ID == c.id
	}
	return !m.Identity().Differs(c.identity(), false, address)
}

// disown voids a marker with another id and other servers than the cache has. That pool has merely got one of its addresses, so the
// marker must not lead a start to its view or its layout.
func (c *Controller) disown(g *findings) {
	if c.isDurable() || !g.marked {
		return
	}
	own, other := c.identity(), g.marker.Identity()
	if own.ID != "" && other.ID != "" && own.ID != other.ID && !slices.Equal(own.Addresses, other.Addresses) {
		g.marked, g.marker = false, state.Marker{}
	}
}

// compareClaims orders the ids in the markers of two servers of a cache by how likely they are its own: first by the number of their
// servers, and then by whether the marker lists exactly those in the file. Epochs say nothing across pools.
func (c *Controller) compareClaims(seen []*findings, a, b int) int {
	claim := func(i int) (weight int) {
		m := &seen[i].marker
		for _, g := range seen {
			if g != nil && g.marked && g.marker.ID == m.ID {
				weight += 2
			}
		}
		if slices.Equal(m.Identity().Addresses, state.IdentityOf("", c.list()).Addresses) {
			weight++
		}
		return weight
	}
	if one, other := seen[a].marker.ID, seen[b].marker.ID; c.isDurable() || one == other || one == "" || other == "" {
		return 0
	}
	return cmp.Compare(claim(a), claim(b))
}

// hasAnyKey reports whether a server has one of some strings in database 0. Those that the account may not read count as missing.
func (c *Controller) hasAnyKey(server int, keys ...string) (bool, error) {
	calls := make([]remote.Call, len(keys))
	for n, key := range keys {
		calls[n] = remote.Call{Server: server, Database: homeDatabase, Args: []string{"GET", key}}
	}
	c.callAll(calls)
	for _, k := range calls {
		if value, err := k.Text(); value != "" || err != nil && !remote.IsRefusal(err) {
			return value != "", err
		}
	}
	return false, nil
}

// inspectOwner takes a server of a cache out if a quorum has begun to use it, which can happen while its database 0 is empty. It
// reports whether the server is still in use.
func (c *Controller) inspectOwner(i int) bool {
	taken, _ := c.hasAnyKey(i, state.QuorumIdentityKey) // the next inspection asks again
	if taken {
		c.takeOut(i, state.Condition{Code: state.QuorumServer})
	}
	return !taken
}

// watchStranger lets a node return once the stranger has left its address, or its quorum. Until then, it deletes the notices and the
// marker that the stranger got before it was recognised. After a move, that marker would explain its keys.
func (c *Controller) watchStranger(i int) {
	s := &c.servers[i]
	why := c.latest[i].down
	if why.IsZero() {
		g, err := c.examine(i)
		if err != nil {
			return
		}
		if g.runID == s.judged && g.quorum == (s.condition.Code == state.QuorumServer) {
			if g.notice {
				c.withdrawNotice(i)
			}
			if g.marked && s.condition.Cause == state.KeysOfOtherNode {
				_ = c.eraser(i, c.set.Refuge).Own(state.MarkerKey) // the next inspection tries again
			}
			c.recountStranger(i, g.keys)
			return
		}
		why = state.Condition{Code: state.AnswersAgain}
	}
	s.unknownData, s.adopted, s.retry = false, notAdopted, c.world.Now()
	c.explainAbsence(i, why)
}

// recountPause limits how often a busy stranger costs a new plan.
const recountPause = 10 * time.Second

// recountStranger updates the number of keys that an adoption would delete.
func (c *Controller) recountStranger(i int, keys int64) {
	s, now := &c.servers[i], c.world.Now()
	if why := s.condition; why.Code != state.QuorumServer && why.Keys != keys && !now.Before(s.recount) {
		why.Keys, s.recount = keys, now.Add(recountPause)
		c.explainAbsence(i, why)
	}
}

// withdrawNotice deletes the notice on a stranger if it is from this fleet, and the roster. The next inspection repeats it after a failure.
func (c *Controller) withdrawNotice(i int) {
	notice, _ := c.callString(i, c.set.Refuge, "GET", state.NoticeKey)
	if head, ok := state.HeadOf(notice); ok && c.agreement.isOwnNotice(head) {
		_ = c.eraser(i, c.set.Refuge).Own(state.NoticeKey, state.RosterKey)
	}
}

// refuseAdoption returns the Refusal for ringmain adopt if no server waits for it.
func (c *Controller) refuseAdoption() error {
	if i := slices.IndexFunc(c.servers, func(s server) bool { return s.condition.Code == state.QuorumServer }); i >= 0 {
		return state.Refused("there is nothing to adopt: node " + c.servers[i].Name + " " + c.clause(i))
	}
	return state.Refused("no server holds data that is not known to be this pool's, so there is nothing to adopt")
}
