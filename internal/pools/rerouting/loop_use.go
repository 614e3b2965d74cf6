package rerouting

import (
	"ringmain/internal/backend"
	"ringmain/internal/pools/state"
	proxyservers "ringmain/proxy/servers"
)

// loopUse returns what event loops must know about one server slot.
func loopUse(u state.Use) proxyservers.Use {
	use := proxyservers.Use{Down: u.Down, RunID: u.RunID, Address: u.Address, Recorded: u.Recorded}
	r := u.Replication
	if r == nil {
		return use
	}
	use.Held = r.Held
	use.Replication = &backend.Replication{
		Term: r.Term, Primary: r.Primary, Former: r.Former,
		ReadsPass: r.Readable, RefusesWrites: r.RefusesWrites(), MinCopies: r.MinCopies,
	}
	for _, replica := range r.Awaited() {
		use.Replication.Awaited = append(use.Replication.Awaited, processOf(replica))
		if replica.Address == r.Candidate {
			use.Heir = processOf(replica)
		}
	}
	if r.Readable && u.Down == "" {
		for _, replica := range r.Replicas {
			if replica.AnswersReads() {
				use.Replication.Readable = append(use.Replication.Readable, processOf(replica))
			}
		}
	}
	return use
}

func processOf(r state.Replica) backend.Replica {
	return backend.Replica{Address: r.Address, RunID: r.RunID}
}
