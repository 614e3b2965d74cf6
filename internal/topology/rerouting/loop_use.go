package rerouting

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/state"
	proxyservers "ringmain/proxy/servers"
)

// busyMargin is how long after its busy-reply-threshold a server that runs a script has certainly answered some request with BUSY.
const busyMargin = time.Second

// loopUse returns what event loops must know about one server slot.
func loopUse(u state.Use) proxyservers.Use {
	use := proxyservers.Use{Down: u.Down, RunID: u.RunID, Address: u.Address, Recorded: u.Recorded, Pending: u.Pending}
	r := u.Replication
	if r == nil {
		return use
	}
	use.Held = r.Held
	use.Replication = &backend.Replication{
		Term: r.Term, Primary: r.Primary, Former: r.Former,
		ReadsPass: r.Readable, RefusesWrites: r.RefusesWrites(), MinCopies: r.MinCopies,
	}
	if r.Counts() {
		use.Replication.Counter = state.CounterKey
	}
	if r.BusyAfter > 0 && len(r.InSync()) > 0 { // without a replica to take over, a mistake would only make commands fail
		use.Replication.ScriptSilence = r.BusyAfter + busyMargin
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
