package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// NeedsRestart is called for a change that c.Changes(next) has returned. It returns "" if a reload can make this change.
// Otherwise, it returns advice for the operator, such as "restart Ringmain to change the pool".
func (c *Config) NeedsRestart(next *Config, change Change) string {
	if next.FollowsFromURLs() { // a follower needs no store
		return ""
	}
	if c.changesTopologyQuorum(change) {
		return "restart Ringmain to change the quorum on which proxies agree about rerouting"
	}
	switch change.reload.mode {
	case reloadRestart:
		return "restart Ringmain to change " + change.reload.subject
	case reloadRefuge, reloadManaged, reloadOutage:
		if c.Topology.Shared() && !c.changesInPlace(next, change) {
			return "stop all proxies that share this pool, change the setting in all their files, and start them again"
		}
	case reloadRoutes:
		if c.PoolFor("") != "" && next.PoolFor("") == "" {
			return "restart Ringmain to remove the route for keys that match no prefix"
		}
	}
	return "" // Ringmain can replace whole pools, see ReplacedPools
}

// keepsMarkers reports whether a pool that is in both configurations has the same markers in both, or none in either.
func (c *Config) keepsMarkers(next *Config, pool string) bool {
	before, after := c.Pools[pool], next.Pools[pool]
	return SameRefuge(before, after) || !before.IsManaged() && !after.IsManaged()
}

// poolOf returns the name of the pool to which a changed setting belongs.
func poolOf(change Change) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(change.Path, "pools."), ".")
	return name
}

// changesInPlace reports whether a reload can make a change while the pool keeps its connections. The change must be about
// a setting of a pool that is in both configurations.
func (c *Config) changesInPlace(next *Config, change Change) bool {
	before, after := c.Pools[poolOf(change)], next.Pools[poolOf(change)]
	switch change.reload.mode {
	case reloadLive:
		return true
	case reloadLiveUnlessManaged:
		return !before.IsManaged()
	case reloadAccess:
		return keepsConnections(before, after)
	case reloadOutage:
		return !before.Reroutes() && !after.Reroutes() // fail and wait only concern the clients of this proxy
	case reloadManaged:
		return c.keepsMarkers(next, poolOf(change))
	case reloadHashing:
		return c.Topology.Shared() && SameRefuge(before, after) // the plan has them
	case reloadNodes:
		return before.ServersCanChange() && after.ServersCanChange() || c.Topology.Shared() && before.IsManaged() && after.IsManaged()
	}
	return false
}

// ReplacedPools returns the names of the pools that a reload with the configuration next replaces. These pools are in both
// configurations, but have settings that cannot change while the connections to their servers stay open.
func (c *Config) ReplacedPools(next *Config) map[string]bool {
	replaced := map[string]bool{}
	for _, change := range c.Changes(next) {
		if name := poolOf(change); strings.HasPrefix(change.Path, "pools.") && c.Pools[name] != nil && next.Pools[name] != nil && !c.changesInPlace(next, change) {
			replaced[name] = true
		}
	}
	for name, before := range c.Pools { // as with reloadHashing
		if after := next.Pools[name]; after != nil && after.Databases != before.Databases && !c.Topology.Shared() {
			replaced[name] = true
		}
	}
	return replaced
}

// ChangesOnlyLayout reports whether a managed pool could keep its connections in a reload, but for its nodes and hash settings.
func (c *Config) ChangesOnlyLayout(next *Config, pool string) bool {
	before, after := c.Pools[pool], next.Pools[pool]
	if before == nil || after == nil || !before.IsManaged() || !after.IsManaged() {
		return false
	}
	return !slices.ContainsFunc(c.Changes(next), func(change Change) bool {
		if !strings.HasPrefix(change.Path, "pools.") || poolOf(change) != pool {
			return false
		}
		return change.reload.mode != reloadNodes && change.reload.mode != reloadHashing && !c.changesInPlace(next, change)
	})
}

// CheckUpgrade returns an error if a new process must not take over with the configuration next, because a pool begins or ceases to
// be managed: only a reload hands over the state of its servers.
func (c *Config) CheckUpgrade(next *Config) error {
	for name := range next.Pools {
		if c.HandsOver(next, name) && next.Pools[name].ByCluster() {
			return fmt.Errorf("pools.%s: the keys cannot move to a Redis Cluster during an upgrade: run ringmain reload first", name)
		}
		if old := c.Pools[name]; old != nil && !c.keepsMarkers(next, name) && !c.Topology.Shared() {
			return fmt.Errorf("pools.%s: managed, on_node_down and refuge_database cannot change during an upgrade: run ringmain reload first", name)
		}
	}
	return nil
}

