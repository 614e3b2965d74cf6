package backend

import (
	"slices"

	"ringmain/internal/metric"
)

// Reads says which servers of a node with a Replication answer this proxy's reads.
type Reads uint8

// The values of the setting `reads`.
const (
	ReadsPrimary Reads = iota
	ReadsReplica
	ReadsAny
)

// Readers returns the servers that may answer reads of this primary's keys, or nil if only the primary itself may. They belong to s,
// and the slice is valid until the next call of Replicate. Check Trusts when a reply arrives.
func (s *Server) Readers() []*Server {
	if s.gate == nil {
		return nil
	}
	return s.gate.readers
}

// Trusts reports whether a reply that has just arrived from one of the Readers reflects all acknowledged writes.
func (s *Server) Trusts(reader *Server) bool {
	return slices.Contains(s.Readers(), reader) && s.markedDown == nil && s.HasPermit()
}

// readFrom keeps connections for reads to each of these replicas, and to no other.
func (g *gate) readFrom(replicas []Replica) {
	s := g.s
	if s.opt.Reads == ReadsPrimary {
		replicas = nil
	}
	former := slices.DeleteFunc(slices.Clone(g.readers), func(reader *Server) bool { return reader == s })
	g.readers = nil
	for _, replica := range replicas {
		i := slices.IndexFunc(former, func(reader *Server) bool { return Replica{reader.address, reader.runID} == replica })
		if i < 0 {
			g.readers = append(g.readers, s.newChild(replica))
			continue
		}
		g.readers = append(g.readers, former[i])
		former = slices.Delete(former, i, i+1)
	}
	if len(g.readers) > 0 && s.opt.Reads == ReadsAny {
		g.readers = append(g.readers, s)
	}
	for _, reader := range former {
		s.dismiss(reader)
		addReads(&s.stats, reader)
	}
}

// dismiss closes a former reader. If a reply has begun to arrive, it first waits for the pending ones: a client may have a part of
// this reply already, so the primary cannot repeat the read.
func (s *Server) dismiss(reader *Server) {
	if s.closed || !slices.ContainsFunc(reader.conns, func(c *Conn) bool { return c.inReply }) {
		reader.Close()
		return
	}
	reader.Drain(AllDatabases, func() { s.loop.After(0, reader.Close) })
}

// addReads adds a reader's traffic to the metrics of its node. Its failures do not count, because the primary repeats these reads.
func addReads(to *metric.Server, reader *Server) {
	to.Sent += reader.stats.Sent
	to.Received += reader.stats.Received
	to.Duration.Add(&reader.stats.Duration)
}

// Nearby reports whether the connection leads to a server in the proxy's own zone.
func (c *Conn) Nearby() bool { return c.nearby }

// findZone sets Conn.nearby. The configuration overrides what the server has said in the handshake.
func (c *Conn) findZone() {
	opt, zone := c.server.opt, c.handshake.zone
	if opt.Zone == "" {
		c.nearby = false
		return
	}
	if opt.ZoneOf != nil {
		if configured := opt.ZoneOf(c.server.address); configured != "" {
			zone = configured
		}
	}
	c.nearby = zone == opt.Zone
}
