package integration

import (
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// waitsBecause waits until the proxy names an obstacle, and checks that it serves no key.
func (d *deployed) waitsBecause(text string) {
	d.t.Helper()
	d.await("the pool waits: "+text, func() bool { return strings.Contains(d.http.poolState(d.t).Trouble, text) })
	if _, err := d.Do("SET", "plain0", "overwritten"); err == nil {
		d.t.Fatal("the pool is served")
	}
}

// isOfAnotherPool reports whether a node is out because its server belongs to another pool.
func isOfAnotherPool(s api.ServerState) bool {
	return strings.Contains(s.Reason, "belongs to another pool")
}

// restartWith starts the proxy again with other nodes.
func (d *deployed) restartWith(nodes ...string) {
	d.t.Helper()
	d.Kill()
	d.edit(nodes)
	succeed(d.t, d.Restart())
}

// poolID returns the id in the marker on a server of a durable pool, or "".
func poolID(t *testing.T, s *redistest.Server) string {
	t.Helper()
	marker, _ := execute(t, s, "GET", state.MarkerKey).(string)
	return regexp.MustCompile(`id=\w+`).FindString(marker)
}

func TestStartWithAServerOfAnotherPoolChangesNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		ours, theirs := startRedis(t, 2), startRedis(t, 2)
		p, other := startSole(t, mode, nodesAt(ours...)), startSole(t, mode, nodesAt(theirs...))
		storePlain(t, p.Addr())
		storePlain(t, other.Addr())
		other.Kill()

		p.restartWith(nodesAt(ours[0], theirs[1])...)
		p.waitsBecause("from different pools")
		p.refuses("from different pools", "adopt", "main", "--empty")
		p.restartWith(nodeAt("x", theirs[1], 1))
		p.waitsBecause(`is called "b"`)

		p.restartWith(nodesAt(ours...)...)
		succeed(t, other.Restart())
		p.awaitServing()
		other.awaitServing()
		expectPlain(t, p.Addr(), ours...)
		expectPlain(t, other.Addr(), theirs...)
	})
}

// Both pools have the nodes a and b. At first, only the mistyped address answers.
func TestStartWithAServerOfAnotherPoolWaitsForItsOwnSlowServer(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	ours, theirs := startRedis(t, 2), startRedis(t, 2)
	p, other := startSole(t, durablePool, nodesAt(ours...)), startSole(t, durablePool, nodesAt(theirs...))
	other.Kill()
	p.Kill()
	reads := calls(t, theirs[1], "get")
	succeed(t, ours[0].Stop())
	p.restartWith(nodesAt(ours[0], theirs[1])...)
	eventually(t, "the start has read the other pool's marker", func() bool { return calls(t, theirs[1], "get") > reads })
	succeed(t, ours[0].Continue())
	p.waitsBecause("from different pools")
}

func TestPoolWithAnotherNameTakesNoPartOfAPool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	other := startSole(t, durablePool, nodesAt(s[:2]...))
	storePlain(t, other.Addr())
	id := poolID(t, s[1])

	p := startSole(t, durablePool, nodesAt(s[2]))
	p.head = strings.Replace(p.head, "  main:", "  jobs:", 1)
	p.restartWith(nodesAt(s[1])...)
	p.awaitNode("a", "stays out", isOfAnotherPool)
	if _, err := p.Do("SET", "plain0", "overwritten"); err == nil {
		t.Fatal("the pool is served")
	}
	expect(t, "the id on the other pool's server", poolID(t, s[1]), id)
	expectPlain(t, other.Addr(), s[:2]...)

	other.Kill()
	p.restartWith(nodesAt(s[:2]...)...) // with all its servers, the pool is only renamed
	p.serves()
	expectEqual(t, "the keys of the renamed pool", countPlain(t, p.Addr()), plainKeys)
}

func TestPoolOfAnotherKindTakesNoPartOfAPool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		s := startRedis(t, 3)
		other := startSole(t, map[string]string{durablePool: cachePool, cachePool: durablePool}[mode], nodesAt(s[:2]...))
		storePlain(t, other.Addr())

		p := startSole(t, mode, nodesAt(s[2]))
		p.restartWith(nodesAt(s[1])...)
		p.await("the server is judged", func() bool {
			_, err := p.Do("SET", "plain0", "overwritten")
			if err == nil {
				t.Fatal("the pool is served")
			}
			return strings.Contains(p.Log(), "server is not used")
		})
		if !strings.Contains(p.Log(), "belongs to another pool") {
			t.Error("the log does not name the other pool")
		}
		other.awaitServing()
		expectPlain(t, other.Addr(), s[:2]...)
	})
}

func TestCacheDoesNotEmptyAnotherPoolsServerThatTakesOverAnAddress(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		ours, theirs := startRedis(t, 3), startRedis(t, 2)
		relay := redistest.StartRelay(t, ours[2].Addr())
		leadTo := func(s *redistest.Server) {
			relay.Down()
			relay.SetTarget(s.Addr())
			succeed(t, relay.Up())
		}
		p := startSole(t, cachePool, append(nodesAt(ours[:2]...), nodeAt("c", relay, 1)))
		other := startSole(t, mode, nodesAt(theirs...))
		storePlain(t, other.Addr())
		other.Kill()
		before := len(keysOnServers(t, theirs, 0))

		leadTo(theirs[1])
		p.awaitNode("c", "stays out", isOfAnotherPool)
		_, _ = p.run("adopt", "main") // it fails
		expectEqual(t, "the keys of the other pool", len(keysOnServers(t, theirs, 0)), before)

		leadTo(ours[2])
		p.awaitNode("c", "has its own server again", func(s api.ServerState) bool { return s.State == "up" })
	})
}

