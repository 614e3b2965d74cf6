package topology

import (
	"strings"

	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

// Process is what a server says about itself in reply to INFO.
type Process struct {
	RunID string
	// Replica is set if the server is a replica.
	Replica bool
	// history is the id of the server's present replication stream. fork is the id of the previous stream and the offset at
	// which the server left it, or "" if there is none.
	history, fork string
}

// ReadProcess parses the sections server and replication of a reply to INFO. Missing fields stay empty.
func ReadProcess(info string) (p Process) {
	fields := serverinfo.Info(info)
	p.RunID = fields.RunID()
	p.Replica = fields.IsReplica()
	p.history = fields.Text("master_replid")
	previous := fields.Text("master_replid2")
	offset := fields.Text("second_repl_offset")
	if strings.Trim(previous, "0") != "" && offset != "" {
		p.fork = previous + " " + offset
	}
	return p
}

// Continues reports whether p is a primary with every write of the process that had the given run id. That is so if p is
// this process, or has taken over from it without loss. former asks that process about itself, and returns the zero Process
// if it does not answer.
//
// After FAILOVER, the former primary follows p, and both have left the old stream at the same offset. A primary that has
// accepted a write after its replica was promoted cannot get into this state: it needs a full copy, which erases its fork.
func (p Process) Continues(runID string, former func() Process) bool {
	if runID == "" || p.Replica {
		return false
	}
	if p.RunID == runID {
		return true
	}
	if p.fork == "" {
		return false
	}
	old := former()
	return old.RunID == runID && old.Replica && old.history == p.history && old.fork == p.fork
}

// continues reports whether the server at an address has every write of the process runID, which was at the address former.
// own is the run id that the Controller has found at the address.
func (c *Controller) continues(address, own, former, runID string) bool {
	if c.set.Ask == nil {
		return false
	}
	p := c.askProcess(address)
	return p.RunID == own && p.Continues(runID, func() Process { return c.askProcess(former) })
}

// askProcess is Settings.Ask, but asks again if the server does not answer. In an interrupted turn, the result proves nothing.
func (c *Controller) askProcess(address string) (p Process) {
	ctx := c.context()
	ask := func() { c.mon.Unlocked(func() { p = c.set.Ask(ctx, address) }) }
	ask()
	c.repeatWhile(func() bool { return p.RunID == "" }, ask)
	return p
}

// formerAddress returns the address that a marker has for a server's name, or "" if it has none or the present one.
func formerAddress(m *state.Marker, s state.Listed) (former string) {
	for _, member := range m.Servers {
		if address, found := strings.CutPrefix(member, s.Name+" "); found {
			if address == s.Address {
				return ""
			}
			former = address
		}
	}
	return former
}

// traceOrigin makes the marker of a promoted replica valid if the replica has every write of its former primary.
func (c *Controller) traceOrigin(i int, g *findings) {
	s := c.servers[i].Listed
	if r := c.servers[i].replication; r != nil {
		if r.Former != "" && g.runID == r.Primary && g.marker.RunID == r.Former {
			g.origin = r.Former
		}
		return
	}
	if former := formerAddress(&g.marker, s); former != "" && !g.hasValidMarker() && c.continues(s.Address, g.runID, former, g.marker.RunID) {
		g.origin = g.marker.RunID
	}
}

// holdsOwnKeys reports whether at least half of a sample of a server's keys belong to it. Markers do not name their own
// server, so this is how a starting process notices addresses that were mixed up.
func (c *Controller) holdsOwnKeys(i int) bool {
	owner, err := c.owners.of(c.layout())
	if err != nil {
		return false
	}
	var keys []string
	err = c.askAgain(func() (err error) {
		keys, _, err = c.scan(i, homeDatabase, "0", scanCount)
		return err
	})
	own := 0
	for _, key := range keys {
		if owner([]byte(key)) == i {
			own++
		}
	}
	return err == nil && 2*own >= len(keys)
}
