package follow

import (
	"net"
	"slices"
	"sync"

	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/serverinfo"
)

// maxReordered is the largest number of nodes for which Dissenter tries all orders.
const maxReordered = 7

// Dissenter returns a function for a configuration that continues sidecars from URLs: its only pool is durable, and has nodes that are named
// by their addresses. For any other, the result is nil.
//
// The function takes a reply to CLIENT LIST, and returns the host of a proxy whose badge shows another placement than this pool would have
// if it were not managed, or "". untold is set if a proxy has no badge, other than the one with the incarnation own. Any goroutine may call it.
func Dissenter(cfg *config.Config, own string) func(clientList string) (host string, untold bool) {
	name := config.InlinePool
	if len(cfg.URLs) > 0 {
		name = cfg.OnlyPool()
	}
	p := cfg.Pools[name]
	isNamed := func(n config.Node) bool { return n.Name != n.Address }
	if len(cfg.Pools) != 1 || p == nil || !p.MayReplicate() || slices.ContainsFunc(p.Nodes, isNamed) {
		return nil
	}
	same := sync.OnceValue(func() map[string]bool { return unmanagedPlacements(cfg, name) })
	return func(clientList string) (string, bool) {
		for client := range serverinfo.Clients(clientList) {
			if b := badgeOf(peers.Parse(client.Name)); b.Placement == "" || same()[b.Placement] {
				continue
			}
			if host, _, err := net.SplitHostPort(client.Address); err == nil {
				return host, false
			}
			return client.Address, false
		}
		badges := BadgesIn(clientList, own)
		return "", slices.ContainsFunc(ProxiesIn(clientList), func(proxy string) bool {
			return proxy != own && proxy != peers.FollowerName && badges[proxy].Placement == ""
		})
	}
}

// unmanagedPlacements returns the results of PlacementOf for the configuration without a managed pool. They include the order of the nodes,
// which does not matter in a ring. A sidecar may also have no patterns, because the plan then makes it refuse their keys.
func unmanagedPlacements(cfg *config.Config, name string) map[string]bool {
	plain, pool := *cfg, *cfg.Pools[name]
	plain.Pools = map[string]*config.Pool{name: &pool}
	pool.Managed = false
	pool.Nodes = slices.Clone(pool.Nodes)
	patternless := plain
	patternless.Locks, patternless.Counters = nil, nil
	placements := map[string]bool{}
	add := func() { placements[PlacementOf(&plain)], placements[PlacementOf(&patternless)] = true, true }
	if add(); pool.Distribution == "ring" && len(pool.Nodes) <= maxReordered {
		eachOrder(pool.Nodes, add)
	}
	return placements
}

// eachOrder puts the nodes into each of their orders, and calls f.
func eachOrder(nodes []config.Node, f func()) {
	if len(nodes) < 2 {
		f()
		return
	}
	for i := range nodes {
		nodes[0], nodes[i] = nodes[i], nodes[0]
		eachOrder(nodes[1:], f)
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
}