func TestStartClosesNoConnectionOfAPoolOfAnotherKind(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		s := startRedis(t, 3)
		startSole(t, map[string]string{durablePool: cachePool, cachePool: durablePool}[mode], nodesAt(s[:2]...)).Kill()
		theirs := dial(t, s[1].Addr())
		expect(t, "CLIENT SETNAME", theirs.do("CLIENT", "SETNAME", peers.NamePrefix+"other"), "+OK\r\n")

		p := startSole(t, mode, nodesAt(s[2]))
		p.restartWith(nodesAt(s[1])...)
		p.awaitNode("a", "stays out", isOfAnotherPool)
		expect(t, "PING", theirs.do("PING"), "+PONG\r\n")
	})
}

func TestForcedReloadTakesNoServerOfAnotherPool(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	ours, theirs := startRedis(t, 2), startRedis(t, 2)
	p, other := startSole(t, durablePool, nodesAt(ours...)), startSole(t, durablePool, nodesAt(theirs...))
	storePlain(t, p.Addr())
	id := poolID(t, theirs[1])
	p.write(nodesAt(ours[0], theirs[1])) // it has no keys yet
	p.refuses("another pool", "reload", "--force")
	expect(t, "the id on the other pool's server", poolID(t, theirs[1]), id)
	expectNoKeys(t, theirs...)
	other.awaitServing()
}

func TestFollowerWithAServerOfAnotherFleetServesNeither(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	ours, theirs := startRedis(t, 3), startRedis(t, 3)
	for _, list := range [][]*redistest.Server{ours, theirs} {
		startManaged(t, durablePool, []option{newRaftMembers(t, 1).inFleet}, nodesAt(list...), nil)
	}
	follower := deployWith(t, currentProgram(t), inFleet(nil), nodesAt(theirs[0], ours[1], ours[2]), durablePool)
	follower.waitsBecause("from different pools")
}

func TestFileWithOnlyRetiredServersWaitsButTheyCanJoinAnyPool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		s := startRedis(t, 4)
		p := startSole(t, mode, nodesAt(s[:2]...))
		storePlain(t, p.Addr())
		p.change(nodesAt(s[2]))
		p.restartWith(nodesAt(s[:2]...)...)
		p.waitsBecause("have been retired")

		p.restartWith(nodesAt(s[0])...)
		p.waitsBecause(s[2].Addr())
		p.must("adopt", "main")
		p.awaitServing()
		expectEqual(t, "the keys of the new pool", countPlain(t, p.Addr()), 0)

		otherMode := map[string]string{durablePool: cachePool, cachePool: durablePool}[mode]
		other := startSole(t, otherMode, nodesAt(s[3]))
		storePlain(t, other.Addr())
		other.change(nodesAt(s[3], s[1]))
		expectPlain(t, other.Addr(), s[3], s[1])
		expect(t, "DBSIZE", dial(t, other.Addr()).do("DBSIZE"), ":3000\r\n")
	})
}

func TestPlainPoolDeletesTheNoteOfARetiredServerThatAReloadAdds(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	startSole(t, durablePool, nodesAt(s[:2]...)).change(nodesAt(s[0]))
	if poolID(t, s[1]) == "" {
		t.Fatal("the retired server has no note")
	}
	plain := deployWith(t, currentProgram(t), soleProxy, nodesAt(s[2]))
	plain.edit(nodesAt(s[2], s[1]))
	plain.must("reload")
	plain.await("the pool has no keys", func() bool { n, _ := plain.Do("DBSIZE"); return n == int64(0) })
}

func TestFleetFollowsTheRecordOfASoleProxyThatServedMeanwhile(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 5)
	fleet := startManaged(t, durablePool, []option{newRaftMembers(t, 1).inFleet}, nodesAt(s[:3]...), nil)
	storePlain(t, fleet.Addr())
	present := nodesAt(s[:3]...)
	for _, list := range [][]*redistest.Server{s[:2], s[3:]} {
		succeed(t, fleet.Terminate(testTimeout))
		sole := startSole(t, durablePool, present)
		present = nodesAt(list...)
		sole.change(present)
		succeed(t, sole.Terminate(testTimeout))
		fleet.restartWith(present...)
		fleet.awaitServing()
		expectPlain(t, fleet.Addr(), list...)
		fleet.uses(present)
		expectPlain(t, fleet.Addr(), s...)
	}
}

func TestTwoFleetsOnTheSameServersMoveNoKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 4)
	start := func() *managedPool {
		return startManaged(t, durablePool, []option{inFleet(redistest.StartEtcd(t))}, nodesAt(s[:3]...), nil)
	}
	first := start()
	storePlain(t, first.Addr())
	second := start()
	first.await("the fleets notice each other", func() bool { return strings.Contains(first.Log(), "another topology.store") })
	first.refuses("another topology.store", "servers", "main", "add", "d", s[3].Addr(), "--yes")
	expectNoKeys(t, s[3])
	second.Kill()
	first.await("the keys move", func() bool {
		_, err := first.runWithin(6*testTimeout, "servers", "main", "add", "d", s[3].Addr(), "--yes")
		return err == nil
	})
	expectPlain(t, first.Addr(), s...)
}

func TestCopyForStagingGetsItsOwnID(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	production := startSole(t, durablePool, nodesAt(s...))
	storePlain(t, production.Addr())
	copies := []*redistest.Server{serverWith(t, dumpOf(t, s[0])), serverWith(t, dumpOf(t, s[1]))}
	staging := adoptDumps(t, copies)
	expectPlain(t, staging.Addr(), copies...)
	if id := poolID(t, copies[0]); id == "" || id == poolID(t, s[0]) {
		t.Fatalf("the copy has %q", id)
	}
	staging.restartWith(nodesAt(copies[0], s[1])...)
	staging.waitsBecause("from different pools")
}
