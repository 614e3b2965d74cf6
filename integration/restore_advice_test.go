package integration

import (
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestCheckAndAdoptNameRestoredServersAndAMissingDump(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old := startRedis(t, 3)
	first := startSole(t, durablePool, nodesAt(old...))
	storePlain(t, first.Addr())
	first.prints("all of them can be used", "check", "--servers")
	var restored []*redistest.Server
	for _, s := range old {
		restored = append(restored, serverWith(t, dumpOf(t, s)))
	}
	first.Kill()

	const missing = "no server has the dump of node c,"
	first.write(nodesAt(restored...))
	if out := first.prints("has a copy of node b from "+old[1].Addr(), "check", "--servers"); strings.Contains(out, "no server has") {
		t.Fatalf("all dumps are there, but:\n%s", out)
	}
	first.write(nodesAt(restored[:2]...))
	first.prints(missing, "check", "--servers")

	succeed(t, first.Restart())
	first.advises("down", "ringmain adopt")
	first.prints(missing, "adopt")
	first.awaitServing()
	first.begin("restore", filepath.Join(restored[2].Dir(), "dump.rdb"), "--pool", "main", "--yes").ends(0, "Restored")
	expectPlain(t, first.Addr(), restored[:2]...)
}
