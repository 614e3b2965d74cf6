package redistest

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"ringmain/internal/testkit/tier"
)

// Variable is the name of the environment variable that selects the server program for Start and Redis. Set this variable to a
// name that scripts/servers.sh can fetch, such as valkey-8, or to the path of a program. If it is not set, the system's
// redis-server runs, or else its valkey-server.
const Variable = "RINGMAIN_REDIS"

// ServerPath returns the values of Program.Path and Program.Missing for the selected server program, see Variable.
func ServerPath() (path, missing string) {
	const hint = " not found: run `make deps`"
	choice := os.Getenv(Variable)
	if choice == "" {
		if !isInstalled("redis-server") && isInstalled("valkey-server") {
			return "valkey-server", "valkey-server" + hint
		}
		return "redis-server", "redis-server" + hint
	}
	if filepath.Base(choice) != choice {
		return choice, choice + " not found: " + Variable + " names it"
	}
	path = Fetched(choice + "/server")
	return path, path + hint
}

func isInstalled(name string) bool {
	_, err := findBinary(name)
	return err == nil
}

// versionLines has what each server program prints for --version, by path.
var versionLines sync.Map

// IsRedis70 reports whether the selected server program is Redis 7.0, whose replies Ringmain's own follow byte for byte. It is false if
// the program is missing. It may be called concurrently.
func IsRedis70() bool {
	name, _ := ServerPath()
	path, err := findBinary(name)
	if err != nil {
		return false
	}
	line, known := versionLines.Load(path)
	if !known {
		out, _ := exec.Command(path, "--version").Output() // a program that does not run fails the test that starts it
		line = string(out)
		versionLines.Store(path, line)
	}
	return strings.HasPrefix(line.(string), "Redis server v=7.0.")
}

// NeedRedis70 skips the test unless the selected server program is Redis 7.0. The gate demands that version, so there, the test fails
// instead, unless Variable has selected another one. It must be called on the goroutine of the test.
func NeedRedis70(t testing.TB) {
	t.Helper()
	switch {
	case IsRedis70():
	case os.Getenv(Variable) != "":
		t.Skipf("needs Redis 7.0, but %s selects another server", Variable)
	default:
		tier.All(t, "needs Redis 7.0")
		t.Fatalf("needs Redis 7.0: put its redis-server first in PATH, as on Debian 12, or set %s to its path", Variable)
	}
}

// Fetched returns the path of an executable file that scripts/servers.sh fetches, such as valkey-8/server.
func Fetched(file string) string {
	cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
	return filepath.Join(cache, "ringmain", "servers", file)
}
