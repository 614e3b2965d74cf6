package config

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// restarts has the settings that a reload cannot change. path matches the paths of these settings, and advice tells the
// operator what to do.
var restarts = []struct {
	path   *regexp.Regexp
	advice string
}{
	{regexp.MustCompile(`^loops$`), "restart Ringmain to change the number of event loops"},
	{regexp.MustCompile(`^topology\.`), "restart Ringmain to change how proxies agree on rerouting"},
}

// refuges matches the paths of settings that all proxies must change at the same time if they reroute together.
var refuges = regexp.MustCompile(`^pools\.[^.]+\.(managed|on_node_down|refuge_database)$`)

// serverPasswords matches the paths of the passwords with which Ringmain logs in to servers. Config.ServerPasswords
// returns these passwords.
var serverPasswords = regexp.MustCompile(`\.auth\.(previous_)?password(_file|_env)?$`)

var (
	// changeablePools matches the paths of settings that a reload can change in a pool while its connections stay open. For pools
	// that reroute, see nearCaches.
	changeablePools = regexp.MustCompile(`^pools\.[^.]+\.((auth|timeouts|health|near_cache)\.|hedge\b)`)
	// nearCaches matches the paths of settings that a reload can change in a pool that reroutes while its connections stay open.
	nearCaches = regexp.MustCompile(`^pools\.[^.]+\.near_cache\.`)
	// changeableNodes matches the paths of the lists of servers, and of min_copies. For some pools, a reload can change them while the connections
	// stay open, see changesInPlace.
	changeableNodes = regexp.MustCompile(`^pools\.([^.]+)\.(nodes|min_copies)\b`)
	zoneSettings    = regexp.MustCompile(`^pools\.[^.]+\.zones\b`)
	hashSettings    = regexp.MustCompile(`^pools\.[^.]+\.(distribution|hash|hash_tag|spread)$`)
	// wholePool matches the path of a whole pool. There is a Change with this path if the pool is only in one of the two
	// configurations.
	wholePool = regexp.MustCompile(`^pools\.([^.]+)$`)
)

// NeedsRestart is called for a change from c to the configuration next. It returns "" if a reload can make this change.
// Otherwise, it returns advice for the operator, such as "restart Ringmain to change the pool".
func (c *Config) NeedsRestart(next *Config, change Change) string {
	if serverPasswords.MatchString(change.Path) || next.FollowsFromURLs() { // a follower needs no store
		return ""
	}
	if c.changesTopologyQuorum(change) {
		return "restart Ringmain to change the quorum on which proxies agree about rerouting"
	}
	if c.onlyChangesWaiting(next, change) {
		return ""
	}
	if change.Path == "topology.sole_proxy" { // only confirms something
		return ""
	}
	if refuges.MatchString(change.Path) && c.Topology.Shared() && !(strings.HasSuffix(change.Path, ".managed") && c.keepsMarkers(next, poolOf(change))) {
		return "stop all proxies that share this pool, change the setting in all their files, and start them again"
	}
	if (strings.HasPrefix(change.Path, "routes") || wholePool.MatchString(change.Path)) && c.PoolFor("") != "" && next.PoolFor("") == "" {
		return "restart Ringmain to remove the route for keys that match no prefix"
	}
	for _, r := range restarts {
		if r.path.MatchString(change.Path) {
			return r.advice
		}
	}
	return "" // Ringmain can replace whole pools, see ReplacedPools
}

// onlyChangesWaiting reports whether a change is one between on_node_down: fail and wait, or of timeouts.wait. It only concerns
// the clients of this proxy.
func (c *Config) onlyChangesWaiting(next *Config, change Change) bool {
	name := poolOf(change)
	switch change.Path {
	case "pools." + name + ".timeouts.wait":
		return true
	case "pools." + name + ".on_node_down":
		return !c.Pools[name].Reroutes() && !next.Pools[name].Reroutes()
	}
	return false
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
	switch {
	case strings.HasPrefix(change.Path, "pools."+poolOf(change)+".addresses["):
		return keepsConnections(before, after)
	case serverPasswords.MatchString(change.Path), strings.HasSuffix(change.Path, ".strict_keys"), strings.Contains(change.Path, ".moves.") && !changeableNodes.MatchString(change.Path):
		return true
	case c.onlyChangesWaiting(next, change), zoneSettings.MatchString(change.Path):
		return true
	case strings.HasSuffix(change.Path, ".split_transactions"), strings.HasSuffix(change.Path, ".allow_config_set"):
		return true
	case change.Path == "pools."+poolOf(change)+".hand_over":
		return true
	case change.Path == "pools."+poolOf(change)+".managed":
		return c.keepsMarkers(next, poolOf(change))
	case hashSettings.MatchString(change.Path):
		return c.Topology.Shared() && SameRefuge(before, after) // the plan has them
	case changeableNodes.MatchString(change.Path):
		return before.ServersCanChange() && after.ServersCanChange() || c.Topology.Shared() && before.IsManaged() && after.IsManaged()
	case before.IsManaged(): // the rerouter and its connections keep their settings
		return nearCaches.MatchString(change.Path)
	}
	return changeablePools.MatchString(change.Path)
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
		return !changeableNodes.MatchString(change.Path) && !hashSettings.MatchString(change.Path) && !c.changesInPlace(next, change)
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
