package topology

import (
	"slices"
	"strings"

	"ringmain/internal/move"
	"ringmain/internal/remote"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

// findings are the results of examining a server, see Controller.examine.
type findings struct {
	runID string
	// origin is the run id of the process whose writes the server has: its own, or that of the primary that it has replaced.
	origin string
	marker state.Marker
	marked bool  // the server has a marker of this pool
	data   bool  // the server has keys other than Ringmain's own
	refuge bool  // some of these keys are in a refuge
	keys   int64 // their number
	notice bool  // it has a notice in the refuge
	quorum bool  // it has one of state.QuorumKeys
	// unclaimed is a further refuge that has keys although the marker does not claim it, or 0.
	unclaimed int
	// unlisted is a database with keys that a cache does not cover, or 0.
	unlisted int
	// misplaced is only set by findMisplacedKeys.
	misplaced bool
	// counting is how many of state.CountingKeys it has.
	counting int64
	// fate is only set by examineMember.
	fate markerFate

	// record is the marker or note of any pool, or nil. It is in the database recordIn.
	record   *state.Marker
	recordIn int
	retired  bool // it is a note
	foreign  bool // see Controller.isForeign
}

// hasValidMarker reports whether the marker was written to the process whose writes the server has.
func (g *findings) hasValidMarker() bool { return g.marked && g.marker.RunID == g.origin }

// wasAt reports whether the server's marker lists a server of the pool at this address.
func (g *findings) wasAt(address string) bool {
	return slices.ContainsFunc(g.marker.Servers, func(member string) bool { return strings.HasSuffix(member, " "+address) })
}

// isFrom reports whether the server has a valid marker of the same view as m.
func (g *findings) isFrom(m *state.Marker) bool {
	return g.hasValidMarker() && g.marker.Epoch == m.Epoch && g.marker.Incarnation == m.Incarnation
}

// setRecord takes the value of MarkerKey in a database of the server.
func (c *Controller) setRecord(g *findings, database int, text string) {
	m, ok := state.ParseMarker(text)
	if !ok {
		return
	}
	g.record = &m
	g.recordIn = database
	g.retired = m.Retired
	if m.Pool == c.set.Pool && database == c.set.Refuge && !m.Retired {
		g.marker = m
		g.marked = true
	}
}

// peek reads only the run ids and the markers of all servers, at the same time. The findings are nil for servers
// that it could not reach.
func (u *startup) peek() []*findings {
	seen := make([]*findings, len(u.c.servers))
	u.peekAt(u.locatedSlots(), seen)
	return seen
}

// locatedSlots returns the slots that have a server, except for nodes whose primary is not known.
func (u *startup) locatedSlots() (slots []int) {
	for i := range u.c.servers {
		if s := &u.c.servers[i]; s.Name != "" && (s.node == nil || s.replication != nil) {
			slots = append(slots, i)
		}
	}
	return slots
}

// peekAt is peek for some slots, whose elements of seen must be nil.
func (u *startup) peekAt(slots []int, seen []*findings) {
	c := u.c
	var infos, markers []remote.Call
	for _, i := range slots {
		if c.set.Seed == "" {
			seen[i] = &findings{}
		} else {
			infos = append(infos, remote.Call{Server: i, Database: homeDatabase, Args: []string{"INFO", "server"}})
		}
	}
	c.callAll(infos)
	for _, k := range infos {
		runID, err := runIDIn(k.Text())
		if err != nil {
			u.notReached(k.Server, err)
			continue
		}
		seen[k.Server] = &findings{runID: runID, origin: runID}
		markers = append(markers, remote.Call{Server: k.Server, Database: c.set.Refuge, Args: []string{"GET", state.MarkerKey}})
	}
	c.callAll(markers)
	for _, k := range markers {
		text, err := k.Text()
		if err != nil {
			u.notReached(k.Server, err)
			seen[k.Server] = nil
			continue
		}
		c.setRecord(seen[k.Server], c.set.Refuge, text)
		c.traceOrigin(k.Server, seen[k.Server])
	}
}

// examine collects what a starting process must know about a server.
func (c *Controller) examine(server int) (*findings, error) {
	runID, err := c.runID(server)
	if err != nil {
		return nil, err
	}
	g := &findings{runID: runID, origin: runID}
	text, err := c.markerText(server)
	if err != nil {
		return nil, err
	}
	c.setRecord(g, c.set.Refuge, text)
	if !c.agreement.terms().notices && !c.isDurable() && !g.retired {
		err = c.findKeys(server, g)
	} else {
		uncounted := *g
		readNotice := func() (string, error) { return c.callString(server, c.set.Refuge, "GET", state.NoticeKey) }
		_, err = remote.AroundNotice(readNotice, func(hasNotice bool) error {
			*g = uncounted
			g.notice = hasNotice
			return c.findKeys(server, g)
		})
	}
	if err != nil {
		return nil, err
	}
	return g, nil
}

// examineMember is examine for a server in the list.
func (c *Controller) examineMember(i int) (*findings, error) {
	g, err := c.examine(i)
	if err == nil {
		err = c.findFate(i, g)
	}
	if err != nil {
		return nil, err
	}
	if c.traceOrigin(i, g); c.turns.isInterrupted() {
		return nil, errInterrupted
	}
	c.setForeign(c.servers[i].Address, g)
	return g, nil
}

// findKeys sets the fields data, refuge and quorum, and looks for a record in the other databases if the refuge has none.
func (c *Controller) findKeys(server int, g *findings) error {
	var err error
	if c.isDurable() { // first, so that no client's key counts as one
		for _, key := range state.CountingKeys { // one by one, because a node of a cluster refuses them together
			n, err := c.callInteger(server, homeDatabase, "EXISTS", key)
			if err != nil {
				return err
			}
			g.counting += n
		}
	}
	info, err := c.callString(server, homeDatabase, "INFO", "keyspace")
	if err != nil {
		return err
	}
	for database := range serverinfo.Info(info).Databases() {
		own, err := c.countOwnKeys(server, database.Number, g)
		if err != nil {
			return err
		}
		if database.Keys > own && database.Number == c.set.Refuge && c.hasRosters() {
			if database.Keys, err = c.keysBesideRoster(server); err != nil {
				return err
			}
		}
		if database.Keys > own {
			if database.Number == homeDatabase && !(c.isDurable() && g.marked) {
				if g.quorum, err = c.hasAnyKey(server, state.QuorumKeys...); err != nil {
					return err
				}
			}
			g.data = true
			g.keys += database.Keys - own
			g.refuge = g.refuge || c.refuges().Has(database.Number)
			if c.refuges().Has(database.Number) && !c.claimedOn(g).Has(database.Number) {
				g.unclaimed = database.Number
			}
			if !c.isDurable() && !c.refuges().Covers(database.Number) && database.Number != g.recordIn { // that is a former refuge
				g.unlisted = database.Number
			}
		}
	}
	return nil
}

// countOwnKeys returns how many keys in a database do not count as data.
func (c *Controller) countOwnKeys(server, database int, g *findings) (own int64, err error) {
	if database == c.set.Refuge {
		if g.marked || g.retired && g.recordIn == database {
			own++
		}
		if g.notice {
			own++
		}
		return own + g.counting, nil
	}
	if g.record != nil || c.set.Seed == "" {
		return 0, nil
	}
	text, err := c.callString(server, database, "GET", state.MarkerKey)
	c.setRecord(g, database, text)
	if err != nil || !g.retired {
		return 0, err
	}
	return c.callInteger(server, database, "EXISTS", state.MarkerKey, state.NoticeKey, state.RosterKey)
}

// databases returns the databases of a server that have keys, except for the refuges.
func (c *Controller) databases(i int) ([]int, error) {
	info, err := c.callString(i, homeDatabase, "INFO", "keyspace")
	numbers, _ := move.Databases(serverinfo.Info(info), c.refuges().List()...)
	return numbers, err
}
