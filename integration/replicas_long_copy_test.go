package integration

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

func TestReplicaWaitsForItsCopyAsLongAsThePrimaryIsSaving(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2, noSyncDelay...)
	t.Cleanup(func() { killChildren(s[0]) })
	p := startSole(t, durablePool, nodeWith(s[0]))
	storePlain(t, p.Addr())
	execute(t, s[0], "CONFIG", "SET", slowSaves[0], slowSaves[1])
	execute(t, s[0], "BGREWRITEAOF") // a server has only one fork at a time
	p.change(nodeWith(s[0], s[1]))
	p.advises("one_copy", "is joining")
	began := time.Now()
	p.await("a replica that cannot connect would have been dropped", func() bool { return time.Since(began) > 23*time.Second })
	breakSave(t, s[0])
	p.awaitCopies(1)
	expectEqual(t, "the replica was dropped", strings.Contains(p.Log(), "replica is out"), false)
}
