package topology

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"slices"

	"ringmain/internal/pools/move"
)

// source is a server whose strays go home.
type source struct {
	move.Source
	// record is the marker that came with its keys, or nil.
	record *marker
	// address and runID are only set for a server outside of the pool.
	address, runID string
}

// sourceAt returns the source for a server of the pool.
func (c *Controller) sourceAt(i int) source {
	return source{Source: move.Source{Server: i}}
}

// inOrder returns the sources in the order in which their strays go home: the newest record first.
func (c *Controller) inOrder(sources []source) (ordered []move.Source) {
	epoch := func(s source) uint64 {
		if s.record == nil {
			return 0
		}
		return s.record.Epoch
	}
	slices.SortStableFunc(sources, func(a, b source) int { return cmp.Compare(epoch(b), epoch(a)) })
	for _, s := range sources {
		s.Doubtful = c.doubtful(s.record)
		ordered = append(ordered, s.Source)
	}
	return ordered
}

// doubtful returns move.Source.Doubtful for a server with a record, which may be nil. A key that was misplaced even then is likely
// older than the copy on the server where it belonged, whatever that server's record says.
func (c *Controller) doubtful(record *marker) func(key []byte) bool {
	if record == nil || record.Layout == nil || !record.Leftovers {
		return nil
	}
	owner, err := c.owners.of(*record.Layout)
	if err != nil {
		return func([]byte) bool { return true }
	}
	return func(key []byte) bool { return owner(key) != record.Self }
}

// examineOutside returns the sources for the addresses in the order, or a Refusal.
func (e *errand) examineOutside() (sources []source, err error) {
	c := e.c
	for _, address := range e.order.From {
		about, err := c.describeOutside(address)
		if err != nil {
			return nil, refusal(fmt.Sprintf("the server at %s cannot be used: %v. Check that it runs and accepts the pool's login", address, err))
		}
		s := outsideSource(address, about)
		why := c.whyNotOutside(s, about)
		if slices.ContainsFunc(sources, func(other source) bool { return other.runID == s.runID }) {
			why = "is named twice: name it once"
		}
		if why != "" {
			return nil, refusal("the server at " + address + " " + why)
		}
		sources = append(sources, s)
	}
	return sources, nil
}

// outsideServer returns the entry of a job for a server outside of the pool. Another pool may be using it, so the connection has the
// name of one that only reads.
func outsideServer(address, runID string) move.Server {
	return move.Server{Name: address, RunID: runID, Gives: true, Way: move.Way{Address: address, Name: NamePrefix + NoticesName}}
}

func (c *Controller) describeOutside(address string) (move.Description, error) {
	copier, err := c.set.Moves.Open(move.Job{Servers: []move.Server{outsideServer(address, "")}})
	if err != nil {
		return move.Description{}, err
	}
	defer copier.Close()
	return copier.Describe(0, MarkerKey)
}

// outsideSource takes a record of any pool, because a restore may give the pool another name. A database other than 0 with a marker is
// the refuge of a cache.
func outsideSource(address string, about move.Description) source {
	s := source{Source: move.Source{Outside: true}, address: address, runID: about.Info.RunID()}
	for _, database := range slices.Sorted(maps.Keys(about.Values)) {
		if database != homeDatabase {
			s.Refuges = append(s.Refuges, database)
		}
		text := about.Values[database]
		var named struct{ Pool string }
		if s.record != nil || json.Unmarshal([]byte(text), &named) != nil {
			continue
		}
		if m, ok := readMarker(text, named.Pool); ok {
			s.record = &m
		}
	}
	return s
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
		case member.Address == s.address || member.runID != "" && member.runID == s.runID:
			return fmt.Sprintf("is node %q, whose strays go home anyway: leave it out", member.Name)
		case !process.Replica:
		case member.Address == primary, s.record != nil && s.record.RunID == member.runID, c.historyOf(i) == process.history:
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
