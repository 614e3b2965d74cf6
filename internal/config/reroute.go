package config

import (
	"fmt"
	"maps"
	"slices"
)

const (
	reroute = "reroute"
	wait    = "wait"
)

// whenDown has the values of the setting on_node_down, and whenBack those of on_node_return. The first value is the
// default.
var (
	whenDown = [...]string{"fail", wait, reroute}
	whenBack = [...]string{"invalidate", "flush"}
)

// Reroutes reports whether other servers take over the keys of a server that is down.
func (p *Pool) Reroutes() bool { return p.OnNodeDown == reroute }

// MaxWait returns how long a command waits for a server that is down, or 0 if it fails at once. In all other respects,
// on_node_down: wait is the same as fail.
func (p *Pool) MaxWait() Duration {
	switch p.OnNodeDown {
	case wait:
		return p.Timeouts.Wait
	case reroute:
		return p.Timeouts.Reroute
	}
	return 0
}

// heedOwnChecks turns health.reroute_after off where the file says instead when a server is down.
func (d *decoder) heedOwnChecks(c *Config) {
	for name, p := range c.Pools {
		isGiven := func(key string) bool { return d.given[join("pools", name)+".health."+key] }
		if p != nil && !isGiven("reroute_after") && slices.ContainsFunc([]string{"interval", "timeout", "fall"}, isGiven) {
			p.Health.RerouteAfter = 0
		}
	}
}

// MaxDown returns the maximum number of servers that can be out of use at the same time, in a pool that reroutes.
func (p *Pool) MaxDown() int { return p.MaxDownOf(len(p.Nodes)) }

// MaxDownOf is MaxDown for a list of n servers. It is 0 unless the pool reroutes.
func (p *Pool) MaxDownOf(n int) int {
	if !p.Reroutes() {
		return 0
	}
	return n * p.Health.MaxDownPercent / 100
}

// MaxDownInFleet is MaxDown for a fleet whose plan has n servers with keys. Each proxy needs a majority of them.
func (p *Pool) MaxDownInFleet(n int) int { return min(p.MaxDownOf(n), (n-1)/2) }

// rerouting checks the settings for rerouting in all pools. It also reports each server that is both in a pool that
// reroutes and in another pool.
func (v *validator) rerouting(c *Config) {
	for _, name := range slices.Sorted(maps.Keys(c.Pools)) {
		p, path := c.Pools[name], join("pools", name)
		switch {
		case p == nil:
		case p.Reroutes():
			v.checkReroutingPool(path, p, &c.Topology)
		case !slices.Contains(whenDown[:], p.OnNodeDown): // already reported
		default:
			if v.checkFailingPool(path, p); p.Managed {
				v.checkManagedPool(path, p, &c.Topology)
			}
		}
	}
	v.ownServers(c.Pools)
}

// SameRefuge reports whether two versions of a pool are managed and use the same refuge. Only then are the markers of the earlier version
// valid for the later one.
func SameRefuge(a, b *Pool) bool {
	return a.IsManaged() && b.IsManaged() && a.Refuge() == b.Refuge()
}

// CheckEndOfRerouting returns an error if a pool would cease to be managed and get other keys at the same time. While the pool is managed, it is
// not known which copies of keys are old. gaining has the names of the pools that get other keys, see GainingPools.
func (c *Config) CheckEndOfRerouting(next *Config, gaining []string) error {
	for _, name := range gaining {
		switch before, after := c.Pools[name], next.Pools[name]; {
		case before == nil || !before.IsManaged() || after.IsManaged() || c.HandsOver(next, name):
		case after.ByCluster() && !c.Topology.Shared():
			return fmt.Errorf("pools.%s.managed: must be true until the keys have moved to the Redis Cluster", name)
		case !before.Reroutes():
			return fmt.Errorf("pools.%s.managed: the pool must not get other keys in the same reload. First reload the other changes of nodes, routes and so on, and then this one", name)
		default:
			return fmt.Errorf("pools.%s.on_node_down: the pool must not get other keys in the same reload. First reload the other changes of nodes, routes and so on, and then this one", name)
		}
	}
	return nil
}

// checkFailingPool checks a pool with on_node_down: fail or wait. Such a pool must have no settings for rerouting.
func (v *validator) checkFailingPool(path string, p *Pool) {
	unused := DefaultPool()
	if p.OnNodeReturn != unused.OnNodeReturn {
		v.problem(path+".on_node_return", "is only allowed with on_node_down: reroute")
	}
	if p.RefugeDatabase != unused.RefugeDatabase {
		v.problem(path+".refuge_database", "is only allowed with on_node_down: reroute")
	}
}

