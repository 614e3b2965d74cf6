package simtest

import (
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/config"
	"ringmain/router"
)

// The first of these pools is the default pool at the start. Their servers can be the same.
var reloadPools = []string{"main", "other"}

// One listener is bound to the pool boundPool. Only its clients use the keys that begin with boundPrefix.
const (
	boundPool   = "other"
	boundPrefix = "p:"
)

// reloadDistributions are the distributions whose tables are small, so that they are quick to build.
var reloadDistributions = []string{"modula", "jump"}

// identities returns a text for each node that identifies the server.
func identities(nodes []config.Node) (list []string) {
	for _, n := range nodes {
		list = append(list, n.Name+"\n"+n.Address)
	}
	return list
}

// keyHome says where a key is stored.
type keyHome struct {
	address  string
	database int
}

// homeOf returns the home of a key for the clients that use it: those of the listener with a pool, or all others.
func homeOf(placed *router.Snapshot, key string) keyHome {
	return homeFor(placed, key, strings.HasPrefix(key, boundPrefix))
}

// homeFor returns the home of a key for the clients of the listener with a pool, or for all others.
func homeFor(placed *router.Snapshot, key string, bound bool) keyHome {
	scope := router.ByRoutes
	if bound {
		scope, _ = placed.ScopeOf(boundPool)
	}
	place := placed.Home(scope, []byte(key))
	return keyHome{placed.Servers[place.Server].Address, int(place.Database)}
}

// poolOf returns the pool of a key for the clients that use it.
func poolOf(placed *router.Snapshot, key string) string {
	if strings.HasPrefix(key, boundPrefix) {
		return boundPool
	}
	return placed.Servers[placed.Home(router.ByRoutes, []byte(key)).Server].Pool
}

// routerPool converts the settings of a pool for package router.
func routerPool(name string, p *config.Pool) router.Pool {
	pool := router.Pool{Name: name, HashTag: p.HashTag, Database: int32(p.Database), Distribution: p.Distribution, Hash: p.Hash, KeepOrder: true}
	for _, n := range p.Nodes {
		pool.Servers = append(pool.Servers, router.Server{Name: n.Name, Address: n.Address, Weight: n.Weight})
	}
	return pool
}

// routerRoutes converts the routes for package router.
func routerRoutes(cfg *config.Config) (routes []router.Route) {
	for _, r := range cfg.Routes {
		routes = append(routes, router.Route{Prefix: r.Prefix, Pool: r.Pool})
	}
	return routes
}

// placedBy returns a snapshot with the homes that keys have in a configuration. Its server slots differ from those of the
// proxy.
func placedBy(cfg *config.Config) *router.Snapshot {
	var pools []router.Pool
	for _, name := range reloadPools {
		pools = append(pools, routerPool(name, cfg.Pools[name]))
	}
	placed, err := router.New(1, pools, routerRoutes(cfg))
	if err != nil {
		panic(err)
	}
	return placed
}

// withPool returns a copy of a configuration in which one pool has other settings.
func withPool(cfg *config.Config, name string, change func(*config.Pool)) *config.Config {
	next, pool := *cfg, *cfg.Pools[name]
	pool.Nodes = slices.Clone(pool.Nodes)
	change(&pool)
	next.Pools = map[string]*config.Pool{name: &pool}
	for _, other := range reloadPools {
		if other != name {
			next.Pools[other] = cfg.Pools[other]
		}
	}
	return &next
}

// otherPlacement returns the current configuration with random changes to the pools and routes.
func (r *reloader) otherPlacement() *config.Config {
	rng, next := r.w.Rand(), r.settings
	for _, name := range reloadPools {
		if rng.IntN(2) == 0 {
			next = withPool(next, name, r.changeNodes)
		}
		if rng.IntN(3) == 0 {
			next = withPool(next, name, r.changeSettings)
		}
	}
	if rng.IntN(4) == 0 {
		anyPool := func() string { return reloadPools[rng.IntN(len(reloadPools))] }
		changed := *next
		changed.Routes = []config.Route{{Pool: anyPool()}}
		for _, prefix := range []string{"k1", "n", "{t1}"} {
			if rng.IntN(4) == 0 {
				changed.Routes = append(changed.Routes, config.Route{Prefix: prefix, Pool: anyPool()})
			}
		}
		next = &changed
	}
	return next
}

// changeSettings changes a setting that Ringmain can only change by replacing the pool.
func (r *reloader) changeSettings(p *config.Pool) {
	rng := r.w.Rand()
	switch rng.IntN(4) {
	case 0:
		p.Hash = config.Hashes()[rng.IntN(len(config.Hashes()))]
	case 1:
		p.Distribution = reloadDistributions[rng.IntN(len(reloadDistributions))]
		for i := range p.Nodes {
			p.Nodes[i].Weight = 1 // jump supports no others
		}
	default:
		p.Database = rng.IntN(reloadDatabases)
	}
}

// changeNodes makes one or two random changes to the nodes of a pool.
func (r *reloader) changeNodes(p *config.Pool) {
	rng := r.w.Rand()
	unusedName := func() string {
		for {
			name := string(rune('a' + rng.IntN(reloadServers+1)))
			if !slices.ContainsFunc(p.Nodes, func(n config.Node) bool { return n.Name == name }) {
				return name
			}
		}
	}
	unusedAddress := func() string {
		for _, i := range rng.Perm(len(r.servers)) {
			if address := r.servers[i].Address(); !slices.ContainsFunc(p.Nodes, func(n config.Node) bool { return n.Address == address }) {
				return address
			}
		}
		return ""
	}
	for range 1 + rng.IntN(2) {
		i := rng.IntN(len(p.Nodes))
		address := unusedAddress()
		switch kind := rng.IntN(6); {
		case kind <= 1 && address != "":
			p.Nodes = slices.Insert(p.Nodes, i, config.Node{Name: unusedName(), Address: address, Weight: 1})
		case kind <= 2 && len(p.Nodes) > 1:
			p.Nodes = slices.Delete(p.Nodes, i, i+1)
		case kind == 3 && address != "":
			p.Nodes[i].Address = address
		case kind == 4:
			p.Nodes[i].Name = unusedName() // another name for the same process
		case p.Distribution == "jump":
			p.Nodes[0], p.Nodes[i] = p.Nodes[i], p.Nodes[0]
		default:
			p.Nodes[i].Weight = 1 + p.Nodes[i].Weight%3
		}
	}
}

// describe returns the pools and routes of a configuration for the trace.
func describe(cfg *config.Config) string {
	text := ""
	for _, name := range reloadPools {
		p := cfg.Pools[name]
		text += fmt.Sprintf("%s: %s %s, database %d, %q; ", name, p.Hash, p.Distribution, p.Database, identities(p.Nodes))
	}
	return text + fmt.Sprintf("routes %v", cfg.Routes)
}
