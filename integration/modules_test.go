package integration

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// buildModule returns the file of the module in testdata/module.c.
func buildModule(t *testing.T) string { return buildModuleFrom(t, "testdata/module.c") }

func buildModuleFrom(t *testing.T, source string) string {
	t.Helper()
	module := filepath.Join(t.TempDir(), "shelf.so")
	if err := compile("gcc", "-std=c11", "-O1", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-nostdlib", "-o", module, source); err != nil {
		t.Fatal(err)
	}
	return module
}

func TestCommandsOfAModuleReachTheServerOfTheirKeys(t *testing.T) {
	tier.All(t, "needs gcc")
	tier.Needs(t, tier.Newer)
	t.Parallel()
	redis := startRedis(t, 3, "loadmodule", buildModule(t))
	w := dial(t, start(t, servers(redis...), loops(2)).Addr())
	for i := range 30 {
		key, value := fmt.Sprint("key", i), fmt.Sprint(i)
		expect(t, "SHELF.PUT", w.do("SHELF.PUT", key, value), "+OK\r\n")
		expect(t, "GET", w.do("GET", key), fmt.Sprintf("$%d\r\n%s\r\n", len(value), value))
		expect(t, "shelf.take", w.do("shelf.take", key), fmt.Sprintf("$%d\r\n%s\r\n", len(value), value))
	}
	expect(t, "SHELF.BOTH", w.do("SHELF.BOTH", "{key1}a", "{key1}b"), "*2\r\n$-1\r\n$-1\r\n")
	crossed := 0
	for i := range 30 {
		if reply := w.do("SHELF.BOTH", "key0", fmt.Sprint("key", i)); strings.HasPrefix(reply, "-CROSSSLOT ") {
			crossed++
		}
	}
	if crossed < 5 || crossed > 29 {
		t.Errorf("%d of 30 pairs of keys are on two servers", crossed)
	}
	expect(t, "the server's own error", w.do("SHELF.PUT", "key1"), "-ERR wrong number of arguments for 'shelf.put' command\r\n")
	expect(t, "SHELF.HAIL", w.do("SHELF.HAIL"), "-ERR command 'shelf.hail' is not supported: it has no key that would tell which server to ask\r\n")
	expect(t, "MULTI", w.do("MULTI"), "+OK\r\n")
	expect(t, "SHELF.TAKE", w.do("SHELF.TAKE", "key7"), "+QUEUED\r\n")
	expect(t, "EXEC", w.do("EXEC"), "*1\r\n$1\r\n7\r\n")
}
