package integration

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// The commits of the releases that have fleets. scripts/build-tests.sh reads these lines.
const (
	release020 = "cd8b19c4"
	release030 = "865fac41"
	release040 = "a2e056a9"
	release050 = "0c6de66c"
	release060 = "4d384a23"
	release070 = "c979c85b"
	release080 = "f58220e2"
)

// buildRelease returns the path of a release's program, which all tests share. Unless scripts/build-tests.sh has done so, the first
// one builds it from the history of this clone.
func buildRelease(t *testing.T, release string) string {
	t.Helper()
	program, err := filepath.Abs(filepath.Join("..", "tmp", "releases", release))
	succeed(t, err)
	if out, err := exec.CommandContext(t.Context(), "../scripts/build-release.sh", release, program).CombinedOutput(); err != nil {
		t.Fatalf("cannot build %s: %v\n%s", release, err, out)
	}
	return program
}
