package integration

import (
	"strings"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/state/record"
	"ringmain/internal/testkit/tier"
)

func TestPlanRosterAndRecordOutlastEvictionsUnderLFU(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	cache := startRedis(t, 3, "maxmemory-policy", "allkeys-lfu")
	sidecars := startCacheSidecars(t, urlsOf(cache...))
	fillWithPopularKeys(t, cache[0])
	own := []string{state.MarkerKey, state.NoticeKey, state.RosterKey}
	keepsOwnKeys(t, cache[0], own...)

	cache[2].Kill()
	keepsOwnKeys(t, cache[0], append(own, record.Key(2))...)
	succeed(t, cache[2].Restart())
	sidecars[0].awaitText("status", allIsWell)
	keepsOwnKeys(t, cache[0], own...)
}

func TestClientsOfAFleetHearOfRandomEviction(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	cache := startRedis(t, 3)
	sidecars := startCacheSidecars(t, urlsOf(cache...))
	for _, s := range cache { // each plan is evicted at once, before the proxies have seen the policy
		execute(t, s, "CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", "1")
	}
	w := dial(t, sidecars[0].Addr())
	eventually(t, "commands fail", func() bool { return strings.HasPrefix(w.do("GET", "key"), "-") })
	sidecars[0].awaitText("status", "allkeys-random")
	eventually(t, "the error names the policy instead of the network", func() bool {
		reply := w.do("GET", "key")
		return strings.Contains(reply, "allkeys-random") && strings.Contains(reply, "set allkeys-lru") && !strings.Contains(reply, "does not reach")
	})
}
