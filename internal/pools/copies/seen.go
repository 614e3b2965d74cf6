package copies

import (
	"context"
	"maps"
	"slices"
	"strings"

	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/router"
)

// Scopes returns the scopes of all listeners. A scope says in which pool the clients of a listener find each key.
func Scopes(placed *router.Snapshot, cfg *config.Config) (scopes []router.Scope) {
	for _, l := range cfg.KeyListeners() {
		if scope, ok := placed.ScopeOf(l.Pool); ok && !slices.Contains(scopes, scope) {
			scopes = append(scopes, scope)
		}
	}
	return scopes
}

// keptScope has the scopes of a listener that is in both configurations: its present scope, and its scope after the change.
type keptScope struct{ before, after router.Scope }

// keptScopes returns the scopes of the listeners that are in both configurations, cfg and next.
func keptScopes(before, after *router.Snapshot, cfg, next *config.Config) (kept []keptScope) {
	for _, l := range cfg.KeyListeners() {
		if slices.ContainsFunc(next.KeyListeners(), func(other config.Listener) bool { return other.Pool == l.Pool }) {
			old, _ := before.ScopeOf(l.Pool)
			later, _ := after.ScopeOf(l.Pool)
			kept = append(kept, keptScope{old, later})
		}
	}
	return kept
}

// A place can have keys that clients do not see there now, but would see with the new configuration. oldCopies returns these
// keys. If the pool begins to reroute, oldCopies returns all keys that clients do not see there now. unsure has further keys
// that may be old copies: clients would see them, but Ringmain cannot find out whether clients see them now.
func (s *copySearch) oldCopies(keys []string, at place) (old, unsure []string) {
	if s.leftovers != nil {
		return s.leftovers.leftoversAmong(keys, s.pool, at)
	}
	for _, key := range keys {
		if at.joins && !strings.HasPrefix(key, "__ringmain:") {
			if seen, known := s.isSeenBefore(key, at); seen || !known {
				unsure = append(unsure, key)
			} else {
				old = append(old, key)
			}
			continue
		}
		if strings.HasPrefix(key, "__ringmain:") || s.onQuorumAfter([]byte(key)) || !s.beginsToReroute && !s.isSeenAfter(key, at) {
			continue
		}
		switch seen, known := s.isSeenBefore(key, at); {
		case s.onQuorumBefore([]byte(key)):
			old = append(old, key)
		case !known:
			unsure = append(unsure, key)
		case !seen:
			old = append(old, key)
		case s.changesPool(key, at):
			unsure = append(unsure, key)
		}
	}
	return old, unsure
}

// isSeenBefore reports whether clients find a key at a place now. known is false if Ringmain cannot find this out. There are
// two such cases. If the key's current server does not answer, its run id is not known, and it could be the server at this
// place, under another address. If the pool reroutes, the current value of the key may be on another server.
func (s *copySearch) isSeenBefore(key string, at place) (seen, known bool) {
	known = true
	for _, scope := range s.scopesBefore {
		here, sure := s.isHomeBefore(scope, key, at)
		if here {
			return true, true
		}
		known = known && sure
	}
	return false, known
}

// isHomeBefore is like isSeenBefore, but only for the clients with one scope.
func (s *copySearch) isHomeBefore(scope router.Scope, key string, at place) (here, known bool) {
	home := s.placementBefore.Home(scope, []byte(key))
	process := s.processes[home.Server]
	switch {
	case !at.joins && s.cfg.IsManaged() && s.now.Config.Pools[s.pool] != nil && s.now.Config.Pools[s.pool].IsManaged() && s.placementBefore.Servers[home.Server].Pool == s.pool:
		return true, true // the rerouter of this pool deletes old copies itself
	case s.placementBefore.IsCluster(home.Server):
		return s.isInClusterBefore(home, at)
	case !canSelect(home, at.database):
		return false, true
	case home.Database == 0 && s.cfg.Database != 0:
		// Clients that have selected this database use the value now. For all others, it may be old.
		return false, false
	case s.addresses[home.Server] == at.address || at.process != "" && process == at.process:
		certain := !s.reroutes(home)
		return certain, certain
	}
	if s.silent[home.Server] && !slices.Contains(s.addresses, at.address) {
		return false, false // the server may have been restarted at this new address, with its data
	}
	return false, process != "" && at.process != ""
}

