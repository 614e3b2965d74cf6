package topology

import (
	"maps"
	"os"
	"slices"
	"strconv"
	"testing"

	"ringmain/internal/testkit/tier"
)

const walkSteps = 6000

func TestRandomHistoriesHaveNoStaleReads(t *testing.T) {
	seeds := tier.Seeds(400, 100_000)
	if one, err := strconv.Atoi(os.Getenv("RINGMAIN_TRACE_SEED")); err == nil {
		w := newWalk(uint64(one), os.Getenv("RINGMAIN_TRACE_MUTANT"))
		w.trace = func(format string, args ...any) { t.Logf("%5d "+format, append([]any{w.now}, args...)...) }
		w.run(walkSteps)
		t.Log(w.lie)
		return
	}
	reads, hits, returns := 0, 0, 0
	for seed := range seeds {
		w := newWalk(uint64(seed), "")
		w.run(walkSteps)
		if w.lie != "" {
			t.Fatalf("seed %d: %s (RINGMAIN_TRACE_SEED=%d shows it)", seed, w.lie, seed)
		}
		reads, hits, returns = reads+w.reads, hits+w.hits, returns+w.returns
	}
	t.Logf("%d walks: %d reads, %d hits, %d returns", seeds, reads, hits, returns)
	if hits < reads/10 || returns < seeds/4 {
		t.Errorf("only %d of %d reads hit, and only %d servers returned", hits, reads, returns)
	}
}

// walkMutants are faults in the protocol, each with a seed that leads to a stale read.
var walkMutants = map[string]uint64{
	"FLUSHALL for nothing":                5,   // the Controller's FLUSHALL has no effect
	"pending kills are not carried out":   25,  // the Controller's commands do not carry out pending kills
	"a dirty substitute skipped":          217, // if a key's refuge is dirty, the refuge of the next server is used
	"an unknown marker ignored":           1691,
	"first connection not fenced":         118, // a new process does not end the connections of the previous one
	"flush ignored":                       3915,
	"leases not fenced":                   19, // closed dedicated connections are not killed at the server
	"markers after rerouting began":       17494,
	"markers before the barrier":          263,
	"no barrier between loops":            3,
	"no fence":                            7,
	"no incarnation in the marker":        5872,
	"no record":                           11,
	"no run id in the marker":             1260,
	"one loop's overflow ignored":         4918,
	"overflow ignored":                    571,
	"dirty forgotten at a second failure": 7627,
	"own refuge not flushed":              157,
	"plain fail":                          1039, // after rerouting has ended, a returning server is used without a clean-up
	"refuges not flushed":                 397,
	"refuges not dirty":                   7627,
	"run id not compared":                 92,
	"the returning server's marker first": 25427,
	"trust from too few servers":          2,
	"dirty only what the last view used":  17953,
}

// huntWalks is how many seeds RINGMAIN_HUNT=1 tries for each mutant, to find new seeds after the
// walks have changed.
const huntWalks = 100_000

func TestEveryMutantLeadsToAStaleRead(t *testing.T) {
	expectStaleReads(t, walkMutants, func(seed uint64, mutant string) string {
		w := newWalk(seed, mutant)
		w.run(walkSteps)
		return w.lie
	})
}

// expectStaleReads runs each mutant with its seed. run returns the stale read, or "" if there was none.
func expectStaleReads(t *testing.T, mutants map[string]uint64, run func(seed uint64, mutant string) string) {
	for _, name := range slices.Sorted(maps.Keys(mutants)) {
		t.Run(name, func(t *testing.T) {
			first, most := mutants[name], uint64(1)
			if os.Getenv("RINGMAIN_HUNT") != "" {
				first, most = 0, huntWalks
			}
			for seed := first; seed < first+most; seed++ {
				if lie := run(seed, name); lie != "" {
					t.Logf("seed %d: %s", seed, lie)
					return
				}
			}
			t.Errorf("no stale read from seed %d on, in %d walks", first, most)
		})
	}
}
