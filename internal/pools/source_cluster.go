package pools

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"ringmain/health"
	"ringmain/internal/api"
	"ringmain/internal/backend"
	"ringmain/internal/discovery"
	"ringmain/internal/pools/direct"
	"ringmain/internal/topology/layout"
)

// cluster is the source of a pool that is a Redis Cluster.
type cluster struct {
	*discovery.Cluster
	log *slog.Logger
	// redirects is the number of redirects from all nodes, by code.
	redirects [backend.RedirectCodes]atomic.Uint64
}

// askCluster is findServers for a Redis Cluster.
func (p *pool) askCluster(ctx context.Context) source {
	c := &cluster{Cluster: direct.Cluster(p.all.world, p.Config(), p.log, func(address string) health.Target { return p.access.Load().Target(address) }), log: p.log}
	ctx, cancel := p.all.world.WithTimeout(ctx, direct.FirstAnswer)
	defer cancel()
	c.Ask(ctx)
	return c
}

func (c *cluster) wanted() (w layout.Wanted) {
	m := c.Map()
	if m == nil {
		return w
	}
	for _, name := range m.Primaries {
		w.Servers = append(w.Servers, layout.Server{Name: name, Address: discovery.AddressOf(name), Weight: 1})
	}
	for _, r := range m.Replicas {
		w.Replicas = append(w.Replicas, layout.Replica{Name: m.Primaries[r.Primary] + "/" + r.Address, Address: r.Address, Primary: r.Primary})
	}
	w.Owner = func(hashSlot int) int { return int(m.Owners[hashSlot]) }
	return w
}

func (c *cluster) unknown(int) string { return c.Unknown() }
func (c *cluster) soon()              { c.Soon() }
func (c *cluster) close()             {}

func (c *cluster) complete(opt *backend.Options, replica bool) {
	opt.Cluster, opt.Replica, opt.NoAddress, opt.Outdated = true, replica, c.Unknown(), c.Soon
	opt.Redirected = func(code backend.RedirectCode) {
		c.redirects[code].Add(1)
		c.Soon()
	}
	opt.Target = func(sender string, ask bool, hashSlot int, host, port string) string {
		if m := c.Map(); m != nil {
			return m.Target(sender, ask, hashSlot, host, port)
		}
		return ""
	}
}

func (c *cluster) run(ctx context.Context, changed func()) error {
	if m := c.Map(); m != nil {
		c.log.Info("cluster found", "primaries", strings.Join(m.Primaries, " "), "nodes", len(m.Nodes))
	}
	c.Changed = func(context.Context, *discovery.ClusterMap) { changed() }
	return c.Run(ctx)
}

// state describes the cluster for operators. It returns nil if no node has answered yet.
func (c *cluster) state() *api.ClusterState {
	m := c.Map()
	if m == nil {
		return nil
	}
	state := &api.ClusterState{MapAgeSeconds: c.Age().Seconds(), Replicas: len(m.Replicas), Redirects: map[string]uint64{}}
	for _, n := range m.HashSlots() {
		state.HashSlots += n
	}
	for code := range c.redirects {
		state.Redirects[backend.RedirectCode(code).String()] = c.redirects[code].Load()
	}
	return state
}

// hashSlotsOf returns the number of hash slots of each primary, by its name. Replicas are not included.
func hashSlotsOf(m *discovery.ClusterMap) map[string]int {
	counts := map[string]int{}
	if m != nil {
		for i, n := range m.HashSlots() {
			counts[m.Primaries[i]] = n
		}
	}
	return counts
}

// infoFields returns the fields about the cluster for the pool's line in INFO.
func (c *cluster) infoFields() string {
	state := c.state()
	if state == nil {
		return ""
	}
	var text strings.Builder
	fmt.Fprintf(&text, ",hash_slots=%d,replicas=%d,map_age_ms=%.0f", state.HashSlots, state.Replicas, state.MapAgeSeconds*1000)
	for code := range c.redirects {
		name := backend.RedirectCode(code).String()
		fmt.Fprintf(&text, ",redirects_%s=%d", name, state.Redirects[name])
	}
	return text.String()
}
