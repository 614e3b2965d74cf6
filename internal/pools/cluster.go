package pools

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/health"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/pools/discovery"
	"ringmain/proxy"
	"ringmain/router"
)

// clusterNodes has the nodes of a pool that is a Redis Cluster, and the server slots for the primaries.
type clusterNodes struct {
	*discovery.Cluster
	scope    router.Scope
	slots    *discovery.Slots
	replicas *clusterReplicas // nil if replicas do not answer reads
	// redirects is the number of redirects from all nodes, by code.
	redirects [backend.RedirectCodes]atomic.Uint64
}

// redirected is called when a node has redirected a command.
func (c *clusterNodes) redirected(code backend.RedirectCode) {
	c.redirects[code].Add(1)
	c.Soon()
}

// target implements backend.Options.Target.
func (c *clusterNodes) target(sender string, ask bool, hashSlot int, host, port string) string {
	if m := c.Map(); m != nil {
		return m.Target(sender, ask, hashSlot, host, port)
	}
	return ""
}

// Ringmain asks each cluster for its nodes every clusterInterval. If something suggests a change, for example a redirect,
// Ringmain asks earlier.
const clusterInterval = 10 * time.Second

// buildClusters asks the clusters for their nodes. If a cluster does not answer in time, Ringmain asks it again later.
func (all *Pools) buildClusters(s *servers) error {
	var asking sync.WaitGroup
	for name, pool := range all.cfg().Pools {
		if !pool.ByCluster() {
			continue
		}
		c := all.newCluster(name, pool, s.certificates[name])
		c.scope, _ = s.snapshot.ScopeOf(name)
		s.clusters[name] = c
		asking.Go(func() { c.askFirst(context.Background()) })
	}
	asking.Wait()
	for name, c := range s.clusters {
		list, err := c.firstList(s.snapshot)
		if err != nil {
			return err
		}
		if list == nil {
			continue
		}
		s.snapshot = s.snapshot.WithListing(c.scope, list)
		m := c.Map()
		all.log.Info("cluster found", "pool", name, "primaries", strings.Join(m.Primaries, " "), "nodes", len(m.Nodes))
	}
	return nil
}

// askFirst asks the cluster for its nodes. If it does not answer in time, Ringmain asks it again later.
func (c *clusterNodes) askFirst(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, startLookUpTimeout)
	defer cancel()
	c.Ask(ctx)
}

// firstList returns the list of servers for a pool that is not in use yet. It returns nil if the nodes are not known yet.
func (c *clusterNodes) firstList(snapshot *router.Snapshot) (*router.Listing, error) {
	m := c.Map()
	if m == nil {
		return nil, nil
	}
	change, err := c.assign(snapshot, m)
	return change.list, err
}

// newCluster returns the cluster of a pool, without the field scope. The cluster's map is not known yet. If the pool does not use
// TLS, certificates is nil.
func (all *Pools) newCluster(name string, pool *config.Pool, certificates *credentials.Certificates) *clusterNodes {
	cluster := clusterOf(pool, all.log.With("pool", name), func(address string) health.Target {
		pool := all.cfg().Pools[name]
		login := all.login(name, pool)
		target := health.Target{Network: "tcp", Address: address, Username: pool.Auth.Username, Password: login.Password, NextPassword: login.NextInFile,
			ClientName: "ringmain-" + all.incarnation, Timeout: time.Duration(pool.Health.Timeout)}
		if certificates != nil {
			target.TLS = func() *tls.Config { return certificates.For(address, &pool.Secure) }
		}
		return target
	})
	return &clusterNodes{Cluster: cluster, slots: discovery.NewSlots(discovery.MaxAddresses)}
}

