package tier

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
)

// FirstSeed returns the seed at which a simulation begins its search for bugs. It is 1 in `make test` and the gate, so that
// their results depend only on the code. A long run (RINGMAIN_TORTURE or RINGMAIN_SEEDS) begins at a random seed, which is the same
// for all tests of the process, and prints it. RINGMAIN_FIRST_SEED chooses the seed, to repeat such a run.
//
// The seed is below 1<<31. FirstSeed must be called on the goroutine of the test.
func FirstSeed(t testing.TB) uint64 {
	t.Helper()
	if text := os.Getenv("RINGMAIN_FIRST_SEED"); text != "" {
		seed, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			t.Fatalf("RINGMAIN_FIRST_SEED: %v", err)
		}
		return seed
	}
	if IsTorture() || os.Getenv("RINGMAIN_SEEDS") != "" {
		return randomSeed()
	}
	return 1
}

// randomSeed prints to standard output, because the log of a test is lost if the process crashes or times out.
var randomSeed = sync.OnceValue(func() uint64 {
	seed := 2 + rand.Uint64N(1e9)
	fmt.Printf("to repeat this run: RINGMAIN_FIRST_SEED=%d\n", seed)
	return seed
})
