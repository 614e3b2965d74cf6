package redistest

import (
	"cmp"
	"os"
	"path/filepath"
)

// Variable is the name of the environment variable that selects the server program for Start and Redis. Set this variable to a
// name that scripts/servers.sh can fetch, such as valkey-8, or to the path of a program. If it is not set, the system's
// redis-server runs.
const Variable = "RINGMAIN_REDIS"

// ServerPath returns the values of Program.Path and Program.Missing for the selected server program, see Variable.
func ServerPath() (path, missing string) {
	const hint = " not found: run `make deps`"
	choice := os.Getenv(Variable)
	if choice == "" {
		return "redis-server", "redis-server" + hint
	}
	if filepath.Base(choice) != choice {
		return choice, choice + " not found: " + Variable + " names it"
	}
	path = Fetched(choice + "/server")
	return path, path + hint
}

// Fetched returns the path of an executable file that scripts/servers.sh fetches, such as valkey-8/server.
func Fetched(file string) string {
	cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
	return filepath.Join(cache, "ringmain", "servers", file)
}
