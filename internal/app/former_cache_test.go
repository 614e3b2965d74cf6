package app

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/state"
)

// restartAsDurable gives a fleet a new store, because its plan is that of a cache.
func (s *routedSite) restartAsDurable() {
	if strings.Contains(s.topology, "raft") {
		s.topology = singleMember(s.t)
	}
	s.restart(strings.Replace(s.without, asCache, asDurable, 1))
}

func TestWholeCacheRestartsAsADurablePool(t *testing.T) {
	aloneAndInAFleet(t, asCache, func(s *routedSite) {
		s.restart(s.without)
		s.each("SET", "k", "kept")
		s.restartAsDurable()
		s.expect("k", "kept", routedKeys)
	})
}

func TestCacheThatIsListedAgainAsADurablePoolWaitsWithItsKeys(t *testing.T) {
	aloneAndInAFleet(t, asDurable, func(s *routedSite) {
		s.overwriteElsewhere(s.with, s.without)
		if strings.Contains(s.topology, "raft") {
			s.topology = singleMember(s.t)
		}
		for range 2 {
			s.restart(strings.Replace(s.with, asCache, asDurable, 1))
			s.awaitPools(func(p api.PoolState) bool {
				if p.Name != "fast" {
					return true
				}
				if slices.ContainsFunc(p.Servers, func(one api.ServerState) bool { return one.State == "up" }) && strings.Contains(s.each("GET", "k"), "old") {
					s.t.Fatal("it serves old values")
				}
				return !slices.ContainsFunc(p.Servers, func(one api.ServerState) bool { return one.Condition.Code != state.PossiblyStale })
			})
		}
		kept := 0
		for _, server := range s.fast {
			keys, err := server.Do("KEYS", "[fk]*")
			s.must(err)
			kept += len(keys.([]any))
		}
		if kept != 2*routedKeys {
			s.t.Errorf("%d keys are left", kept)
		}
	})
}

func TestServerThatWasOutOfACacheWaitsInADurablePool(t *testing.T) {
	aloneAndInAFleet(t, asCache, func(s *routedSite) {
		s.without = strings.Replace(s.without, "timeout: 10s}", "timeout: 1s}", 1)
		s.restart(s.without)
		s.each("SET", "k", "old")
		out := s.main[2]
		keys, err := out.Do("DBSIZE")
		s.must(err)
		s.must(out.Stop())
		s.awaitPools(func(p api.PoolState) bool { return p.Servers[2].State == "rerouted" })
		s.stop()
		s.must(out.Continue())
		s.restartAsDurable()
		for _, start := range []string{"first", "second"} { // the first deletes the cache's other markers
			s.awaitPools(func(p api.PoolState) bool {
				if p.Servers[2].State == "up" {
					s.t.Fatalf("the %s start serves old values", start)
				}
				return p.Servers[0].State == "up" && p.Servers[2].Condition.Code == state.PossiblyStale
			})
			s.restart(strings.Replace(s.without, asCache, asDurable, 1))
		}
		if left, err := out.Do("EVAL", "return #redis.call('KEYS', 'k*')", 0); left != keys {
			s.t.Errorf("%v of %v keys are left: %v", left, keys, err)
		}
	})
}
