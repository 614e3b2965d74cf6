package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
)

// The commit of the last release, from which a fleet must roll. scripts/build-tests.sh reads its line.
const (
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

// replaceBy stops a proxy, and starts another program with its file.
func (d *deployed) replaceBy(program string) {
	d.t.Helper()
	succeed(d.t, d.Terminate(testTimeout))
	succeed(d.t, os.Remove(d.program))
	succeed(d.t, os.Symlink(program, d.program))
	succeed(d.t, d.Restart())
}

// fleetNameOn returns the name of the fleet whose notice a server has. A fleet gets a new name when its store has lost the plan.
func fleetNameOn(t *testing.T, server *redistest.Server) (name string) {
	t.Helper()
	c := dial(t, server.Addr())
	defer c.Close()
	c.do("SELECT", fmt.Sprint(config.DefaultPool().RefugeDatabase))
	eventually(t, "the server has a notice", func() bool {
		words := strings.Fields(c.do("GET", state.NoticeKey)) // the length, the run id, the name, and more
		if len(words) > 2 {
			name = words[2]
		}
		return name != ""
	})
	return name
}
