package counter

import (
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestNoIncrementIsLostOrCountedTwice(t *testing.T) {
	seeds := tier.Seeds(3000, 100_000)
	if one, err := strconv.Atoi(os.Getenv("RINGMAIN_TRACE_SEED")); err == nil {
		s := newSim(uint64(one), os.Getenv("RINGMAIN_TRACE_MUTANT"))
		s.trace = func(format string, args ...any) { t.Logf("%12v "+format, append([]any{s.now}, args...)...) }
		t.Log(s.run())
		return
	}
	var sum struct{ commands, refused, uncertain, wipes, repairs, checked atomic.Int64 }
	runSeeds("", tier.FirstSeed(t), seeds, func(seed uint64, s *sim) bool {
		if s.violation != "" {
			t.Errorf("seed %d: %s (RINGMAIN_TRACE_SEED=%d shows it)", seed, s.violation, seed)
			return false
		}
		for _, c := range s.calls {
			sum.commands.Add(1)
			sum.refused.Add(oneIf(c.refused))
			sum.uncertain.Add(oneIf(!c.refused && !c.answered))
		}
		sum.checked.Add(oneIf(s.checked))
		sum.wipes.Add(int64(s.wipes))
		sum.repairs.Add(int64(s.repaired))
		return true
	})
	t.Logf("%d seeds: %d commands, %d refused, %d uncertain, %d servers emptied, %d repaired, %d simulations compared with a single integer", seeds,
		sum.commands.Load(), sum.refused.Load(), sum.uncertain.Load(), sum.wipes.Load(), sum.repairs.Load(), sum.checked.Load())
	n := sum.commands.Load()
	tooFewFaults := sum.uncertain.Load() < n/100 || sum.repairs.Load() < int64(seeds/8)
	tooManyFaults := sum.refused.Load() > n/4 || sum.checked.Load() < int64(seeds/16)
	if tooFewFaults || tooManyFaults {
		t.Error("the simulations have too few or too many faults for a meaningful test")
	}
}

// runSeeds runs many simulations in parallel, with the seeds from first on. It passes each finished one to look, and stops
// when look returns false.
func runSeeds(mutant string, first uint64, seeds int, look func(seed uint64, s *sim) bool) {
	var next atomic.Int64
	var wait sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wait.Go(func() {
			for i := next.Add(1) - 1; i < int64(seeds); i = next.Add(1) - 1 {
				seed := first + uint64(i)
				s := newSim(seed, mutant)
				s.run()
				if !look(seed, s) {
					next.Store(int64(seeds)) // ends all goroutines
				}
			}
		})
	}
	wait.Wait()
}

// mutants are faulty versions of the protocol, each with a seed that shows the fault.
var mutants = map[string]uint64{
	"UNCERTAIN said NOQUORUM":             1,
	"a batch in doubt grows":              6,
	"a read asks one server":              5,
	"an empty server votes":               10,
	"applied again without looking":       2,
	"ballot kept after no answer":         68,
	"less than a majority":                0,
	"one incarnation for all":             1,
	"promises are not kept":               1,
	"copied without a promise":            145,
	"registers of one server":             1950,
	"the next ballot is not promised":     5,
	"the state of whoever answers":        4,
	"what was forgotten is applied again": 1,
	"a known text is never read again":    textSeeds + 1,
	"a repair skips texts":                textSeeds + 1,
	"a text in doubt is replaced again":   textSeeds + 0,
}

// huntMutant looks for a seed that shows the fault of a mutant, and logs it as a row for the table mutants.
func huntMutant(t *testing.T, name string) {
	t.Helper()
	first := uint64(0)
	if mutants[name] >= textSeeds {
		first = textSeeds
	}
	var mu sync.Mutex
	found := false
	runSeeds(name, first, 100_000, func(seed uint64, s *sim) bool {
		mu.Lock()
		defer mu.Unlock()
		// A wrong value shows the fault better than a counter that cannot be read.
		if s.violation != "" && !strings.Contains(s.violation, "cannot be read") && !found {
			found = true
			t.Logf("%q: %d, // %s", name, seed, s.violation)
		}
		return !found
	})
	if !found {
		t.Errorf("%s: not found", name)
	}
}

func TestCheckerFindsEveryMutant(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(mutants)) {
		if os.Getenv("RINGMAIN_HUNT") != "" {
			huntMutant(t, name)
			continue
		}
		s := newSim(mutants[name], name)
		if s.run() == "" {
			t.Errorf("%s: seed %d does not show the fault (RINGMAIN_HUNT=1 looks for another)", name, mutants[name])
		}
		if fault := newSim(mutants[name], "").run(); fault != "" {
			t.Errorf("%s: seed %d fails without the mutant too: %s", name, mutants[name], fault)
		}
	}
}
