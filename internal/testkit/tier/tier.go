// Package tier says which target of make runs a test. There are three tiers, and each includes the ones before it:
//
//   - `make test`, like a plain `go test`, runs the tests that need only Go and redis-server.
//   - `make test-all` sets RINGMAIN_ALL, and adds the tests that need other programs, root or much time.
//   - `make torture` sets RINGMAIN_TORTURE, and adds long runs and whatever asserts a time.
//
// A test belongs to the first tier unless it, or a function that it uses, calls one of the functions below.
package tier

import (
	"os"
	"runtime"
	"strconv"
	"testing"
)

// IsAll reports whether the tests of `make test-all` run.
func IsAll() bool { return os.Getenv("RINGMAIN_ALL") != "" || IsTorture() }

// IsTorture reports whether the tests of `make torture` run.
func IsTorture() bool { return os.Getenv("RINGMAIN_TORTURE") != "" }

// All leaves the test to `make test-all`. The reason says what the test does, such as "needs etcd". Like t.Skip, All must
// be called on the goroutine of the test.
func All(t testing.TB, reason string) {
	t.Helper()
	if !IsAll() {
		t.Skipf("%s: run `make test-all`, or set RINGMAIN_ALL=1", reason)
	}
}

// Long is like All, for a test that takes too long for the four minutes of `make test`.
func Long(t testing.TB) {
	t.Helper()
	All(t, "takes long")
}

// Linux is for tests that read /proc, or use loopback addresses other than 127.0.0.1. On other systems, it is like All.
func Linux(t testing.TB) {
	t.Helper()
	if runtime.GOOS != "linux" {
		All(t, "needs Linux")
	}
}

// Seeds returns the number of seeds for a simulation: usual in `make test-all`, and many in `make torture`. `make test` runs
// only a part of them. So does the race detector, because it makes a simulation many times slower.
// RINGMAIN_SEEDS sets another number.
func Seeds(usual, many int) int {
	chosen, _ := strconv.Atoi(os.Getenv("RINGMAIN_SEEDS"))
	switch {
	case chosen > 0:
		return chosen
	case IsTorture() && withRace:
		return max(1, many/10)
	case IsTorture():
		return many
	case withRace || !IsAll():
		return max(1, usual/5)
	}
	return usual
}
