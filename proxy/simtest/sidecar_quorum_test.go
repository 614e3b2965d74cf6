package simtest

import (
	"fmt"
	"io"
	"sync/atomic"
	"testing"

	"ringmain/internal/peers"
	"ringmain/internal/testkit/tier"
)

func TestSidecarsKeepTheirPromisesWhileTheyAndTheirServersAreReplaced(t *testing.T) {
	var runs, hits, misses, searches, grants, denials, numbers atomic.Int64
	var reached [sidecarPathCount]atomic.Int64
	explore(t, costlySeeds(40, 5000), func(seed uint64, trace io.Writer) error {
		r, err := runSidecars(seed, trace, nil, (*sidecarRun).storm)
		counts := r.audit.Counts()
		runs.Add(1)
		hits.Add(int64(counts.Hits))
		misses.Add(int64(counts.Misses))
		searches.Add(int64(counts.Searches))
		grants.Add(int64(counts.Grants))
		denials.Add(int64(counts.Denials))
		numbers.Add(int64(counts.Numbers))
		for path, n := range r.paths() {
			reached[path].Add(int64(n))
		}
		return err
	})
	for path, name := range sidecarPathNames[:lateRestore] {
		if t.Logf("%d %s", reached[path].Load(), name); runs.Load() >= 200 && reached[path].Load() == 0 {
			t.Errorf("the runs have no %s", name)
		}
	}
	t.Logf("%d hits, %d misses, %d searches, %d locks granted and %d denied, %d numbers",
		hits.Load(), misses.Load(), searches.Load(), grants.Load(), denials.Load(), numbers.Load())
	if n := runs.Load(); n > 1 && min(hits.Load(), misses.Load(), grants.Load(), denials.Load(), numbers.Load()) < 3*n {
		t.Error("the applications get too few replies to prove anything")
	}
	if n := runs.Load(); n > 10 && searches.Load() < n { // only half of the runs have any
		t.Error("the applications complete too few searches to prove anything")
	}
}

func TestSidecarsBeginAfterTheFirstHasVanishedWithItsClaim(t *testing.T) {
	explore(t, tier.Seeds(3, 100), func(seed uint64, trace io.Writer) error {
		return errorOf(runSidecars(seed, trace, nil, func(r *sidecarRun) {
			host, claimed := r.cache[0], false
			watch := host.OnExecute
			host.OnExecute = func(id int64, args [][]byte) {
				watch(id, args)
				claimed = claimed || string(args[len(args)-1]) == peers.Name(peers.ControlName(0))
			}
			first := r.addSidecar()
			r.await(func() string {
				if !claimed {
					return "no sidecar claims the servers"
				}
				return ""
			})
			first.vanish()
			r.startFleet(1 + r.w.Rand().IntN(4))
		}))
	})
}

func TestRunsOfSidecarsDependOnlyOnTheSeed(t *testing.T) {
	explore(t, tier.Seeds(5, 100), func(seed uint64, trace io.Writer) error {
		outcome := func() string {
			r, err := runSidecars(seed, trace, nil, (*sidecarRun).storm)
			return fmt.Sprint(r.audit.Counts(), r.w.Now(), r.w.Rand().Uint64(), err)
		}
		if first, second := outcome(), outcome(); first != second {
			return fmt.Errorf("%s, and then %s", first, second)
		}
		return nil
	})
}
