package simtest

import (
	"fmt"
	"io"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// oneSeed returns the seed to replay, if any, and where its trace goes.
func oneSeed(t testing.TB) (seed uint64, trace io.Writer, replay bool) {
	text := os.Getenv("RINGMAIN_SEED")
	if text == "" {
		return 0, nil, false
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("RINGMAIN_SEED: %v", err)
	}
	return seed, os.Stderr, true
}

// costlySeeds is tier.Seeds for the simulations that take the most time. It halves their number in make test.
func costlySeeds(usual, many int) int {
	if !tier.IsAll() {
		usual /= 2
	}
	return tier.Seeds(usual, many)
}

// explore calls run for n seeds from tier.FirstSeed on, on all CPUs, and fails the test with the lowest seed whose run returns
// an error. Calls of run are concurrent and must not share state.
func explore(t *testing.T, n int, run func(seed uint64, trace io.Writer) error) {
	t.Helper()
	if seed, trace, replay := oneSeed(t); replay {
		if err := guarded(run, seed, trace); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		return
	}
	began := time.Now()
	first := tier.FirstSeed(t)
	if seed, err := firstFailureFrom(first, n, run); err != nil {
		t.Fatalf("seed %d of %d to %d: %v\nto replay: RINGMAIN_SEED=%d go test -run '^%s$' ./proxy/simtest",
			seed, first, first+uint64(n)-1, err, seed, t.Name())
	}
	t.Logf("%d seeds from %d on in %v", n, first, time.Since(began).Round(time.Millisecond))
}

// mutantSeeds is how many seeds a scene may need to show a mistake.
const mutantSeeds = 10

// playScenes explores each scene in a subtest of its name, with one seed in make test.
func playScenes(t *testing.T, scenes map[string]func(seed uint64, trace io.Writer) error) {
	seeds := 1
	if tier.IsAll() {
		seeds = tier.Seeds(mutantSeeds, 200)
	}
	for _, name := range slices.Sorted(maps.Keys(scenes)) {
		t.Run(name, func(t *testing.T) { explore(t, seeds, scenes[name]) })
	}
}

// firstFailure runs the seeds from 1 to n until one fails, and returns that seed and its error. If none
// fails, the error is nil. It is for mutants, and begins at 1 in long runs, too: other seeds could miss a mutant by chance.
func firstFailure(n int, run func(uint64, io.Writer) error) (uint64, error) {
	return firstFailureFrom(1, n, run)
}

// firstFailureFrom runs n seeds from start on, on all CPUs. It returns the lowest one that fails and its error, or 0 and nil.
func firstFailureFrom(start uint64, n int, run func(uint64, io.Writer) error) (uint64, error) {
	var (
		next  atomic.Uint64
		mu    sync.Mutex
		first uint64
		fault error
		all   sync.WaitGroup
	)
	for range runtime.GOMAXPROCS(0) {
		all.Go(func() {
			for i := next.Add(1); i <= uint64(n); i = next.Add(1) {
				seed := start + i - 1
				err := guarded(run, seed, nil)
				if err == nil {
					continue
				}
				mu.Lock()
				if fault == nil || seed < first {
					first, fault = seed, err
				}
				mu.Unlock()
				next.Store(uint64(n)) // all lower seeds have been started
			}
		})
	}
	all.Wait()
	return first, fault
}

// guarded turns a panic into an error, so that its seed is reported.
func guarded(run func(uint64, io.Writer) error, seed uint64, trace io.Writer) (err error) {
	defer func() {
		if p := recover(); p != nil {
			stack := make([]byte, 16<<10)
			err = fmt.Errorf("panic: %v\n%s", p, stack[:runtime.Stack(stack, false)])
		}
	}()
	return run(seed, trace)
}

// TestMain makes the garbage collector run less often. It would run all the time here, because the heap is tiny and there
// are many allocations.
func TestMain(m *testing.M) {
	debug.SetGCPercent(1600)
	os.Exit(m.Run())
}
