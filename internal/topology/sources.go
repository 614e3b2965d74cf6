package topology

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"

	"ringmain/internal/move"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/router"
)

// source is a server whose strays go home.
type source struct {
	move.Source
	origin origin
	// outside is the entry of a job for a server outside of the pool. marked is the run id in its record, or "".
	outside move.Server
	marked  string
	// missedSweep is set if it has left this pool, and its misplaced keys are proven leftovers.
	missedSweep bool
	// pool is the ID in its record, or "". age is 0 except for files, which come newest first: it is the index of the first file from the
	// same pool. It counts before the epochs, because those of different pools cannot be compared.
	pool string
	age  int
}

// passes sorts sources by their records, the newest first, and returns the order in which their strays go home. Keys that were
// misplaced even by the record follow all others of their epoch. If they may be leftovers, they come last: the server where they
// belonged has a later value, whatever its record says.
func (c *Controller) passes(sources []source) (passes []move.Pass) {
	type dated struct {
		move.Pass
		epoch uint64
	}
	slices.SortStableFunc(sources, func(a, b source) int {
		return cmp.Or(cmp.Compare(a.age, b.age), cmp.Compare(b.origin.written, a.origin.written))
	})
	var placed, strays, leftovers []dated
	for k, s := range sources {
		o := s.origin
		if o.layout == nil {
			placed = append(placed, dated{move.Pass{Source: k}, o.written})
			continue
		}
		owner, err := c.owners.of(*o.layout)
		if err != nil { // no key is known to have been in its place
			owner = func([]byte) int { return -1 }
		}
		placed = append(placed, dated{move.Pass{Source: k, Has: func(key []byte) bool { return owner(key) == o.self }}, o.written})
		if s.missedSweep {
			continue
		}
		superseded := c.supersededOn(s, sources)
		goesHome := func(key []byte) bool {
			home := owner(key)
			return home != o.self && !superseded[home]
		}
		misplaced := dated{move.Pass{Source: k, Has: goesHome}, o.epoch}
		if o.leftovers {
			leftovers = append(leftovers, misplaced)
		} else {
			strays = append(strays, misplaced)
		}
	}
	for _, list := range [][]dated{append(placed, strays...), leftovers} {
		slices.SortStableFunc(list, func(a, b dated) int {
			return cmp.Or(cmp.Compare(sources[a.Source].age, sources[b.Source].age), cmp.Compare(b.epoch, a.epoch))
		})
		for _, d := range list {
			passes = append(passes, d.Pass)
		}
	}
	return passes
}

// supersededOn returns the servers in the record of a source from outside whose keys are proven leftovers there, by their indexes. Another
// source has a dump of each from after the move, so a key that it lacks has been deleted.
func (c *Controller) supersededOn(s source, sources []source) map[int]bool {
	o := s.origin
	if !s.Outside || !o.proof.leftovers {
		return nil
	}
	superseded := map[int]bool{}
	for _, other := range sources {
		proof := other.origin.proof
		if !proof.whole || proof.after != o.proof.after || other.origin.written < o.written {
			continue
		}
		if !other.Outside && c.servers[other.Server].Has(proof.address) { // it is no dump, and may be what the restore is for
			continue
		}
		if k := slices.IndexFunc(o.layout.Servers, func(l state.Listed) bool { return l.Has(proof.address) }); k >= 0 {
			superseded[k] = true
		}
	}
	return superseded
}

// examineFiles returns the sources for the files of a restore, or a Refusal.
func (c *Controller) examineFiles(files *move.Files) (sources []source, _ error) {
	for i, name := range files.Names {
		server := outsideServer(name, files.Way(i))
		about, err := c.describeOutside(server)
		if err != nil {
			return nil, state.Refused(fmt.Sprintf("the proxy that moves the keys cannot read the files at %s (%v): run the command on "+
				"its machine, which ringmain status names as the coordinator, or give --offer an address and port that it can reach", files.Address, err))
		}
		s := c.outsideSource(server, about)
		isOfSamePool := func(other source) bool { return s.marked != "" && other.marked != "" && other.pool == s.pool }
		if s.age = slices.IndexFunc(sources, isOfSamePool); s.age < 0 {
			s.age = i
		}
		sources = append(sources, s)
	}
	return sources, nil
}

