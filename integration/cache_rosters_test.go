//go:build linux

package integration

import (
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// rostersOn returns how many of some servers have a roster.
func rostersOn(t *testing.T, list ...*redistest.Server) (n int) {
	t.Helper()
	for _, s := range list {
		w := dialDatabase(t, s.Addr(), config.DefaultPool().RefugeDatabase)
		if w.do("EXISTS", state.RosterKey) == ":1\r\n" {
			n++
		}
		w.Close()
	}
	return n
}

func awaitRosters(t *testing.T, list ...*redistest.Server) {
	t.Helper()
	eventually(t, "each server has a roster", func() bool { return rostersOn(t, list...) == len(list) })
}

func TestRostersAreHiddenFromClientsAndEndWithTheFleet(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	c := startDatabaseCache(t, inFleet(redistest.StartEtcd(t)))
	c.setOut("drain")
	awaitRosters(t, c.list[1:]...)
	w := dial(t, c.Addr())
	answersWith(t, w, "SET "+c.key+" rerouted", "+OK")
	answersWith(t, w, "DBSIZE", ":1\r\n")
	answersWith(t, w, "INFO keyspace", "db0:keys=1,")
	answersWith(t, w, "RANDOMKEY", c.key)
	expect(t, "KEYS", w.do("KEYS", "*"), array(c.key))
	answersWith(t, w, "FLUSHDB", "+OK")
	answersWith(t, w, "DBSIZE", ":0\r\n")
	c.setOut("undrain")
	awaitRosters(t, c.list...)
	c.must("check", "--servers")

	succeed(t, c.Terminate(testTimeout))
	sole := deployCache(t, currentProgram(t), soleProxy, c.list)
	sole.serves()
	expectEqual(t, "the rosters under a sole proxy", rostersOn(t, c.list...), 0)
	c.list[0].Kill()
	sole.serves()
}
