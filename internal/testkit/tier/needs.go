package tier

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Need is a condition under which the targets of make run a test of package integration or of the lab. A plain `go test` meets none.
type Need string

// The value of each need is its name, by which scripts select tests.
const (
	// Quiet keeps compilers, linters and simulations away. Permits and leases last about a second, so every fleet needs it.
	Quiet Need = "Quiet"
	// Turn is for a fleet under load. It includes Quiet, and such tests run one at a time, because several would starve each other.
	Turn Need = "Turn"
	// Race makes the gate and the release check build the test and its child proxies with the race detector. A report from either fails the test.
	Race Need = "Race"
	// Newer says that the result depends on the server's version. The test runs on Redis 7.0, and `make release-check` repeats
	// it on newer servers. A test that asks redistest.IsRedis70 has this need without declaring it.
	Newer Need = "Newer"
	// Foreign repeats the test with the event loop for other systems than Linux.
	Foreign Need = "Foreign"
	// Shipped repeats the test with child proxies that are built as for a release.
	Shipped Need = "Shipped"
	// Starved repeats the test of a fleet beside busy loops, with its files on a disk. Its pools must then have the default timeouts:
	// see IsStarved.
	Starved Need = "Starved"
)

// IsStarved reports whether this is the repetition that Starved asks for.
func IsStarved() bool { return os.Getenv("RINGMAIN_STARVED") != "" }

// Needs declares what a test needs. Call it in the test or in a function that the test uses, with the constants themselves: the program
// in the folder list finds them in the source, before anything runs. So a need applies to the whole test, even if only a subtest or a
// branch has it.
//
// Needs fails the test if it was scheduled without one of these needs.
func Needs(t testing.TB, needs ...Need) {
	t.Helper()
	scheduled, isScheduled := os.LookupEnv("RINGMAIN_NEEDS")
	for _, need := range needs {
		if isScheduled && !slices.Contains(strings.Fields(scheduled), string(need)) {
			t.Fatalf("the scheduler has not found tier.%s, as happens behind an interface: declare it in the test itself", need)
		}
	}
}