// isInClusterBefore is isHomeBefore for a key in a Redis Cluster. A cluster has no old copies, so it does not matter on which of
// its nodes the key is. This can also change at any time.
func (s *copySearch) isInClusterBefore(home router.Place, at place) (here, known bool) {
	pool := s.placementBefore.Servers[home.Server].Pool
	if s.clusterNodes[pool][at.address] {
		return true, true
	}
	for i, server := range s.placementBefore.Servers {
		if server.Pool == pool && at.process != "" && s.processes[i] == at.process { // the node also has another address
			return true, true
		}
	}
	return false, at.process != "" && s.clusterNodes[pool] != nil
}

// findClusterNodes asks all Redis Clusters in use for their nodes. The event loops can have an earlier list.
func (s *copySearch) findClusterNodes(ctx context.Context) {
	s.clusterNodes = map[string]map[string]bool{}
	ctx, cancel := s.g.World.WithTimeout(ctx, direct.FirstAnswer)
	defer cancel()
	for _, name := range slices.Sorted(maps.Keys(s.now.Config.Pools)) {
		if !s.now.Config.Pools[name].ByCluster() {
			continue
		}
		m, err := s.now.Access[name].AskCluster(ctx)
		if err != nil {
			continue // isInClusterBefore then reports that it does not know the answer
		}
		s.clusterNodes[name] = map[string]bool{}
		for _, address := range m.Nodes {
			s.clusterNodes[name][address] = true
		}
	}
}

// changesPool reports whether some clients find a key in another pool now, but would find it at this place with the new
// configuration. For these clients, the value at this place may be old, even if the clients of another listener use it now.
func (s *copySearch) changesPool(key string, at place) bool {
	return slices.ContainsFunc(s.kept, func(scope keptScope) bool {
		before, after := s.placementBefore.Home(scope.before, []byte(key)), s.placementAfter.Home(scope.after, []byte(key))
		if s.placementBefore.Servers[before.Server].Pool == s.placementAfter.Servers[after.Server].Pool || !s.isPlaceAfter(after, at) {
			return false
		}
		here, _ := s.isHomeBefore(scope.before, key, at)
		return !here
	})
}

// reroutes reports whether the pool of a place reroutes.
func (s *copySearch) reroutes(home router.Place) bool {
	return s.now.Config.Pools[s.placementBefore.Servers[home.Server].Pool].Reroutes()
}

// isSeenAfter reports whether clients would find a key at a place with the new configuration.
func (s *copySearch) isSeenAfter(key string, at place) bool {
	return slices.ContainsFunc(s.scopesAfter, func(scope router.Scope) bool {
		return s.isPlaceAfter(s.placementAfter.Home(scope, []byte(key)), at)
	})
}

// isPlaceAfter reports whether clients would look for a key at the given place with the new configuration. home is the home
// of the key in this configuration.
func (s *copySearch) isPlaceAfter(home router.Place, at place) bool {
	server := s.placementAfter.Servers[home.Server]
	return canSelect(home, at.database) && (server.Address == at.address || server.Pool == s.pool && s.cfg.ByCluster())
}

// canSelect reports whether clients can use a database of a pool. home is any place in this pool, and shows which database
// the pool uses. If the pool uses database 0, clients can select all databases. Otherwise, they can only use the database
// of the pool.
func canSelect(home router.Place, database int) bool {
	return home.Database == 0 || int(home.Database) == database
}

// isRefuge reports whether a place is a refuge now, and can therefore have current values of keys.
func (s *copySearch) isRefuge(at place) bool {
	for i, address := range s.addresses {
		number := int32(i)
		if !s.placementBefore.Has(number) || address != at.address && (at.process == "" || s.processes[i] != at.process) {
			continue
		}
		if s.placementBefore.RefugesOf(number).Has(at.database) {
			return true
		}
	}
	return false
}
