package findings

import (
	"sync"
	"time"

	"ringmain/internal/api"
)

// longJoin is how long a replica may be joining or awaited before it needs a look.
const longJoin = 5 * time.Minute

// replicaName identifies a replica.
type replicaName struct{ pool, node, address string }

// JoinWatch remembers since when replicas have not been in sync, because the plan has no such time. A copy that begins again, or a
// moment as out, does not reset it.
type JoinWatch struct {
	mu    sync.Mutex
	since map[replicaName]time.Time
}

// Observe sets r.unsynced.
func (w *JoinWatch) Observe(r *Reading) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r.unsynced = map[replicaName]time.Time{}
	for _, p := range r.Pools {
		for _, s := range p.Servers {
			if s.Replication == nil {
				continue
			}
			for _, replica := range s.Replication.Replicas {
				name := replicaName{p.Name, s.Node, replica.Address}
				since, known := w.since[name]
				if !known {
					since = r.At
				}
				if replica.State != api.ReplicaInSync {
					r.unsynced[name] = since
				}
			}
		}
	}
	w.since = r.unsynced
}

// unsyncedFor returns how long this proxy has seen a replica of the node s not in sync.
func (d *poolFindings) unsyncedFor(s api.ServerState, replica api.Replica) time.Duration {
	if since, ok := d.reading.unsynced[replicaName{d.Name, s.Node, replica.Address}]; ok {
		return d.reading.At.Sub(since)
	}
	return 0
}
