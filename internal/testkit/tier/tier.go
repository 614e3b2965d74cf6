// Package tier says which target of make runs a test, and what the test [Needs]. There are four tiers, and each includes the ones
// before it:
//
//   - `make test`, like a plain `go test`, runs the tests that need only Go and any supported server.
//   - The gate, `.ci/run`, sets RINGMAIN_ALL, which allows tests that need other programs, a certain server, root or much time. Of
//     the costly ones, it only starts those that .ci/gate.txt names. The program in the folder list chooses them.
//   - `make release-check` starts the others. It sets RINGMAIN_RELEASE to add variants and overload.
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

// IsAll reports whether costly tests run.
func IsAll() bool { return os.Getenv("RINGMAIN_ALL") != "" || IsRelease() }

// IsRelease reports whether the tests of `make release-check` run.
func IsRelease() bool { return os.Getenv("RINGMAIN_RELEASE") != "" || IsTorture() }

// IsTorture reports whether the tests of `make torture` run.
func IsTorture() bool { return os.Getenv("RINGMAIN_TORTURE") != "" }

// All keeps the test out of `make test`. The reason says what the test does, such as "needs etcd". Like t.Skip, All must
// be called on the goroutine of the test.
func All(t testing.TB, reason string) {
	t.Helper()
	if !IsAll() {
		t.Skipf("%s: set RINGMAIN_ALL=1, as `.ci/run` and `make release-check` do", reason)
	}
}

// Long is like All, for a test that takes too long for `make test`. The gate only runs it if its list names it.
func Long(t testing.TB) {
	t.Helper()
	All(t, "takes long")
}

// Variant leaves a test or subtest to `make release-check`, even if the gate's list names its parent. The reason says what differs from
// the usual case, such as "another store". It must be called on the goroutine of the test.
func Variant(t testing.TB, reason string) {
	t.Helper()
	if !IsRelease() {
		t.Skipf("%s: run `make release-check`, or set RINGMAIN_RELEASE=1", reason)
	}
}

// Overload is like Variant, for a test that saturates the machine on purpose.
func Overload(t testing.TB) {
	t.Helper()
	Variant(t, "overloads the machine")
}

// Torture leaves the test to `make torture`. It must be called on the goroutine of the test.
func Torture(t testing.TB, reason string) {
	t.Helper()
	if !IsTorture() {
		t.Skipf("%s: run `make torture`, or set RINGMAIN_TORTURE=1", reason)
	}
}

// Linux is for tests that read /proc, or use loopback addresses other than 127.0.0.1. On other systems, it is like All.
func Linux(t testing.TB) {
	t.Helper()
	if runtime.GOOS != "linux" {
		All(t, "needs Linux")
	}
}

// Seeds returns the number of seeds for a simulation: usual with RINGMAIN_ALL, and many in `make torture`. `make test` runs
// only a part of them. So does the race detector, because it makes a simulation many times slower.
// RINGMAIN_SEEDS sets another number. The gate only repeats such a test with all seeds if its list names it.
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
