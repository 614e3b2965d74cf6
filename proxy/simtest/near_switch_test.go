package simtest

import (
	"io"
	"math/bits"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/proxy"
	"ringmain/proxy/near"
)

// nearOn reports whether a seed runs with the near cache. Half of all seeds do, whatever else follows from their remainders.
func nearOn(seed uint64) bool { return bits.OnesCount64(seed)%2 == 1 }

// cacheAll returns a near cache for all keys of a proxy with one pool.
func (s *scene) cacheAll(cfg *proxy.Config) *near.Cache {
	pool := near.Pool{Keys: []string{"*"}, MaxTTL: time.Minute, Store: &nearStore{s: s, room: 1000, entries: map[uint64]*near.Entry{}}}
	for i := range cfg.Backends {
		pool.Servers = append(pool.Servers, int32(i))
	}
	return near.New(s.clients.Now(), len(cfg.Backends), pool)
}

// nearHits returns how many reads these loops have answered from the near cache.
func nearHits(cores []*proxy.Core) (hits int) {
	for _, core := range cores {
		hits += int(core.Stats().Near.Hits)
	}
	return hits
}

// exploreNear is explore for runs that return their hits in the near cache. It fails the test unless the runs with a near
// cache have least hits on average.
func exploreNear(t *testing.T, n, least int, run func(seed uint64, trace io.Writer) (hits int, err error)) {
	t.Helper()
	var total atomic.Int64
	explore(t, n, func(seed uint64, trace io.Writer) error {
		hits, err := run(seed, trace)
		total.Add(int64(hits))
		return err
	})
	t.Logf("%d hits in the near cache", total.Load())
	if _, _, replay := oneSeed(t); !replay && int(total.Load()) < least*n/2 {
		t.Error("the runs have too few hits to prove anything")
	}
}
