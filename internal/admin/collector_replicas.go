package admin

import (
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/metric"
)

// replicaSpeed reports a replica that this proxy's replies wait for.
func (e emitter) replicaSpeed(r *metric.Replica, slow bool, node api.Server) {
	address := strings.ToValidUTF8(r.Address, "?")
	e.gauge(descs.replicaSlow, oneIf(slow), node.Pool, node.Node, address)
	e.histogram(descs.replicaDelay, &r.Delay, coarse, node.Pool, node.Node, address)
}

// replication reports the nodes of a pool whose replicas Ringmain sets up, and any other server while it is unsaved.
func (e emitter) replication(p *api.PoolState, pool string) {
	seen := map[string]bool{} // while a node moves to other servers, two entries have its name
	for _, s := range p.Servers {
		r := s.Replication
		node := strings.ToValidUTF8(s.Node, "?")
		if r == nil && s.State == "up" && !s.AppendOnlyFile.IsZero() {
			e.gauge(descs.unsaved, 1, pool, node, strings.ToValidUTF8(s.Address, "?"))
		}
		if r == nil || seen[s.Node] {
			continue
		}
		seen[s.Node] = true
		e.gauge(descs.copies, float64(r.Copies)-oneIf(s.State == "down"), pool, node)
		e.gauge(descs.minCopies, float64(r.MinCopies), pool, node)
		e.counter(descs.failovers, r.Failovers, pool, node)
		e.gauge(descs.primary, 1, pool, node, strings.ToValidUTF8(s.Address, "?"))
		e.gauge(descs.unsaved, oneIf(r.Unsaved), pool, node, strings.ToValidUTF8(s.Address, "?"))
		for _, replica := range r.Replicas {
			address := strings.ToValidUTF8(replica.Address, "?")
			for _, state := range api.ReplicaStates() {
				e.gauge(descs.replicaState, oneIf(replica.State == state), pool, node, address, state)
			}
			e.gauge(descs.unsaved, oneIf(replica.Unsaved), pool, node, address)
			if replica.LagBytes != nil {
				e.gauge(descs.replicaLag, float64(*replica.LagBytes), pool, node, address)
			}
		}
	}
}
