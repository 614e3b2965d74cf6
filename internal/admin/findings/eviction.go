package findings

import (
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state/traits"
)

// checkDurableEviction reports the servers of a durable pool that evict keys. Until one has done so, that is only a notice.
func (d *poolFindings) checkDurableEviction() {
	mayEvict := func(s api.ServerState) bool {
		u := d.usageOf(s)
		return d.Setup == api.SetupDurable && u.MemoryLimit != nil && u.Policy != "" && u.Policy != traits.NoEviction
	}
	level, text := LevelNotice, "set to evict keys at `maxmemory`, although the pool has their only copy."
	if slices.ContainsFunc(d.Servers, func(s api.ServerState) bool { return mayEvict(s) && d.hasEvicted(s) }) {
		level, text = LevelWarning, "set to evict keys at `maxmemory`, and the pool has lost some in this way."
	}
	d.addFor(level, KindEvicts, text, func(api.ServerState) action { return d.servers.evictNothing() }, mayEvict)
}

func (d *poolFindings) hasEvicted(s api.ServerState) bool {
	evictions := d.usageOf(s).Evictions
	return evictions != nil && *evictions > 0
}

// checkEviction reports the servers of a cache that evict at random. Each eviction picks a database first, so a refuge loses its few keys.
func (d *poolFindings) checkEviction() {
	level, harm := LevelWarning, "once full, the cache loses Ringmain's own keys first."
	if d.evictsPlan() {
		level, harm = LevelCritical, "the cache keeps losing its plan, and commands fail."
	}
	d.addFor(level, KindRandomEviction, "set to `maxmemory-policy allkeys-random`: "+harm,
		func(api.ServerState) action { return d.servers.evictByAge() }, d.evictsAtRandom)
}

func (d *poolFindings) usageOf(s api.ServerState) api.Usage {
	return d.reading.Servers[api.Server{Pool: d.Name, Node: s.Node}].Usage
}

func (d *poolFindings) evictsAtRandom(s api.ServerState) bool {
	return d.Setup == api.SetupCache && d.usageOf(s).Policy == serverinfo.AllKeysRandom
}

// evictsPlan reports whether this proxy has no permit, and only random evictions explain that.
func (d *poolFindings) evictsPlan() bool {
	hasEvicted := func(s api.ServerState) bool { return d.evictsAtRandom(s) && d.hasEvicted(s) }
	return d.View != nil && d.View.PermitSeconds <= 0 && slices.ContainsFunc(d.Servers, hasEvicted) && !slices.ContainsFunc(d.Servers, isDead)
}