// PoolFor returns the pool that the routes select for a key that consists only of the given prefix. All longer keys with
// this prefix are in the same pool, unless a route with a longer prefix matches them. PoolFor returns "" if there are
// several pools and no routes, so that each listener selects its pool.
func (c *Config) PoolFor(prefix string) string {
	longest, pool := -1, ""
	for _, r := range c.Routes {
		if len(r.Prefix) > longest && strings.HasPrefix(prefix, r.Prefix) {
			longest, pool = len(r.Prefix), r.Pool
		}
	}
	if len(c.Routes) == 0 && len(c.Pools) == 1 {
		for name := range c.Pools {
			pool = name
		}
	}
	return pool
}

// GainingPools returns the names of the pools that get additional keys if Ringmain replaces c by next. Such a key was in
// another pool before, or on another server of the same pool, or no client could use it. The servers of these pools may
// have old copies of the additional keys. If keys only move between the servers of a managed pool, this pool is not in the
// result, because it deletes old copies itself. The names are in alphabetical order.
func (c *Config) GainingPools(next *Config) []string {
	gains := map[string]bool{}
	for name, p := range next.Pools {
		old := c.Pools[name]
		gains[name] = old == nil || !SamePlacement(old, p) && !(old.IsManaged() && p.IsManaged())
	}
	for _, r := range slices.Concat(c.Routes, next.Routes, []Route{{}}) { // the empty Route stands for keys that match no prefix
		if to := next.PoolFor(r.Prefix); to != "" && to != c.PoolFor(r.Prefix) {
			gains[to] = true
		}
	}
	for _, l := range next.KeyListeners() {
		if slices.ContainsFunc(c.KeyListeners(), func(old Listener) bool { return old.Pool == l.Pool }) {
			continue
		}
		for name := range next.Pools { // before, no listener was bound to l.Pool, so perhaps no client could use these keys
			gains[name] = gains[name] || l.Pool == "" || l.Pool == name
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(gains)), func(name string) bool { return !gains[name] })
}

// SamePlacement reports whether two versions of a pool store every key on the same server, in the same database.
func SamePlacement(a, b *Pool) bool {
	return SameNodes(a, b) && sameDiscovery(a, b) && a.Database == b.Database && SameHashing(a, b) && slices.Equal(a.Shares, b.Shares) &&
		(b.IsManaged() || a.AnchorName() == b.AnchorName()) // a managed pool keeps its anchor
}

// sameDiscovery reports whether two versions of a pool find their servers in the same way.
func sameDiscovery(a, b *Pool) bool {
	return a.Discovery == b.Discovery && a.DNS.Server == b.DNS.Server && slices.Equal(a.Sentinel.Addresses, b.Sentinel.Addresses) &&
		slices.EqualFunc(a.Nodes, b.Nodes, func(a, b Node) bool { return a.Master == b.Master })
}

// SameNodes reports whether two pools have the same nodes in the same order. It compares their names, addresses and
// weights, but not their replicas.
func SameNodes(a, b *Pool) bool {
	return slices.EqualFunc(a.Nodes, b.Nodes, func(a, b Node) bool { return a.Name == b.Name && a.Endpoint() == b.Endpoint() && a.Weight == b.Weight })
}

// HasServer reports whether the pool has a server with the same name and address as n.
func (p *Pool) HasServer(n Node) bool {
	return slices.ContainsFunc(p.Nodes, func(own Node) bool { return own.Name == n.Name && own.Endpoint() == n.Endpoint() })
}

// ServerPasswords returns all passwords with which Ringmain logs in to servers. The keys are the paths of the
// configuration sections with these passwords, such as pools.main.auth.
func (c *Config) ServerPasswords() map[string]Secret {
	all := map[string]Secret{"topology.etcd.auth": c.Topology.Etcd.Auth.Password, "topology.zookeeper.auth": c.Topology.ZooKeeper.Auth.Password}
	for name, p := range c.Pools {
		all["pools."+name+".auth"], all["pools."+name+".sentinel.auth"] = p.Auth.Password, p.Sentinel.Auth.Password
		for _, s := range p.Addresses {
			if s.OwnAuth {
				all[s.Path(name)+".auth"] = s.Auth.Password
			}
		}
	}
	for name, q := range c.Quorums {
		all["quorums."+name+".auth"] = q.Auth.Password
	}
	return all
}
