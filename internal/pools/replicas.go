package pools

import (
	"context"
	"maps"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools/discovery"
	"ringmain/proxy"
	proxyservers "ringmain/proxy/servers"
	"ringmain/router"
)

// addReplicas sets s.all to the servers of the snapshot, followed by the replicas that answer reads. It sets s.readers only
// if there are such replicas.
func (all *Pools) addReplicas(s *servers) {
	s.all = slices.Clone(s.snapshot.Servers)
	readers := make([][]int32, len(s.snapshot.Servers))
	for i, server := range s.snapshot.Servers {
		if readers[i] = s.addReplicasOf(i, server, all.cfg().Pools[server.Pool]); readers[i] != nil {
			s.readers = readers
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.clusters)) {
		if reads := all.cfg().Pools[name].Reads; reads != "primary" {
			s.readers = readers
			c := s.clusters[name]
			copy(readers[s.snapshot.AllPlaces(c.scope).First:], c.addReplicas(s, name, reads == "any"))
		}
	}
}

// addReplicasOf appends the replicas of server i to s.all. The result has the servers that can execute reads of server i's
// keys, as in proxy.Config.Readers. It is nil if no replica can execute reads.
func (s *servers) addReplicasOf(i int, server router.Server, p *config.Pool) (readers []int32) {
	n := slices.IndexFunc(p.Nodes, func(n config.Node) bool { return n.Name == server.Name })
	if n < 0 || p.Reads == "primary" || len(p.Nodes[n].Replicas) == 0 {
		return nil
	}
	if p.Reads == "any" {
		readers = append(readers, int32(i))
	}
	for k, address := range p.Nodes[n].Replicas {
		readers = append(readers, int32(len(s.all)))
		s.all = append(s.all, router.Server{Pool: server.Pool, Name: p.Nodes[n].ReplicaName(k), Address: address})
	}
	return readers
}

// isReplica reports whether a server is a replica that answers reads. i is the server's index in s.all.
func (s *servers) isReplica(i int) bool { return s.replicas[i] }

// maxClusterReplicas is the maximum number of replicas of a Redis Cluster that answer reads. Ringmain does not use
// further replicas.
const maxClusterReplicas = 2 * discovery.MaxAddresses

// clusterReplicas are the replicas of a Redis Cluster that answer reads, and their server slots.
type clusterReplicas struct {
	slots       *discovery.Slots
	first       int  // index in servers.all of the first replica slot
	withPrimary bool // the primaries answer reads, too
}

// replicaName returns the name of a replica in logs and metrics. The name has the same form as in other pools.
func replicaName(m *discovery.ClusterMap, r discovery.ClusterReplica) string {
	return m.Primaries[r.Primary] + "/" + r.Address
}

// addReplicas appends the slots for replicas to s.all. Each replica that is already known gets one of these slots. The result has
// a list for each slot of a primary, see assignReplicas.
func (c *clusterNodes) addReplicas(s *servers, pool string, withPrimary bool) (readers [][]int32) {
	c.replicas = &clusterReplicas{discovery.NewSlots(maxClusterReplicas), len(s.all), withPrimary}
	for range maxClusterReplicas {
		s.all = append(s.all, router.Server{Pool: pool})
	}
	m := c.Map()
	if m == nil {
		return make([][]int32, discovery.MaxAddresses)
	}
	change, readers := c.assignReplicas(s.snapshot, m)
	for _, r := range change.joined {
		at := &s.all[c.replicas.first+r.Index-discovery.MaxAddresses]
		at.Name, at.Address = r.Name, r.Address
	}
	return readers
}

// assignReplicas gives each replica a server slot, and returns how this changes the list of servers. The primaries have
// the slots below discovery.MaxAddresses, so the slots of the replicas in the result begin at this number. readers has a
// list for each slot of a primary: the servers that answer reads of the primary's keys, see proxy.Config.Readers.
func (c *clusterNodes) assignReplicas(snapshot *router.Snapshot, m *discovery.ClusterMap) (change listChange, readers [][]int32) {
	replicas, names := map[string]discovery.ClusterReplica{}, []string(nil)
	for _, r := range m.Replicas[:min(len(m.Replicas), maxClusterReplicas)] {
		name := replicaName(m, r)
		replicas[name], names = r, append(names, name)
	}
	joined, left, leftNames := c.replicas.slots.Take(time.Now(), names)
	change.leftNames = leftNames
	for _, i := range left {
		change.left = append(change.left, discovery.MaxAddresses+i)
	}
	replicasOf := map[string][]int32{} // indices in servers.all, by the address of the primary
	c.replicas.slots.Each(func(i int, name string) {
		r := replicas[name]
		primary := m.Primaries[r.Primary]
		replicasOf[primary] = append(replicasOf[primary], int32(c.replicas.first+i))
		if slices.Contains(joined, i) {
			change.joined = append(change.joined, router.Slot{Index: discovery.MaxAddresses + i, Name: name, Address: r.Address})
		}
	})
	return change, c.readers(snapshot, replicasOf)
}

// readers returns a list for each slot of a primary: the servers that answer reads of the primary's keys. replicasOf has
// the indices of each primary's replicas in servers.all, by the address of the primary.
func (c *clusterNodes) readers(snapshot *router.Snapshot, replicasOf map[string][]int32) [][]int32 {
	readers := make([][]int32, discovery.MaxAddresses)
	firstPrimary := snapshot.AllPlaces(c.scope).First
	c.slots.Each(func(i int, address string) {
		list := replicasOf[address]
		if len(list) > 0 && c.replicas.withPrimary {
			list = append(list, firstPrimary+int32(i))
		}
		readers[i] = list
	})
	return readers
}

// useReplicas makes the event loops use the current replicas of a cluster.
func (h *checker) useReplicas(ctx context.Context, w *poolCheck, c *clusterNodes, m *discovery.ClusterMap) {
	change, readers := c.assignReplicas(h.servers().snapshot, m)
	var joined []proxyservers.Replica
	for _, r := range change.joined {
		joined = append(joined, proxyservers.Replica{Number: w.indices[r.Index], Name: r.Name, Address: r.Address})
	}
	var left []int
	for _, k := range change.left {
		left = append(left, w.indices[k])
	}
	h.replaceServers(ctx, w, change, "has yet to show that it is a replica", func([]int) {
		h.pools.onAllLoops(ctx, func(core *proxy.Core) {
			core.Servers.UseReplicas(c.scope, readers, joined, left, "is no longer a replica of this primary")
		})
	})
}