// AskCluster finds out which nodes have the keys of a pool. It asks the nodes in the configuration. The pool must be a
// Redis Cluster. The text of an error is the end of a sentence about a key, such as "whose server is not known: …".
func AskCluster(ctx context.Context, cfg *config.Config, pool string) (*discovery.ClusterMap, error) {
	targetAt, err := targets(cfg, pool)
	if err != nil {
		return nil, fmt.Errorf("whose server is not known: %w", err)
	}
	c := clusterOf(cfg.Pools[pool], slog.New(slog.DiscardHandler), targetAt)
	if m := c.Ask(ctx); m != nil {
		return m, nil
	}
	if ctx.Err() != nil {
		return nil, errors.New("whose server is not known: the nodes of the cluster have not answered in time")
	}
	return nil, errors.New("whose server " + c.Unknown())
}

// assign gives each primary in the map m a server slot, and returns how this changes the list of servers.
func (c *clusterNodes) assign(snapshot *router.Snapshot, m *discovery.ClusterMap) (change listChange, err error) {
	var joined []int
	joined, change.left, change.leftNames = c.slots.Take(time.Now(), m.Primaries)
	var slots []router.Slot
	slotOf := map[string]int{} // by address
	c.slots.Each(func(i int, address string) {
		slot := router.Slot{Index: i, Name: address, Address: discovery.AddressOf(address), Weight: 1}
		slots = append(slots, slot)
		slotOf[address] = i
		if slices.Contains(joined, i) {
			change.joined = append(change.joined, slot)
		}
	})
	primarySlots := make([]int, len(m.Primaries))
	for i, address := range m.Primaries {
		primarySlots[i] = slotOf[address]
	}
	change.list, err = snapshot.ListCluster(c.scope, slots, func(hashSlot int) int {
		if owner := m.Owners[hashSlot]; owner >= 0 {
			return primarySlots[owner]
		}
		return -1
	})
	return change, err
}

// watchCluster makes Ringmain update the servers of a pool whenever the pool's cluster changes.
func (h *checker) watchCluster(w *poolCheck, c *clusterNodes, pool *config.Pool) {
	w.monitor.Probe = func(ctx context.Context, k int) health.Outcome {
		if w.probers[k].Load() != nil {
			return h.probe(ctx, w, k)
		}
		return health.Outcome{Kind: health.Failed, Reason: c.Unknown()}
	}
	for _, i := range w.indices {
		opt := h.servers().options[i]
		opt.Cluster, opt.Replica, opt.Redirected = true, h.servers().isReplica(i), c.redirected
		opt.Target, opt.Outdated = c.target, c.Soon
		suspect := opt.Suspect
		opt.Suspect = func(refused bool) {
			suspect(refused)
			c.Soon()
		}
	}
	h.pools.login(h.servers().options[w.indices[0]].Pool, pool).OnChange(c.Soon)
	c.Changed = func(ctx context.Context, m *discovery.ClusterMap) { h.useMap(ctx, w, c, m) }
	w.follow = c.Run
}

// useMap makes the event loops and the health checks use a new map of a cluster.
func (h *checker) useMap(ctx context.Context, w *poolCheck, c *clusterNodes, m *discovery.ClusterMap) {
	change, err := c.assign(h.servers().snapshot, m)
	if err != nil { // should not happen: discovery.ClusterMap limits the number of primaries
		h.pools.log.Error("cannot use the cluster", "pool", h.servers().options[w.indices[0]].Pool, "cause", err)
		return
	}
	h.replaceServers(ctx, w, change, "is a primary of the cluster", func(joined []int) {
		// It does no harm if some loops use the new list earlier than others, because each node checks that it owns the
		// hash slot of a command.
		h.pools.onAllLoops(ctx, func(core *proxy.Core) { core.Servers.UseNodes(c.scope, change.list, joined, notPrimary) })
	})
	if c.replicas != nil {
		h.useReplicas(ctx, w, c, m)
	}
}

// notPrimary is the reason in errors about nodes that have left the cluster or have become replicas.
const notPrimary = "is no longer a primary of the cluster"
