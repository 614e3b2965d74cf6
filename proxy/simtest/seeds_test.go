package simtest

import (
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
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

// explore calls run for the seeds from 1 to n, on all CPUs, and fails the test with the lowest seed whose run returns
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
	if seed, err := firstFailure(n, run); err != nil {
		t.Fatalf("seed %d of %d: %v\nto replay: RINGMAIN_SEED=%d go test -run '^%s$' ./proxy/simtest",
			seed, n, err, seed, t.Name())
	}
	t.Logf("%d seeds in %v", n, time.Since(began).Round(time.Millisecond))
}

// firstFailure runs the seeds from 1 to n until one fails, and returns that seed and its error. If none
// fails, the error is nil.
func firstFailure(n int, run func(uint64, io.Writer) error) (uint64, error) {
	var (
		next  atomic.Uint64
		mu    sync.Mutex
		first uint64
		fault error
		all   sync.WaitGroup
	)
	for range runtime.GOMAXPROCS(0) {
		all.Go(func() {
			for seed := next.Add(1); seed <= uint64(n); seed = next.Add(1) {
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