// examineOutside returns the sources for the addresses or the files in the order, or a Refusal.
func (e *errand) examineOutside() (sources []source, err error) {
	c := e.c
	if e.order.Files != nil {
		return c.examineFiles(e.order.Files)
	}
	for _, address := range e.order.From {
		server := outsideServer(address, move.Way{Address: address})
		about, err := c.describeOutside(server)
		if err != nil {
			return nil, state.Refused(fmt.Sprintf("the server at %s cannot be used: %v. Check that it runs and accepts the pool's login", address, err))
		}
		s := c.outsideSource(server, about)
		why := c.whyNotOutside(s, about)
		if slices.ContainsFunc(sources, func(other source) bool { return other.outside.RunID == s.outside.RunID }) {
			why = "is named twice: name it once"
		}
		if why != "" {
			return nil, state.Refused("the server at " + address + " " + why)
		}
		sources = append(sources, s)
	}
	return sources, nil
}

// outsideServer returns the entry of a job for a server outside of the pool. Another pool may be using it, so the connection has the
// name of one that only reads.
func outsideServer(name string, way move.Way) move.Server {
	way.Name = peers.NoticesName
	return move.Server{Name: name, Gives: true, Way: way}
}

func (c *Controller) describeOutside(server move.Server) (about move.Description, err error) {
	err = c.withCopier(move.Job{Servers: []move.Server{server}}, func(copier *move.Copier) (err error) {
		about, err = copier.Describe(0, state.MarkerKey)
		return err
	})
	return about, err
}

// outsideSource takes a record of any pool, because a restore may give the pool another name. A database other than 0 with a marker is
// the refuge of a cache.
func (c *Controller) outsideSource(server move.Server, about move.Description) source {
	server.RunID = about.Info.RunID()
	s := source{Source: move.Source{Outside: true}, outside: server}
	for _, database := range slices.Sorted(maps.Keys(about.Values)) {
		if database != homeDatabase {
			m, _ := state.ParseMarker(about.Values[database]) // if it is none, there are no further refuges
			s.Refuges = append(s.Refuges, router.Refuges{Main: database, Databases: m.Databases}.List()...)
		}
		if m, ok := state.ParseMarker(about.Values[database]); ok && s.marked == "" {
			s.origin = originOf(&findings{record: &m})
			s.marked, s.pool = m.RunID, m.ID
			s.missedSweep = c.hasMissedSweep(s, &m)
		}
	}
	return s
}

// hasMissedSweep reports whether the sweep would delete all keys of a source with this marker if it joined again, see standingOf. A dump
// at another address does not count, because it may be what a restore is for.
func (c *Controller) hasMissedSweep(s source, m *state.Marker) bool {
	if m.ID == "" || m.ID != c.id || m.Layout == nil {
		return false
	}
	ownData := m.Node().Has(s.outside.Way.Address) || m.RunID == s.outside.RunID
	retired := !m.Layout.HasKeys(m.Self)
	poolIsWhole := slices.Contains(c.moves.All(), m.Moves.Latest()) && !c.anyLacks()
	return ownData && retired && poolIsWhole && m.Leftovers && !m.Strays
}

// whyNotOutside returns a clause that says why a server cannot be a source from outside, or "". The copies on a replica lag behind, so
// they would bring back keys that clients have just deleted.
func (c *Controller) whyNotOutside(s source, about move.Description) string {
	if about.IsRingmain() {
		return "is a Ringmain: name its servers instead"
	}
	process := ReadProcess(string(about.Info))
	primary := net.JoinHostPort(about.Info.Text("master_host"), about.Info.Text("master_port"))
	for i := range c.servers {
		member := &c.servers[i]
		switch {
		case member.Name == "":
		case member.Has(s.outside.Way.Address) || member.runID != "" && member.runID == s.outside.RunID:
			return fmt.Sprintf("is node %q, whose strays go home anyway: leave it out", member.Name)
		case !process.Replica:
		case member.Address == primary, s.marked != "" && s.marked == member.runID, c.historyOf(i) == process.history:
			return fmt.Sprintf("is a replica of node %q: leave it out", member.Name)
		}
	}
	return ""
}

// historyOf returns the id of a server's replication stream, or a text that is no id.
func (c *Controller) historyOf(i int) string {
	const unknown = "unknown"
	if c.servers[i].state != up {
		return unknown
	}
	info, _ := c.callString(i, homeDatabase, "INFO", "replication") // the other signs remain
	return cmp.Or(ReadProcess(info).history, unknown)
}
