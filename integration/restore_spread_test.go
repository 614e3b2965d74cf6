package integration

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestRestoreNamesTheSavedSpreadAlsoForEarlierReleases(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	current, released := currentProgram(t), buildRelease(t, release060)
	for name, program := range map[string]string{"0.5.0": buildRelease(t, release050), "0.6.0": released, "current": current} {
		t.Run(name, func(t *testing.T) {
			start := func(program, spread string) (*managedPool, []string) {
				nodes := nodesAt(startRedis(t, 3, "maxmemory", "16mb", "repl-diskless-sync-delay", "0")...)
				return startManagedWith(t, program, durablePool, []option{soleProxy}, nodes, []string{spread}), nodes
			}
			old, _ := start(program, "spread: ['cart:']")
			for i := range 600 {
				execute(t, old.Server, "SET", fmt.Sprint("cart:", i), strings.Repeat("x", 32000))
			}
			dir := t.TempDir()
			runWith := func(program, command string, p *managedPool) {
				if out, err := exec.CommandContext(t.Context(), program, command, dir, "--config", p.file).CombinedOutput(); err != nil {
					t.Fatalf("%s %s: %v\n%s", program, command, err, out)
				}
			}
			runWith(program, "backup", old)

			const cure = `spread: ["cache:", "cart:"]`
			p, nodes := start(current, "spread: ['cache:']")
			p.begin("restore", dir, "--describe").ends(0, "db1 db2 db3 --spread 'cart:' --maxmemory 64mb")
			p.begin("restore", dir, "--yes").ends(1, "The cause is spread", cure, "The pool is unchanged")
			p.change(nodes, cure)
			p.begin("restore", dir, "--yes").ends(0, "Restored 600 keys")
			runWith(released, "restore", p)
		})
	}
}
