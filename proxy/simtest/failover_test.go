package simtest

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/simredis"
	"ringmain/internal/testkit/tier"
)

// failoverCaseOf returns the kind of run for a seed.
func failoverCaseOf(seed uint64, fleet bool) failoverCase {
	rng := rand.New(rand.NewPCG(seed, 42))
	c := failoverCase{proxies: 1, nodes: 1 + int(seed%3), replicas: 1 + rng.IntN(5)/3, minCopies: 1 + rng.IntN(5)/4}
	c.reads = []string{"primary", "primary", "replica", "any"}[rng.IntN(4)]
	c.request = []time.Duration{200 * time.Millisecond, time.Second}[rng.IntN(2)]
	if fleet {
		c.proxies = 2 + rng.IntN(3)/2
		c.members = c.proxies - rng.IntN(2)
	}
	switch kind := rng.IntN(10); {
	case kind < 2:
		c.play = (*failoverRun).lastingFaults
	case kind == 2:
		c.play = stormWith([]mishap{editReplicas, editReplicas, editPolicy}[rng.IntN(3)])
	case kind == 3:
		c.play = stormWith(editNodes)
	case kind == 4:
		scenes := failoverScenes(fleet)
		c = scenes[rng.IntN(len(scenes))].with(c)
	default:
		c.play = (*failoverRun).storm
		c.savesUsers = kind == 5 && rng.IntN(2) == 0
	}
	return c
}

// leastFailoverCounts has how often things must happen in 100 runs, so that these prove something.
var leastFailoverCounts = map[string]int{
	"acknowledged writes": 1000, "reads": 1000, "uncertain writes": 20, "failovers": 30, "drops": 20, "joins": 100,
	"lasting faults": 10, "faults within a step": 10, "keys that move": 4, "restarted or chosen primaries": 8,
}

func exploreFailovers(t *testing.T, n int, fleet bool) {
	var mu sync.Mutex
	total := map[string]int{}
	explore(t, n, func(seed uint64, trace io.Writer) error {
		r, err := runFailover(seed, trace, failoverCaseOf(seed, fleet))
		mu.Lock()
		defer mu.Unlock()
		for what, count := range r.counts {
			total[what] += count
		}
		return err
	})
	var lines []string
	for _, what := range slices.Sorted(maps.Keys(total)) {
		lines = append(lines, fmt.Sprint(what, ": ", total[what]))
	}
	t.Log(strings.Join(lines, "\n"))
	if _, _, replay := oneSeed(t); replay || n < 120 {
		return
	}
	leastCounts := maps.Clone(leastFailoverCounts)
	if !fleet { // a fleet keeps its records in the store, so it hardly ever needs one
		leastCounts["forced failovers"] = 2
	}
	for what, least := range leastCounts {
		if total[what] < least*n/100 {
			t.Errorf("%s: %d times in %d runs is too seldom to prove anything", what, total[what], n)
		}
	}
}

// failoverSeeds is tier.Seeds, with fewer for make test.
func failoverSeeds(usual, many int) int {
	if !tier.IsAll() {
		usual /= 5
	}
	return tier.Seeds(usual, many)
}

func TestReplicasOfASoleProxyLoseNoWrite(t *testing.T) {
	exploreFailovers(t, costlySeeds(300, 14_000), false)
}

func TestReplicasOfAFleetLoseNoWrite(t *testing.T) {
	exploreFailovers(t, costlySeeds(120, 6_000), true)
}

func TestRunsWithReplicasDependOnlyOnTheSeed(t *testing.T) {
	for seed := range uint64(tier.Seeds(4, 40)) {
		outcome := func() string {
			r, err := runFailover(seed, nil, failoverCaseOf(seed, seed == 0))
			return fmt.Sprint(r.counts, r.w.Now(), r.w.Rand().Uint64(), err)
		}
		if first, second := outcome(), outcome(); first != second {
			t.Errorf("seed %d: %s, and then %s", seed, first, second)
		}
	}
}

// Each scene has found a bug, or is the only way to a mutant.
func TestScenesWithReplicasLoseNoWrite(t *testing.T) {
	tier.Long(t)
	var cases []failoverCase
	for _, fleet := range []bool{false, true} {
		for _, scene := range failoverScenes(fleet) {
			cases = append(cases, failoverHunt{fleet: fleet, scene: scene}.runs())
		}
	}
	explore(t, len(cases)*tier.Seeds(3, 50), func(seed uint64, trace io.Writer) error {
		_, err := runFailover(seed, trace, cases[int(seed)%len(cases)])
		return err
	})
}

// An empty replica has asked for a full copy, which is still on its way when the primary is back without its data.
func TestCopyFromACrashedPrimaryDoesNotArriveAfterTheReplicaWasFoundEmpty(t *testing.T) {
	c := failoverCase{proxies: 1, nodes: 1, replicas: 1, minCopies: 1, reads: "primary", request: time.Second}
	c.play = func(r *failoverRun) error {
		primary, replica := r.victim.primary(), r.victim.others()[0]
		r.busily(500 * time.Millisecond)
		r.crashTo(replica, simredis.Snapshot{}, true)()
		asks := false
		r.observe = func(host *server, id int64, args [][]byte) {
			asks = asks || string(args[0]) == "PSYNC"
			r.executes(host, id, args)
		}
		if !r.until(func() bool { return asks }) {
			return errors.New("the replica asks for no copy")
		}
		replica.Lag(2 * time.Second)
		r.pause(400 * time.Millisecond)
		r.crashTo(primary, simredis.Snapshot{}, true)()
		r.pause(5 * time.Second)
		return nil
	}
	explore(t, tier.Seeds(5, 50), func(seed uint64, trace io.Writer) error {
		_, err := runFailover(seed, trace, c)
		return err
	})
}

// The store is lost together with a primary whose replica is out. The members still have the former plan, and no server takes the
// notice of the new one. Each member must nevertheless show the operator what the node waits for.
func TestFleetThatLosesItsStoreAndAPrimaryAsksTheOperator(t *testing.T) {
	c := failoverCase{proxies: 2, members: 2, nodes: 1, replicas: 1, minCopies: 1, reads: "primary", request: time.Second}
	c.play = func(r *failoverRun) error {
		primary := r.victim.primary()
		r.dropReplica()
		defer r.crashTo(primary, primary.Snapshot(), false)()
		r.begin(storeLost, primary)()
		for _, p := range r.processes {
			if !r.soon(2*patience, func() bool { return forceAdvice.MatchString(p.rerouter.Trouble().Text) }) {
				return fmt.Errorf("%s names no command for the operator: %s", p.host, r.describe())
			}
		}
		return nil
	}
	explore(t, tier.Seeds(4, 40), func(seed uint64, trace io.Writer) error {
		_, err := runFailover(seed, trace, c)
		return err
	})
}
