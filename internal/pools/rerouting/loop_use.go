package rerouting

import (
	"ringmain/internal/backend"
	"ringmain/internal/pools/topology"
	proxyservers "ringmain/proxy/servers"
)

// loopUse returns what event loops must know about one server slot.
func loopUse(u topology.Use) proxyservers.Use {
	use := proxyservers.Use{Down: u.Down, RunID: u.RunID, Address: u.Address, Recorded: u.Recorded}
	r := u.Replication
	if r == nil {
		return use
	}
	use.Held = r.Held
	use.Replication = &backend.Replication{
		Term: r.Term, ReadsPass: r.Readable, RefusesWrites: r.RefusesWrites(), MinCopies: r.MinCopies,
	}
	for _, replica := range r.Awaited() {
		use.Replication.Awaited = append(use.Replication.Awaited, backend.Replica{Address: replica.Address, RunID: replica.RunID})
	}
	return use
}
