//go:build linux

package integration

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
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

// command runs a command of the current program with the proxy's file.
func (p *auditedProxy) command(args ...string) (string, error) {
	return (&operator{p.fleet.t, filepath.Join(p.Dir(), "config.yaml")}).run(args...)
}

func TestFleetOf070GetsFormat6AndGoesBackUnderLoad(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	released, current := buildRelease(t, release070), currentProgram(t)
	f := startAuditedFleet(t, released, 1)
	members := f.add(3, released, "topology: {store: quorum, quorum: safe}")
	follower := f.add(1, released, "topology: {store: follow}")[0]
	for _, p := range f.proxies {
		p.startApplications()
	}
	f.recovers()
	prints := func(text string, args ...string) {
		t.Helper()
		eventually(t, fmt.Sprintf("%q prints %q", args, text), func() bool {
			out, _ := members[0].command(args...)
			return strings.Contains(out, text)
		})
	}

	members = coordinatorLast(t, members)
	f.restartWith(current, members[0])
	prints("Upgrade all members first", "format", "6")
	f.restartWith(current, members[1:]...)
	prints("proxies of an earlier release", "format", "6")
	f.restartWith(current, follower)
	prints("`ringmain format main 6`", "status")
	expectEqual(t, "the rosters before the raise", rostersOn(t, f.cache...), 0)

	prints("has format 6", "format", "6")
	awaitRosters(t, f.cache...)
	f.outlasts("in format 6", f.crash(f.cache[0]))
	awaitRosters(t, f.cache...)

	restart := f.crash(f.cache[1]) // its dump has a roster
	f.serves("without a server")
	prints("ringmain format main 5", "format")
	prints("0.7.0 can serve it", "format", "main", "5")
	expectEqual(t, "the rosters after the way back", rostersOn(t, f.cache[0], f.cache[2]), 0)
	for _, p := range slices.Concat(coordinatorLast(t, members), []*auditedProxy{follower}) {
		p.stop()
		succeed(t, p.Reinstall(p.running(released)))
		succeed(t, p.Restart())
		f.serves("after a rollback")
		p.startApplications()
	}
	f.outlasts("with 0.7.0", restart)
	expectEqual(t, "the rosters after the return", rostersOn(t, f.cache...), 0)
	f.outlasts("when 0.7.0 reroutes", f.crash(f.cache[2]))
}

func TestProxiesOf070RefuseANewFleetUntilItLeavesFormat6(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	released, list, q := buildRelease(t, release070), startRedis(t, 3), startFleetQuorum(t)
	q.initialise(t)
	member := deploy(t, currentProgram(t), inFleetOn(q), nodesAt(list...))
	member.serves()
	member.awaitOutput("has format 6", "format")
	earlier := []*redistest.Server{
		deploy(t, released, inFleetOn(q), nodesAt(list...)).Server,
		deploy(t, released, inFleet(nil), nodesAt(list...)).Server,
		startURLSidecarOf(t, released, list),
	}
	for _, p := range earlier {
		member.await("0.7.0 says why it stops", func() bool { return strings.Contains(p.Log(), "it has format 6") })
		expectEqual(t, "the keys that 0.7.0 refuses", refusals(t, p.Addr()), fleetKeys)
	}
	member.must("format", "5")
	list[0].Kill()
	for _, p := range earlier {
		member.await("0.7.0 reroutes", func() bool { return refusals(t, p.Addr()) == 0 })
	}
	member.refuses("earlier release", "format", "6")
}

func TestSidecarsBeginWithFormat6AndChangeItWithTheirVariables(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	list, q := startRedis(t, 3), startQuorum(t, 3, persistAll, 1)
	var sidecars []*envProxy
	for range 4 { // one is a standby
		sidecars = append(sidecars, startEnvProxy(t, map[string]string{"RINGMAIN_NODES": urlsOf(list...), "RINGMAIN_REROUTE": "true",
			"RINGMAIN_QUORUM": urlsOf(q.servers[0].Server, q.servers[1].Server, q.servers[2].Server)}))
	}
	if out, err := sidecars[0].command("quorum", "init", "--at-once"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, p := range sidecars {
		p.awaitText("format", "has format 6")
		awaitRosters(t, list...)
		p.awaitText("format 5", "has left format 6")
		p.awaitText("format", "has format 5, because of the setting databases", "ringmain format main 6")
		expectEqual(t, "the rosters", rostersOn(t, list...), 0)
		p.awaitText("format 6", "has format 6")
	}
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
	sole.refuses("no choice of formats", "format", "main", "6")
	c.list[0].Kill()
	sole.serves()
}
