package config

import "slices"

// A configuration from URLs has no say in how its servers are used. If they have the plan of a fleet, it gives way to that of a
// follower.

// SeeksPlan reports whether the configuration is from URLs, and places keys in its own way only as long as its servers have no plan.
func (c *Config) SeeksPlan() bool {
	return len(c.URLs) > 0 && !c.Topology.Shared() && !c.Pools[c.OnlyPool()].ByCluster()
}

// OnlyPool returns the name of the pool in a configuration from URLs.
func (c *Config) OnlyPool() string { return c.PoolFor("") }

// Follows reports whether this proxy only follows the plans of a fleet.
func (t *Topology) Follows() bool { return t.Store == followStore }

// FollowsFromURLs reports whether the configuration is a result of Following.
func (c *Config) FollowsFromURLs() bool { return len(c.URLs) > 0 && c.Topology.Follows() }

// Following returns the follower that takes the place of a configuration for which SeeksPlan is true. pool is its only pool with the
// nodes and hash settings of the plan. name is what the fleet calls it, and refuge is as from Pool.Refuge.
func (c *Config) Following(name string, pool *Pool, refuge int) *Config {
	if !isName(name) {
		name = InlinePool
	}
	pool = pool.Static(refuge)
	pool.Shares = nil
	pool.FromPlan = true
	if refuge == 0 {
		pool.Managed = true
		pool.OnNodeDown = wait // the plan can get replicas at any time
	}
	follower := *c
	follower.Warnings = slices.DeleteFunc(slices.Clone(c.Warnings), func(w Problem) bool { return w == unusedReplicas })
	follower.Topology.Store = followStore
	follower.Pools = map[string]*Pool{name: pool}
	return &follower
}
