// Package tier says which target of make runs a test. There are three tiers, and each includes the ones before it:
//
//   - `make test`, like a plain `go test`, runs the tests that need only Go and redis-server.
//   - `make test-all` sets RINGMAIN_ALL, and adds the tests that need other programs or root.
//   - `make torture` sets RINGMAIN_TORTURE, and adds long runs and whatever asserts a time.
//
// A test belongs to the first tier unless it, or a function that it uses, calls All or Torture.
package tier

import (
	"os"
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

// Torture is like All, for `make torture`.
func Torture(t testing.TB, reason string) {
	t.Helper()
	if !IsTorture() {
		t.Skipf("%s: run `make torture`, or set RINGMAIN_TORTURE=1", reason)
	}
}
