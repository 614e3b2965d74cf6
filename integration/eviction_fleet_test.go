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
	for _, s := range cache {
		execute(t, s, "CONFIG", "SET", "maxmemory-policy", "allkeys-random")
	}
	sidecars[0].awaitText("status", "allkeys-random")
	for _, s := range cache { // each plan is evicted at once
		execute(t, s, "CONFIG", "SET", "maxmemory", "1")
	}
	w, reply := dial(t, sidecars[0].Addr()), ""
	eventually(t, "commands fail", func() bool {
		reply = w.do("GET", "key")
		return strings.HasPrefix(reply, "-")
	})
	if !strings.Contains(reply, "allkeys-random") || !strings.Contains(reply, "set allkeys-lru") || strings.Contains(reply, "does not reach") {
		t.Errorf("the client gets %q", reply)
	}
}
