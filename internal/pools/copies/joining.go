package copies

import (
	"context"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
)

// joinsFleet reports whether this proxy only adds a pool that other members of a fleet serve already. Its keys are then current, and the
// markers on its servers still decide whether they are this fleet's.
func (c *Change) joinsFleet(ctx context.Context, pool string) bool {
	next := c.Next.Pools[pool]
	if !c.Next.Topology.Shared() || !next.IsManaged() || !isOnlyAdded(c.now.Config, c.Next, pool) {
		return false
	}
	served := make([]bool, len(next.Nodes))
	direct.Each(c.g.World, next.Nodes, func(i int) {
		list, _ := c.Access[pool].Words(ctx, next.Nodes[i].Address, "CLIENT", "LIST") // no reply is no evidence
		served[i] = peers.Has(list, func(id peers.Identity) bool { return id.Kind == peers.Planned && id.Owner != c.g.Incarnation })
	})
	return slices.Contains(served, true)
}

// isOnlyAdded reports whether a pool is new, and gets no key that clients of this proxy have written elsewhere so far.
func isOnlyAdded(now, next *config.Config, pool string) bool {
	isRouted := slices.ContainsFunc(next.Routes, func(r config.Route) bool { return r.Pool == pool })
	if now.Pools[pool] != nil || isRouted || next.PoolFor("") == pool || now.FreesQuorumKeys(next) {
		return false
	}
	for _, old := range now.KeyListeners() {
		stays := func(l config.Listener) bool { return config.SameAddress(l.Address, old.Address) && l.Pool != pool }
		if !slices.ContainsFunc(next.Listeners, stays) {
			return false
		}
	}
	names := next.SentinelNames()
	for name := range now.SentinelNames() {
		if i, stays := names[name]; stays && next.Listeners[i].Pool == pool {
			return false
		}
	}
	return true
}
