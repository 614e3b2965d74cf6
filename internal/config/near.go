package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ringmain/internal/consensus/terms"
)

// NearCache says which keys Ringmain caches in its own memory. Servers report changes of these keys with CLIENT
// TRACKING. See docs/caches.md#cache-hot-keys-in-the-proxy for what clients can rely on.
type NearCache struct {
	// Keys are patterns that select the keys to cache: at most 100, written as for the command KEYS. Choose keys that are
	// read often and seldom change. If empty, nothing is cached.
	Keys []string `yaml:"keys" reload:"live"`
	// Memory limits the size of the cache: 1MiB to 64GiB. If the cache is full, Ringmain drops the keys that clients
	// read least often.
	Memory Size `yaml:"memory" reload:"live"`
	// MaxTTL is how long a value can stay in the cache before Ringmain reads it again: 1s to 24h. In a Redis Cluster and
	// with embedded servers, it is always 1s.
	MaxTTL Duration `yaml:"max_ttl" reload:"live"`
}

// defaultNearCache returns the defaults. They have no Keys, so nothing is cached.
func defaultNearCache() NearCache { return NearCache{Memory: 64 * MiB, MaxTTL: Minute} }

// nearCaches checks the near caches of all pools.
func (v *validator) nearCaches(c *Config) {
	for _, name := range slices.Sorted(maps.Keys(c.Pools)) {
		if p := c.Pools[name]; p != nil {
			v.nearCache(join("pools", name)+".near_cache", p, c)
		}
	}
}

// nearCache checks the near cache of one pool.
func (v *validator) nearCache(path string, p *Pool, c *Config) {
	n := &p.NearCache
	inRange(v, path+".memory", n.Memory, MiB, 64*GiB)
	inRange(v, path+".max_ttl", n.MaxTTL, Second, 24*Hour)
	switch {
	case len(n.Keys) == 0:
		return
	case len(n.Keys) > maxPatterns:
		v.problem(path+".keys", "must be at most %d patterns, are %d", maxPatterns, len(n.Keys))
		return
	case p.Reads != "primary":
		v.problem(path, "requires reads: primary: replicas may return values from before a change that the cache already knows of; route the cached keys to a pool with reads: primary")
	}
	for i, keys := range n.Keys {
		v.nearPattern(fmt.Sprintf("%s.keys[%d]", path, i), keys, c)
	}
}

// nearWarnings warns about a max_ttl that has no effect in this kind of pool.
func (v *validator) nearWarnings(path string, p *Pool) {
	ttl := p.NearCache.MaxTTL
	if len(p.NearCache.Keys) > 0 && (p.ByCluster() || p.Embedded > 0) && ttl > Second && ttl != defaultNearCache().MaxTTL {
		v.problem(path+".max_ttl", "has no effect above 1s: these servers do not report every change, so values are read again each second; leave it out")
	}
}

// nearPattern checks one pattern of keys to cache. These keys must not be locks or counters.
func (v *validator) nearPattern(path, keys string, c *Config) {
	if keys == "" || len(keys) > maxPrefix {
		v.problem(path, "must be a pattern of keys of 1 to %d bytes, such as config:*, is of %d", maxPrefix, len(keys))
		return
	}
	if prefix, _ := terms.Literal(keys); strings.HasPrefix(prefix, Reserved) {
		v.problem(path, "keys that begin with %s are reserved for the proxy", Reserved)
	}
	for _, p := range c.Patterns() {
		if terms.MayOverlap(keys, p.Keys) {
			v.problem(path, "%q may match keys of %s: a %s must not be cached, because clients need its current value; choose patterns with different prefixes", clip(keys), p.Name(), p.Kind)
			return
		}
	}
}
