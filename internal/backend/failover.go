package backend

import (
	"bytes"
	"slices"
)

// reasonNewPrimary is the reason that errors give when a connection was closed because of a failover.
const reasonNewPrimary = "has had a failover"

// maxPredecessors limits the result of Server.Predecessors.
const maxPredecessors = 16

// AwaitHeir is SetDown for a primary that a replica is about to replace. The connections already lead to this heir, so that the loop
// has subscribed there before anybody can publish. The server stays down until UseHeir, Move or Disconnect.
func (s *Server) AwaitHeir(heir Replica, reason string) {
	s.SetDown(reason)
	s.awaitsHeir = true
	if s.closed || s.address == heir.Address && s.runID == heir.RunID {
		return
	}
	s.address = heir.Address
	s.runID = heir.RunID
	s.followAddress(reasonNewPrimary)
}

// AwaitsHeir reports whether the server is down because of AwaitHeir.
func (s *Server) AwaitsHeir() bool { return s.awaitsHeir }

// UseHeir is called when the server at the present address is the primary. It does nothing except after AwaitHeir.
func (s *Server) UseHeir() {
	if s.awaitsHeir {
		s.awaitsHeir = false
		s.SetDown("")
	}
}

// Redial makes the shared connections that are down forget their failures, and connect at once. Call it before held commands go to
// a new primary: the coordinator closes all connections there first, which is no reason to refuse commands.
func (s *Server) Redial() {
	for _, c := range s.conns {
		switch c.state {
		case waiting:
			c.followAddress(reasonNewPrimary)
		case dialling, handshaking:
			c.resetBackoff()
		}
	}
}

// endTerm closes the connections with requests or a client's state from the time of the former primary.
func (s *Server) endTerm() {
	for _, c := range s.conns {
		if c.hasClientRequests() && c.state == ready {
			c.abort(reasonNewPrimary, nil)
		}
	}
	for _, d := range s.dedicated {
		if d.conn.state == ready {
			d.conn.abort(reasonNewPrimary, nil)
		}
	}
}

// followLineage updates the predecessors for the next Replication.
func (g *gate) followLineage(next *Replication) {
	switch {
	case g.Replication != nil && g.Primary == next.Primary && g.Former == next.Former:
	case next.Former == "":
		g.predecessors = nil
	case g.Replication != nil && g.Primary == next.Former:
		g.predecessors = append(g.predecessors[max(0, len(g.predecessors)-maxPredecessors+1):], next.Former)
	default: // the loop has missed a failover
		g.predecessors = []string{next.Former}
	}
}

// Predecessors returns the run ids of earlier primaries whose acknowledged writes the process with this run id has.
func (s *Server) Predecessors(runID string) []string {
	if s.gate == nil || s.gate.Primary != runID {
		return nil
	}
	return slices.Clone(s.gate.predecessors)
}

// Term returns Replication.Term, or 0 if the server is not Replicated.
func (s *Server) Term() uint64 {
	if s.gate == nil {
		return 0
	}
	return s.gate.Term
}

// tookNothing reports whether the reply to a blocking request, of which b is the beginning, is a null or an error.
func tookNothing(b []byte) bool {
	return b[0] == '_' || b[0] == '-' || bytes.HasPrefix(b[1:], []byte("-1"))
}

// withNothingTaken returns a copy of f with TookNothing.
func (f *Failure) withNothingTaken() *Failure {
	copied := *f
	copied.TookNothing = true
	return &copied
}
