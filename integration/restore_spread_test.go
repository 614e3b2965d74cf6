package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestRestoreNamesTheSavedSpread(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	start := func(spread string) (*managedPool, []string) {
		nodes := nodesAt(startRedis(t, 3, "maxmemory", "16mb", "repl-diskless-sync-delay", "0")...)
		return startSole(t, durablePool, nodes, spread), nodes
	}
	old, _ := start("spread: ['cart:']")
	for i := range 600 {
		execute(t, old.Server, "SET", fmt.Sprint("cart:", i), strings.Repeat("x", 32000))
	}
	dir := old.backUp()

	const cure = `spread: ["cache:", "cart:"]`
	p, nodes := start("spread: ['cache:']")
	p.begin("restore", dir, "--describe").ends(0, "db1 db2 db3 --spread cart: --maxmemory 64mb")
	p.begin("restore", dir, "--yes").ends(1, "The cause is spread", cure, "The pool is unchanged")
	p.change(nodes, cure)
	p.begin("restore", dir, "--yes").ends(0, "Restored 600 keys")
}
