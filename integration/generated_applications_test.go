package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/cli/production"
	"ringmain/internal/testkit/tier"
)

// startGenerated starts a proxy with the accounts and the pool of `ringmain generate production`, on three local servers. login is the
// applications' part of a URL.
func startGenerated(t *testing.T, spread ...string) (r *ringmain, login string) {
	t.Helper()
	setup, err := production.New([]string{"db1", "db2", "db3"}, production.Options{Server: "redis-server", MaxMemory: "64mb", Spread: spread})
	succeed(t, err)
	out := filepath.Join(t.TempDir(), "out")
	succeed(t, setup.Write(out))
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(out, "db1", name))
		succeed(t, err)
		return strings.TrimSpace(string(text))
	}
	file := strings.ReplaceAll(read("config.yaml"), "/etc/ringmain", filepath.Join(out, "db1"))
	between := func(first, end string) string {
		_, text, _ := strings.Cut(file, "\n"+first)
		text, _, _ = strings.Cut(text, end)
		return first + text + "\n"
	}
	text := "listeners: [{address: '127.0.0.1:0', mode: standalone}]\ntopology: {sole_proxy: true}\n" +
		between("users:", "\n\n") + between("pools:", "\n    nodes:") + "    nodes:\n"
	for i, server := range startRedis(t, 3) {
		_, err := server.Do("CONFIG", "SET", "requirepass", read("server-password"))
		succeed(t, err)
		text += fmt.Sprintf("      - {name: %s, address: '%s'}\n", nodeName(i), server.Addr())
	}
	r = startFrom(t, text)
	w := dial(t, r.addr)
	expect(t, "AUTH", w.do("AUTH", read("password")), "+OK\r\n")
	eventually(t, "the proxy serves all keys", func() bool { return w.do("DBSIZE") == ":0\r\n" })
	return r, ":" + read("password") + "@"
}

func TestApplicationsWorkWithTheGeneratedPoolAndLogin(t *testing.T) {
	tier.All(t, "needs other languages")
	t.Parallel()
	for name, c := range map[string]struct {
		program       func(*testing.T) []string
		steps, spread []string
	}{
		"Symfony":        {interpreted("/usr/bin/php", "php/symfony.php"), []string{"sets", "versions"}, nil},
		"Symfony spread": {interpreted("/usr/bin/php", "php/symfony.php"), []string{"sets", "versions"}, []string{"sets:", "versions:"}},
		"Django":         {django("defaults"), []string{"many", "work", "sessions"}, nil},
		"Django spread":  {django("defaults"), []string{"many", "work", "sessions"}, []string{":1:"}},
	} {
		t.Run(name, func(t *testing.T) {
			r, login := startGenerated(t, c.spread...)
			clientTarget{inside: r}.try(t, append([]string{"env", "LOGIN=" + login}, c.program(t)...), c.steps)
		})
	}
	t.Run("job systems", func(t *testing.T) {
		r, login := startGenerated(t, "cache:")
		apps := startJobApps(t, login+r.addr)
		apps.flowing(func() {})
		apps.finish("with the generated login")
	})
}
