package pools

import (
	"slices"

	"ringmain/health"
	"ringmain/internal/fleet"
)

// Vitals is what monitoring asks a Sentinel about some pools, as this proxy sees them at one moment.
type Vitals struct {
	// Serves is set if it can serve any key, and NodeDown if nobody serves the keys of some node.
	Serves, NodeDown bool
	// Waits is set if commands wait for a node that is down.
	Waits bool
	// Replicas is the lowest number of replicas in sync that any node has.
	Replicas int
	// Quorum is how many members the store needs. NoQuorum is set if a fleet cannot decide on a failover. If Follows is set, this proxy
	// has no store, and only knows that while it has no permit.
	Quorum            int
	NoQuorum, Follows bool
}

// Vitals returns those of the pools with these names, as far as they exist. Any goroutine may call it.
func (all *Pools) Vitals(names []string) Vitals {
	now, v := all.current.Load(), Vitals{Quorum: 1}
	var replicas []int
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		p := now.pools[name]
		if p == nil {
			continue
		}
		v.Serves = v.Serves || p.reach().Serves
		v.Waits = v.Waits || p.Config().MaxWait() > 0 && !p.Config().Reroutes()
		f, inFleet := p.rerouter.(*fleet.Fleet)
		if inFleet {
			v.Quorum = len(now.Config.Topology.Raft.Members)/2 + 1
			if s := f.State(); s != nil {
				v.NoQuorum = v.NoQuorum || !s.StoreAnswers
			} else {
				v.NoQuorum, v.Follows = v.NoQuorum || f.View().PermitSeconds <= 0, true
			}
		}
		l := p.Layout()
		for slot, server := range l.Slots[:l.Primaries] {
			s := p.checks.status(slot)
			if server.Weight == 0 || s.rerouted {
				continue
			}
			v.NodeDown = v.NodeDown || s.State == health.Down || inFleet && f.Unusable(slot) != nil // without a store, the plan stays as it is
			n := len(s.replication.InSync())
			if s.replication == nil && slot < len(l.Readers) { // others manage the replicas, so only those that answer reads are known
				for _, reader := range l.Readers[slot] {
					if k := int(reader) - l.First; l.IsReplica(k) && p.checks.status(k).State == health.Up {
						n++
					}
				}
			}
			replicas = append(replicas, n)
		}
	}
	if len(replicas) > 0 {
		v.Replicas = slices.Min(replicas)
	}
	return v
}
