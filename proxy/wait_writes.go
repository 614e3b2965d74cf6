package proxy

import (
	"slices"

	"ringmain/internal/command"
	"ringmain/router"
)

// written is what WAIT needs to know about a client's writes.
type written struct {
	writtenServers uint64 // the servers that the client has ever written to, see serverBit
	// processes has the run ids of the server processes that have got the client's latest writes: those since a WAIT last
	// reported the earlier ones as replicated or lost. recordedServers has the servers of these writes.
	processes       []string
	recordedServers uint64
}

// rememberWrite is called when a command is sent to p. Published messages do not count as writes.
func (s *Session) rememberWrite(cmd *command.Command, p router.Place) {
	if s.writtenServers&s.recordedServers&serverBit(p.Server) == 0 && cmd.Replicated() && cmd.Policy != command.Publish {
		s.recordServer(p)
	}
}

// recordServer notes that a write is sent to p.
func (s *Session) recordServer(p router.Place) {
	s.writtenServers |= serverBit(p.Server)
	conn := s.sharedConn(p)
	if conn.Refusal() != nil {
		return
	}
	if s.recordedServers == 0 {
		s.processes = s.processes[:0]
	}
	s.recordedServers |= serverBit(p.Server)
	process := conn.RunID()
	if process == "" {
		process = s.core.Backends[p.Server].Facts.Process()
	}
	if process != "" && !slices.Contains(s.processes, process) {
		s.processes = append(s.processes, process)
	}
}

// wroteBeyond reports whether some of the client's latest writes went to a process with none of these run ids. That server
// has been restarted, replaced or taken out, so the replicas of today's servers may never get the writes.
func (s *Session) wroteBeyond(runIDs ...string) bool {
	return slices.ContainsFunc(s.processes, func(id string) bool { return !slices.Contains(runIDs, id) })
}

// serverBit returns the bit of a server in writtenServers. If there are more than 64 servers, some of them share a bit.
// When the client sends WAIT, Ringmain then sometimes asks more servers than necessary. The client gets the lowest of
// their answers, so this number can be too low, but never too high.
func serverBit(server int32) uint64 { return 1 << (uint(server) % 64) }

// writtenPlaces returns a place on each server to which the client may have written, except servers that are out.
func (s *Session) writtenPlaces() (places []router.Place) {
	if s.writtenServers == 0 {
		return nil
	}
	s.core.Servers.Snapshot().EachHome(s.scope, func(p router.Place) {
		if s.writtenServers&serverBit(p.Server) != 0 {
			places = append(places, p)
		}
	})
	return places
}

// placeWithoutKeys returns the place that executes a transaction without keys:
//   - If the transaction publishes messages, it is the place for the first message.
//   - Otherwise, if the client has written to exactly one server, it is this server, because the transaction may contain
//     WAIT.
//   - In all other cases, any place will do.
func (s *Session) placeWithoutKeys(tx *transaction) router.Place {
	for i := range tx.queued {
		if p := tx.queued[i].publish; p != nil {
			place, _ := s.publishPlace(p)
			return place
		}
	}
	if places := s.writtenPlaces(); len(places) == 1 && s.connTo(places[0]).Refusal() == nil {
		return places[0]
	}
	return s.anyPlace()
}

// wroteToOthers reports whether the client has written to any server except p.Server.
func (s *Session) wroteToOthers(p router.Place) bool {
	return s.writtenServers&^serverBit(p.Server) != 0
}
