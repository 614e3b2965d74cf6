package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/app"
	"ringmain/internal/config"
	"ringmain/internal/testkit/tier"
)

// limitedTo returns a configuration with this limit for clients. The limit shows a test which configuration is in use.
func limitedTo(clients int) string {
	return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 1\nlimits: {clients: %d}\npools: {main: {embedded: 1}}\n", clients)
}

// With --watch, Ringmain notices a change however the file is replaced, and never uses a part of it.
func TestWatchedConfigurationIsReloadedHoweverItIsReplaced(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "config.yaml")
	write := func(name, text string) {
		t.Helper()
		succeed(t, os.WriteFile(name, []byte(text), 0o600))
	}
	// The same links as in Kubernetes: the file is a link into a folder, and the folder's name is a link, too.
	succeed(t, os.Mkdir(filepath.Join(dir, "first"), 0o700))
	write(filepath.Join(dir, "first", "config.yaml"), limitedTo(100))
	succeed(t, os.Symlink("first", filepath.Join(dir, "data")))
	succeed(t, os.Symlink(filepath.Join("data", "config.yaml"), file))
	load := func() (*config.Config, error) { return config.Load(file) }
	cfg, err := load()
	succeed(t, err)
	r := serveApp(t, cfg, func(a *app.App) {
		a.ReloadFrom(app.Source{Load: load, Log: func(config.Log) {}, File: file})
	})
	c := dial(t, r.addr)
	used := func(clients int) {
		t.Helper()
		eventually(t, fmt.Sprint("the limit is ", clients), func() bool {
			return strings.Contains(c.do("CONFIG", "GET", "maxclients"), fmt.Sprintf("\r\n%d\r\n", clients))
		})
	}
	used(100)

	succeed(t, os.Mkdir(filepath.Join(dir, "second"), 0o700))
	write(filepath.Join(dir, "second", "config.yaml"), limitedTo(200))
	succeed(t, os.Symlink("second", filepath.Join(dir, "new")))
	succeed(t, os.Rename(filepath.Join(dir, "new"), filepath.Join(dir, "data")))
	used(200)

	write(filepath.Join(dir, "saved"), limitedTo(300)) // as editors do it
	succeed(t, os.Rename(filepath.Join(dir, "saved"), file))
	used(300)

	succeed(t, os.Remove(file)) // Ringmain goes on while there is no file
	write(file, limitedTo(400)[:60])
	eventually(t, "the log names the error", func() bool { return strings.Contains(r.log.String(), "configuration not reloaded") })
	used(300)
	write(file, limitedTo(400))
	used(400)
}
