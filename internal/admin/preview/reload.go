package preview

import (
	"maps"
	"slices"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/consensus/voting"
)

// atRestart is an effect of all changes that need a restart.
const atRestart = "All clients are disconnected when you restart Ringmain."

// duringReload returns sentences about what clients would notice while Ringmain applies the changes. They are only true if a
// reload can make the changes.
func duringReload(current, next *config.Config, changes []config.Change) []string {
	s := newSentences()
	drained := drainedPools(current, next)
	replaced := current.ReplacedPools(next)
	for _, name := range slices.Sorted(maps.Keys(replaced)) {
		if current.Pools[name].Reroutes() && next.Pools[name].Reroutes() {
			s.add("If a server is down or drained during the reload, Ringmain deletes its data in %s when it is used again.", "pool "+name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(next.Pools)) {
		if before, after := current.Pools[name], next.Pools[name]; before != nil && before.Reroutes() && after.Reroutes() && before.Databases != after.Databases {
			s.add("The rerouted databases of %s change once all servers are in use. Clients that have selected a new refuge are disconnected.", "pool "+name)
		}
	}
	s.subscribers(current, next)
	for i, l := range next.Listeners {
		if k := sameListener(current, l); k >= 0 && !l.IsSentinel() && usesDatabase(next, next.Listeners[i]) && !usesDatabase(current, current.Listeners[k]) {
			s.add("Clients of %s are disconnected if they have selected a database with SELECT.", l.Address)
		}
	}
	nearChanges := slices.ContainsFunc(changes, func(c config.Change) bool { return strings.Contains(c.Path, ".near_cache.") })
	if hasNearCache(current) && hasNearCache(next) && (nearChanges || len(drained) > 0) {
		s.add("All near caches are empty at first, so the servers get more reads for a while.", "")
	}
	s.quorums(current, next)
	before, after := quorumsByPattern(current), quorumsByPattern(next)
	for _, p := range next.Patterns() {
		if key := (patternKey{p.Kind, p.Keys}); before[key] == "" && after[key] != "" {
			s.add("Transactions return EXECABORT if they have already queued a command on a key that matches %s.", quote(p.Keys))
		}
	}
	return s.list()
}

// drainedPools returns the names of the pools whose servers or keys a reload would change. Ringmain first waits for the
// replies to all commands that it has sent to such a pool. Pools that are only in next are not in the result.
func drainedPools(current, next *config.Config) []string {
	drained := current.ReplacedPools(next)
	for name, before := range current.Pools {
		if after := next.Pools[name]; after != nil && !config.SameNodes(before, after.WithPrimariesOf(before)) {
			drained[name] = true
		}
	}
	for _, r := range slices.Concat(current.Routes, next.Routes, []config.Route{{}}) { // the empty Route stands for keys that match no prefix
		if from, to := current.PoolFor(r.Prefix), next.PoolFor(r.Prefix); from != to {
			drained[from], drained[to] = true, true
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(drained)), func(name string) bool { return current.Pools[name] == nil })
}

// sameListener returns the index of the listener in c that has the same address and the same pool as l, or -1. The clients of
// this listener stay connected during a reload.
func sameListener(c *config.Config, l config.Listener) int {
	return slices.IndexFunc(c.Listeners, func(other config.Listener) bool {
		return config.SameAddress(other.Address, l.Address) && other.Pool == l.Pool && other.IsSentinel() == l.IsSentinel()
	})
}

// subscribers adds a sentence if clients have to subscribe in another pool. They subscribe in the pool of their listener. If it has
// none, they subscribe in the default pool.
func (s *sentences) subscribers(current, next *config.Config) {
	for _, l := range next.KeyListeners() {
		if to := next.PoolFor(""); l.Pool == "" && sameListener(current, l) >= 0 && to != current.PoolFor("") {
			s.add("Subscribers can miss messages for a few milliseconds, until the servers of %s have confirmed the subscriptions. "+
				"This only concerns messages that are not published through this proxy.", "pool "+to)
		}
	}
}

// usesDatabase reports whether clients of a listener can use a pool with the setting database. Such clients cannot select
// another database.
func usesDatabase(c *config.Config, l config.Listener) bool {
	pools := []string{l.Pool}
	if l.Pool == "" {
		pools[0] = c.PoolFor("")
		for _, r := range c.Routes {
			pools = append(pools, r.Pool)
		}
	}
	return slices.ContainsFunc(pools, func(name string) bool { return c.Pools[name] != nil && c.Pools[name].Database != 0 })
}

func hasNearCache(c *config.Config) bool {
	for _, p := range c.Pools {
		if len(p.NearCache.Keys) > 0 {
			return true
		}
	}
	return false
}

// quorums adds sentences about quorums that change or end.
func (s *sentences) quorums(current, next *config.Config) {
	for _, name := range slices.Sorted(maps.Keys(current.Quorums)) {
		before, after := current.Quorums[name], next.Quorums[name]
		if current.SameQuorum(next, name) {
			continue
		}
		if after != nil && before.Embedded == 0 && after.Embedded == 0 &&
			(before.SetHash() != after.SetHash() || current.SettingsHash(name) != next.SettingsHash(name)) {
			change := voting.Change{From: current.Shared(name), To: next.Shared(name)}
			effect := "clients get LOCKSET errors for the keys that the change concerns"
			if change.OnlyLengthens() {
				effect = "this proxy keeps its max_ttl and repairs no server"
			}
			s.add("Before the reload, run `ringmain quorum change` for %s. From then on, "+effect+", until the reload.", "quorum "+name)
			if pause := change.Pause(); pause > 0 {
				s.add("The longest max_ttl of %s gets shorter, so it grants and extends no lock for "+pause.Round(time.Second).String()+".", "quorum "+name)
			}
		}
		s.add("During the reload, clients that wait for a lock of %s with RINGMAIN.LOCK get NOQUORUM.", "quorum "+name)
	}
}
