package layout

import (
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/discovery"
	"ringmain/router"
)

// Routes returns the routes of a configuration. If a configuration has only one pool, it needs no routes, because all keys
// go to this pool. In this case, Routes returns a route to this pool.
func Routes(cfg *config.Config) (routes []router.Route) {
	if len(cfg.Routes) == 0 && cfg.PoolFor("") != "" {
		return []router.Route{{Pool: cfg.PoolFor("")}}
	}
	for _, r := range cfg.Routes {
		routes = append(routes, router.Route{Prefix: r.Prefix, Pool: r.Pool})
	}
	return routes
}

// Placement converts the pools and the routes of a valid configuration to the types of package
// router. The pools are sorted by name. In the result, embedded servers have no addresses. If
// Ringmain finds the servers of a pool with DNS or a Redis Cluster, these servers are not known
// yet. In the result, such a pool has one server without an address.
func Placement(cfg *config.Config) (pools []router.Pool, routes []router.Route) {
	for _, name := range slices.Sorted(maps.Keys(cfg.Pools)) {
		pools = append(pools, poolOf(name, cfg.Pools[name]))
	}
	return pools, Routes(cfg)
}

// poolOf converts one pool, see Placement.
func poolOf(name string, p *config.Pool) router.Pool {
	pool := router.Pool{Name: name, HashTag: p.HashTag, Database: int32(p.Database), Distribution: p.Distribution, Hash: p.Hash}
	if p.Spread != nil {
		pool.Spread = &router.Spread{Prefixes: p.Spread, Anchor: p.Anchor}
	}
	if p.ByDNS() || p.ByCluster() {
		pool.Slots, pool.Cluster = discovery.MaxAddresses, p.ByCluster()
		pool.Servers = []router.Server{{Name: p.Nodes[0].Name, Weight: 1}}
		return pool
	}
	if p.Reroutes() {
		pool.Refuge, pool.Databases = int32(p.RefugeDatabase), p.Databases
	}
	pool.Servers = FromFile(p).Placed()
	for _, s := range p.Shares {
		pool.Shares = append(pool.Shares, router.Share(s))
	}
	return pool
}

// FromFile returns the servers and replicas that the configuration of a pool lists. Embedded servers and those of Sentinel have no
// addresses.
func FromFile(p *config.Pool) (w Wanted) {
	w.Spare = spareSlots
	for i := range p.Embedded {
		w.Servers = append(w.Servers, Server{Name: fmt.Sprintf("embedded-%d", i+1), Weight: 1})
	}
	for i, n := range p.Nodes {
		w.Servers = append(w.Servers, Server{Name: n.Name, Address: n.Address, Weight: n.Weight})
		for k, address := range n.Replicas {
			w.Replicas = append(w.Replicas, Replica{Name: n.ReplicaName(k), Address: address, Primary: i})
		}
	}
	return w
}
