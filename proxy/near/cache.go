// Package near is the near cache: Ringmain answers GETs of hot keys from its own memory. One Cache serves all event
// loops, and each loop uses it through a Loop.
//
// An entry is not removed when its key changes. Instead, there are guards for the keys and for the servers. The state of a
// guard changes when a client writes a key, when a server reports that a key has changed, and when Ringmain loses the
// connection for these reports. Before Ringmain reads a value, it gets the states of two guards: that of the key, and that
// of the server. The entry stores both states, and is only valid until one of them changes. proxy/DESIGN.md explains why
// this is enough.
package near

import (
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"ringmain/internal/command"
	"ringmain/router"
)

const (
	// MaxDelay is the longest time for which clients can get an old value if the server cannot tell Ringmain that the key has
	// changed.
	MaxDelay = time.Second
	// MaxValue is the size of the largest reply that is cached, in bytes.
	MaxValue = 256 << 10
	// guards is the number of guards for keys, a power of two. The remainder of a key's hash selects its guard, so several keys
	// share each guard.
	guards = 1 << 18
)

// Pool describes the near cache of a pool.
type Pool struct {
	// Servers are the numbers of the pool's servers.
	Servers []int32
	// Keys are the patterns of the keys that may be cached.
	Keys []string
	// MaxTTL is how long a value may be cached.
	MaxTTL time.Duration
	Store  Store
	// Untracked is set if the servers cannot report changes. Their values are then cached for at most MaxDelay.
	Untracked bool
}

// Cache is the near cache of a process. Any event loop may use it.
type Cache struct {
	began   time.Time
	keys    []guard   // the guards of keys, see guardOf
	servers []*server // the index is the number of the server; nil if its pool has no near cache
	pools   []*pool
	opened  atomic.Bool // an event loop has called Open

	invalidated atomic.Uint64
}

// pool is a Pool with the compiled patterns of its keys.
type pool struct {
	Pool
	globs []command.Glob
}

// server is a server whose keys may be cached. While the server does not report changes of its keys, its guard is
// blocked, and all its cached values are invalid.
type server struct {
	pool *pool
	guard
	// After validUntil (a time by Cache.clock), the cached values of this server must not be used. The server reports
	// changed keys on a connection. validUntil grows whenever this connection has proved that it works.
	validUntil atomic.Int64
}

// lifetime returns how long a value from the place p may be cached, in nanoseconds. Only reports make a value last longer
// than MaxDelay. Those of a Redis Cluster are not enough: a node reports nothing when it loses a hash slot, and the next
// owner may be unknown or unreachable.
func (s *server) lifetime(p router.Place) int64 {
	if s.pool.Untracked || p.HashSlot != 0 {
		return int64(min(s.pool.MaxTTL, MaxDelay))
	}
	return int64(s.pool.MaxTTL)
}

// New returns a cache for these pools. servers is the number of all servers. now is the result of the method Now of any
// event loop.
func New(now time.Time, servers int, pools ...Pool) *Cache {
	c := &Cache{began: now, keys: make([]guard, guards), servers: make([]*server, servers)}
	for _, p := range pools {
		own := &pool{Pool: p}
		for _, keys := range p.Keys {
			own.globs = append(own.globs, command.NewGlob(keys))
		}
		c.pools = append(c.pools, own)
		for _, number := range p.Servers {
			c.servers[number] = &server{pool: own}
			c.servers[number].block() // until the server reports changes, see tracker
		}
	}
	return c
}

// clock converts the current time of an event loop to nanoseconds since the cache was created. At the same moment, all
// loops get the same result.
func (c *Cache) clock(now time.Time) int64 { return int64(now.Sub(c.began)) }

func hashOf(key []byte) uint64 { return xxhash.Sum64(key) }

// guardOf returns the guard for the keys with this hash.
func (c *Cache) guardOf(hash uint64) *guard { return &c.keys[hash%guards] }

func (p *pool) matches(key []byte) bool {
	for i := range p.globs {
		if p.globs[i].Matches(key) {
			return true
		}
	}
	return false
}

// matches reports whether the key may be cached in any pool.
func (c *Cache) matches(key []byte) bool {
	for _, p := range c.pools {
		if p.matches(key) {
			return true
		}
	}
	return false
}

// Caches reports whether a key may be cached in the pool of the server with this number.
func (c *Cache) Caches(number int32, key []byte) bool {
	return c.Covers(number) && c.servers[number].pool.matches(key)
}

// Covers reports whether the pool of the server with this number has a near cache. The cache does not know pools that a reload has added.
func (c *Cache) Covers(number int32) bool {
	return int(number) < len(c.servers) && c.servers[number] != nil
}

// get returns the valid entry of a key, or nil.
func (c *Cache) get(number int32, hash uint64, key []byte, now int64) *Entry {
	s := c.servers[number]
	e := s.pool.Store.Get(hash)
	valid := e != nil && e.server == number && now < e.expires && now <= s.validUntil.Load() && e.key == string(key) &&
		c.guardOf(hash).holds(e.keys) && s.holds(e.tracked)
	if !valid {
		return nil
	}
	return e
}

// Invalidate makes all entries invalid. It is called when keys have moved to other servers.
func (c *Cache) Invalidate() {
	for _, s := range c.servers {
		if s != nil {
			s.invalidate()
		}
	}
}

// Retire makes all entries invalid for good: from now on, all reads go to the servers. It is called before the event loops
// begin to use another cache, because a loop with the new cache does not report its writes to this one.
func (c *Cache) Retire() {
	for _, s := range c.servers {
		if s != nil {
			s.block()
		}
	}
}

// invalidate makes the entry of a key invalid, because the key has changed on its server.
func (c *Cache) invalidate(key []byte) {
	if c.matches(key) {
		c.guardOf(hashOf(key)).invalidate()
		c.invalidated.Add(1)
	}
}

// Stats are the counters of the whole cache.
type Stats struct {
	Bytes       int
	Invalidated uint64 // how many changed keys the servers have reported
}

// Stats returns the current counters.
func (c *Cache) Stats() Stats {
	stats := Stats{Invalidated: c.invalidated.Load()}
	for _, p := range c.pools {
		stats.Bytes += p.Store.Bytes()
	}
	return stats
}
