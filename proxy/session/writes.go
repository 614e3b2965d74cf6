package session

import (
	"slices"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// Writes is what WAIT needs to know about a client's writes. The zero value is a client that has written nothing.
type Writes struct {
	writtenServers uint64 // the servers that the client has ever written to, see serverBit
	// processes has the server processes that have got the client's latest writes: those since a WAIT last
	// reported the earlier ones as replicated or lost. recordedServers has the servers of these writes.
	processes       []process
	recordedServers uint64
	unreported      bool // there was a write since that WAIT
}

// process is a server process that has got writes. If they were sent before any connection had reached the server, its
// run id is not known yet: it is the first one that facts learns.
type process struct {
	runID string
	facts *backend.Facts // nil if runID is set
}

// RecordAgain makes record necessary for the next write to each server. Call it when numbers can stand for other servers.
func (w *Writes) RecordAgain() { w.recordedServers = 0 }

// Reported is called when a WAIT has reported the latest writes as replicated or lost.
func (w *Writes) Reported() {
	w.recordedServers = 0
	w.unreported = false
}

// Any reports whether the client has ever written.
func (w *Writes) Any() bool { return w.writtenServers != 0 }

// Recorded reports whether record need not be called for another write to the server.
func (w *Writes) Recorded(server int32) bool {
	return w.writtenServers&w.recordedServers&serverBit(server) != 0
}

// record notes that a write is sent to a server. conn is the client's shared connection to it.
func (w *Writes) record(server int32, conn *backend.Conn, facts *backend.Facts) {
	w.writtenServers |= serverBit(server)
	if conn.Refusal() != nil {
		return
	}
	if !w.unreported {
		w.processes, w.unreported = w.processes[:0], true
	}
	w.recordedServers |= serverBit(server)
	p := process{runID: conn.RunID()}
	if p.runID == "" {
		p.runID = facts.Process()
	}
	if p.runID == "" {
		p.facts = facts
	}
	if !slices.Contains(w.processes, p) {
		w.processes = append(w.processes, p)
	}
}

// Beyond reports whether some of the client's latest writes went to a process with none of these run ids. That server
// has been restarted, replaced or taken out, so the replicas of today's servers may never get the writes.
func (w *Writes) Beyond(runIDs ...string) bool {
	return slices.ContainsFunc(w.processes, func(p process) bool {
		if p.facts != nil {
			p.runID = p.facts.FirstProcess()
		}
		return p.runID != "" && !slices.Contains(runIDs, p.runID)
	})
}

// serverBit returns the bit of a server in a set, such as writtenServers. If there are more than 64 servers, some of them share a bit.
// When the client sends WAIT, Ringmain then sometimes asks more servers than necessary. The client gets the lowest of
// their answers, so this number can be too low, but never too high.
func serverBit(server int32) uint64 { return 1 << (uint(server) % 64) }

// Places returns a place on each server to which the client may have written, except servers that are out.
func (w *Writes) Places(snapshot *router.Snapshot, scope router.Scope) (places []router.Place) {
	if w.writtenServers == 0 {
		return nil
	}
	snapshot.EachHome(scope, func(p router.Place) {
		if w.writtenServers&serverBit(p.Server) != 0 {
			places = append(places, p)
		}
	})
	return places
}

// ToOthers reports whether the client has written to any server except p.Server.
func (w *Writes) ToOthers(p router.Place) bool {
	return w.writtenServers&^serverBit(p.Server) != 0
}

// WritesMove says which servers WAIT must ask instead of those of a replaced pool. Its fields are sets of serverBits.
type WritesMove struct {
	successors map[uint64]uint64 // by the bit of a former server
	others     uint64            // the servers of all other pools
}

// NewWritesMove is called when a pool has been replaced. If a client has written to a server of the former pool, WAIT must now ask the
// server of the new pool with the same address. If there is none, WAIT must ask all servers of the new pool, because any of them can
// have the client's keys now.
func NewWritesMove(set *servers.Set, a *servers.Addition, former []int32) WritesMove {
	snapshot := set.Snapshot()
	var all, others uint64 // the bits of the new pool's servers, and of all other pools' servers
	byAddress := map[string]uint64{}
	for i := range snapshot.Servers {
		switch number := int32(i); {
		case !snapshot.Has(number):
		case i < a.First || i >= a.First+a.Primaries:
			others |= serverBit(number)
		default:
			all |= serverBit(number)
			byAddress[set.Server(number).Address()] |= serverBit(number)
		}
	}
	delete(byAddress, "") // the addresses of these servers are not known yet
	successors := map[uint64]uint64{}
	for _, number := range former {
		server := set.Server(number)
		if server.Name() == "" || set.IsReplica(number) { // clients have written nothing there
			continue
		}
		next := byAddress[server.Address()]
		if next == 0 {
			next = all
		}
		successors[serverBit(number)] |= next
	}
	return WritesMove{successors, others}
}

// Apply changes the servers that a client has written to.
func (m WritesMove) Apply(w *Writes) {
	var left, joined uint64
	for before, now := range m.successors {
		if w.writtenServers&before != 0 {
			left, joined = left|before, joined|now
		}
	}
	w.writtenServers = w.writtenServers&^(left&^m.others) | joined
}

// RememberWrite is called when a command is sent to p. Published messages do not count as writes.
func (s *Session) RememberWrite(cmd *command.Command, p router.Place) {
	if !s.written.Recorded(p.Server) && cmd.Replicated() && cmd.Policy != command.Publish {
		s.RecordServer(p)
	}
}

// RecordServer notes that a write is sent to p.
func (s *Session) RecordServer(p router.Place) {
	s.written.record(p.Server, s.SharedConn(p), s.Loop.Backends[p.Server].Facts)
}

// Writes returns what WAIT knows about the client's writes.
func (s *Session) Writes() *Writes { return &s.written }
