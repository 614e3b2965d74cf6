package config

import (
	"cmp"
	"slices"
)

// This file has the names that listeners get without sentinel_names. Adding something to a file must not take them away, not even after
// a restart, so they depend on nothing but the file.

// usualPoolName is the name of the first pool in all generated files.
const usualPoolName = "main"

// addKeptNames adds to chosenNames those that listeners would have had before others were added.
func (c *Config) addKeptNames(names map[string]int) {
	byPool := c.listenersByPool()
	for named, variants := range c.variantsOf(names) {
		pool := c.poolOfListener(c.Listeners[named])
		if k, found := variants[VariantTLS]; found && has(byPool, pool) && byPool[pool] == k {
			byPool[pool] = named // which sends clients with TLS on to k
		}
	}
	for pool, i := range byPool {
		if !has(names, pool) {
			names[pool] = i
		}
	}
	if i, found := byPool[c.originalPool(byPool)]; found && !has(names, usualMasterName) {
		names[usualMasterName] = i
	}
}

// originalPool returns the pool that the others were most likely added to. byPool is from listenersByPool.
func (c *Config) originalPool(byPool map[string]int) string {
	var served []string
	for _, l := range c.Listeners {
		if l.canBeNamed() {
			served = append(served, c.poolOfListener(l))
		}
	}
	for _, pool := range []string{c.PoolFor(""), usualPoolName} {
		if slices.Contains(served, pool) {
			return pool
		}
	}
	for _, pool := range c.PoolOrder { // a cache, or a pool with names of its own, needs the first listener, too
		if p := c.Pools[pool]; slices.Index(served, pool) == 0 || has(byPool, pool) && p != nil && !p.Reroutes() {
			return pool
		}
	}
	return ""
}

// listenersByPool returns the index of the best listener without sentinel_names for each pool that has one.
func (c *Config) listenersByPool() map[string]int {
	best, ranks := map[string]int{}, map[string]int{}
	for i, l := range c.Listeners {
		if !l.canBeNamed() || len(l.SentinelNames) > 0 {
			continue
		}
		rank := 1
		if !l.isLocal() {
			rank += 2
		}
		if l.Pool != "" {
			rank++
		}
		if pool := c.poolOfListener(l); rank > ranks[pool] {
			best[pool], ranks[pool] = i, rank
		}
	}
	return best
}

// setsNames reports whether a listener of the pool has sentinel_names.
func (c *Config) setsNames(pool string) bool {
	return slices.ContainsFunc(c.Listeners, func(l Listener) bool {
		return l.canBeNamed() && len(l.SentinelNames) > 0 && c.poolOfListener(l) == pool
	})
}

// poolOfListener returns the pool in which clients of l find the keys that match no prefix.
func (c *Config) poolOfListener(l Listener) string { return cmp.Or(l.Pool, c.PoolFor("")) }

// canBeNamed reports whether a Sentinel listener can name l as a master.
func (l Listener) canBeNamed() bool {
	a, err := splitAddress(l.Address)
	return err == nil && a.path == "" && !l.IsSentinel() && !l.IsReplica()
}