// checkReroutingPool checks the settings of a pool with on_node_down: reroute.
func (v *validator) checkReroutingPool(path string, p *Pool, t *Topology) {
	if !t.SoleProxy && !t.Shared() {
		v.problem(path+".on_node_down", "reroute requires topology.sole_proxy: true, which confirms that no other proxy and no client connects to the pool's servers; otherwise, clients could read old values. Several proxies need a topology.store that they share")
	}
	v.oneOf(path+".on_node_return", &p.OnNodeReturn, whenBack[:]...)
	inRange(v, path+".refuge_database", p.RefugeDatabase, 1, maxDatabase)
	if p.Embedded != 0 {
		v.problem(path+".embedded", "must be left out with on_node_down: reroute: embedded servers only fail together with Ringmain; use nodes")
	}
	if p.Discovery != "static" {
		why := "Redis Sentinel already replaces failed servers; leave on_node_down out"
		if p.ByDNS() {
			why = "with DNS, keys also move when servers change, so Ringmain cannot know which values are old; list the servers in nodes, and leave discovery out"
		}
		if p.ByCluster() {
			why = "a Redis Cluster replaces failed servers by their replicas; leave on_node_down out"
		}
		v.problem(path+".discovery", "must be static with on_node_down: reroute: %s", why)
	}
	if p.Database != 0 {
		v.problem(path+".database", "must be 0 with on_node_down: reroute, is %d: rerouted databases keep their numbers for clients; leave it out, as the pool has its servers to itself", p.Database)
	}
	if p.Reads != "primary" {
		v.problem(path+".reads", "must be primary with on_node_down: reroute: replicas may still have deleted keys; add them to the pool as empty servers, or use on_node_down: fail")
	}
	for i := range p.Nodes {
		if len(p.Nodes[i].Replicas) > 0 {
			v.problem(fmt.Sprintf("%s.nodes[%d].replicas", path, i), "must be left out with on_node_down: reroute: replicas answer no reads there; add them to the pool as empty servers, or use on_node_down: fail")
		}
	}
}

// ownServers checks that each managed pool has its servers for itself. No other pool may use these servers, and
// the pool must not list the same server twice, not even with two different addresses. Otherwise, Ringmain could delete
// keys that are still needed.
func (v *validator) ownServers(pools map[string]*Pool) {
	type server struct {
		path, pool, address string
		managed             bool
	}
	first := map[string]server{}
	for _, name := range slices.Sorted(maps.Keys(pools)) {
		p := pools[name]
		if p == nil {
			continue
		}
		p.eachAddress(join("pools", name), func(path, text string) {
			a, err := splitAddress(text)
			if err != nil {
				return
			}
			s := server{path, name, a.String(), p.IsManaged()}
			other, taken := first[a.server()]
			switch {
			case !taken:
				first[a.server()] = s
			case !s.managed && !other.managed: // two other pools can have the same server
			case s.pool != other.pool:
				v.problem(path, "is also a server of pool %q (%s): %s must be the only user of its servers; give each pool its own", other.pool, other.path, kindOf(p, pools[other.pool]))
			case s.address != other.address: // equal addresses are already reported
				v.problem(path, "is the same server as %s", other.path)
			}
		})
	}
}

// kindOf names the kind of the managed one among two pools.
func kindOf(a, b *Pool) string {
	if a.Reroutes() || b.Reroutes() {
		return "a pool that reroutes"
	}
	return "a managed pool"
}

// server returns a text that identifies the server at an address. If two addresses probably lead to the same server,
// the result is the same. For example, 127.0.0.1, ::1 and localhost have the same result.
func (a address) server() string {
	if a.ip.IsValid() && (a.ip.IsUnspecified() || a.ip.Is6() && a.ip.IsLoopback()) {
		a.host = "localhost"
	}
	return a.String()
}

// rerouteWarnings warns about settings that prevent rerouting, and about those for it that have no effect.
func (v *validator) rerouteWarnings(path string, p *Pool, t *Topology) {
	if after := p.Health.RerouteAfter; after != 0 && after != DefaultPool().Health.RerouteAfter && (!p.Reroutes() || p.MaxWait() == 0) {
		v.problem(path+".health.reroute_after", "has no effect without on_node_down: reroute, or with timeouts.reroute: 0s")
	}
	switch n := len(p.Nodes); {
	case !p.Reroutes() && p.Health.MaxDownPercent != DefaultPool().Health.MaxDownPercent:
		v.problem(path+".health.max_down_percent", "has no effect without on_node_down: reroute")
	case n == 2 && t.Shared() && p.Reroutes():
		v.problem(path+".nodes", "are 2: %s", BothMustAnswer)
	case !p.Reroutes():
	case n == 1:
		v.problem(path+".on_node_down", "reroute has no effect in a pool with one server")
	case n > 1 && p.MaxDown() == 0:
		v.problem(path+".health.max_down_percent", "is %d, so none of %d nodes may be out: no keys are rerouted", p.Health.MaxDownPercent, n)
	}
}
