package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// awaitStrays waits until all servers are in use and the pool has counted some strays, and returns their number.
func (p *managedPool) awaitStrays() (strays int) {
	p.t.Helper()
	p.await("the pool has strays", func() bool {
		strays = 0
		state := p.http.poolState(p.t)
		for _, s := range state.Servers {
			if s.State != "up" {
				return false
			}
			strays += s.Strays
		}
		return strays > 0 && !state.Move.Active()
	})
	return strays
}

func expectEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// finds waits until the dashboard's findings contain a text.
func (d *deployed) finds(text string) {
	d.t.Helper()
	d.await("the dashboard says: "+text, func() bool {
		_, body := d.http.get(d.t, "/api/status")
		return strings.Contains(body, text)
	})
}

// restore restarts a server with a dump.
func restore(t *testing.T, s *redistest.Server, dump []byte) {
	t.Helper()
	s.Kill()
	succeed(t, os.WriteFile(filepath.Join(s.Dir(), "dump.rdb"), dump, 0o600))
	succeed(t, s.Restart())
}

// withOneOrMany runs a test with a sole proxy, and in `make release-check` also with a fleet.
func withOneOrMany(t *testing.T, test func(t *testing.T, start func(nodes []string, settings ...string) *managedPool)) {
	t.Run("sole", func(t *testing.T) {
		t.Parallel()
		test(t, func(nodes []string, settings ...string) *managedPool {
			return startSole(t, durablePool, nodes, settings...)
		})
	})
	t.Run("fleet", func(t *testing.T) {
		tier.Variant(t, "the same with a fleet")
		t.Parallel()
		test(t, func(nodes []string, settings ...string) *managedPool {
			return startManaged(t, durablePool, []option{newRaftMembers(t, 1).inFleet}, nodes, settings)
		})
	})
}

func TestKeysOfABackupFromBeforeAMoveAreKeptHiddenAndStopTheNextMove(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	withOneOrMany(t, func(t *testing.T, start func([]string, ...string) *managedPool) {
		s := startRedis(t, 3)
		p := start(nodesAt(s[0]))
		storePlain(t, p.Addr())
		backup := dumpOf(t, s[0])
		p.change(nodesAt(s[:2]...))
		expect(t, "FLUSHALL", dial(t, p.Addr()).do("FLUSHALL"), "+OK\r\n")
		restore(t, s[0], backup)

		strays := p.awaitStrays()
		p.finds(fmt.Sprint(strays, " strays"))
		succeed(t, p.Restart())
		expectEqual(t, "the strays after a restart", p.awaitStrays(), strays)
		p.awaitServing()
		visible := plainKeys - strays
		w := dial(t, p.Addr())
		expect(t, "DBSIZE", w.do("DBSIZE"), fmt.Sprintf(":%d\r\n", visible))
		expectEqual(t, "KEYS", strings.Count(w.do("KEYS", "*"), "plain"), visible)

		p.write(nodesAt(s...))
		p.hangUp()
		p.expects("ringmain rehome main")
		expectEqual(t, "the keys on the first server", len(keysOnServers(t, s[:1], 0)), plainKeys)
		p.must("rehome", "main", "--yes")
		p.hangUp()
		p.uses(nodesAt(s...))
		expectPlain(t, p.Addr(), s...)
	})
}

func TestServersThatHaveSwappedTheirDataLoseNoKey(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s...))
	storePlain(t, p.Addr())
	dumps := [][]byte{dumpOf(t, s[0]), dumpOf(t, s[1])}
	swap := func() {
		restore(t, s[0], dumps[1])
		restore(t, s[1], dumps[0])
		p.await("both servers wait", func() bool {
			list := p.http.poolState(t).Servers
			return strings.Contains(list[0].Reason, `data of node "b"`) && strings.Contains(list[1].Reason, `data of node "a"`)
		})
	}

	swap()
	restore(t, s[0], dumps[0])
	restore(t, s[1], dumps[1])
	p.await("both servers are used without adopt", func() bool {
		list := p.http.poolState(t).Servers
		return list[0].State == "up" && list[1].State == "up"
	})
	expectPlain(t, p.Addr(), s...)

	swap()
	p.prints(`Node a holds the data of node "b"`, "servers", "main")
	p.must("adopt", "main")
	p.await("all keys are strays", func() bool { return p.awaitStrays() == plainKeys })
	p.must("rehome", "main", "--yes")
	expectPlain(t, p.Addr(), s...)
}

func TestGiverThatIsKilledInTheSweepNeedsNoOperator(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, saves := range map[string][]string{"append-only file": {"appendonly", "yes"}, "snapshots": {"save", "3600 1"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := []*redistest.Server{redistest.Start(t, saves...), redistest.Start(t)}
			p := startSole(t, durablePool, nodesAt(s[0]))
			storePlain(t, p.Addr())
			execute(t, s[0], "SAVE")
			p.write(nodesAt(s...), "moves: {rate: 600, "+patientPause+"}")
			p.hangUp()
			p.awaitMove("the sweep runs", func(s *move.Status) bool { return s.Phase == move.Sweeping && s.Examined > 0 })
			succeed(t, s[0].Restart())
			p.await("the leftovers are deleted", func() bool { return len(keysOnServers(t, s, 0)) == plainKeys })
			p.uses(nodesAt(s...))
			p.awaitServing()
			expectPlain(t, p.Addr(), s...)
		})
	}
}

func TestCopiesStayIfTheirGiverComesBackEmpty(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.beginMove(nodesAt(s...))
	succeed(t, s[0].Restart())
	strays := p.awaitStrays()
	p.finds("keys are lost")
	succeed(t, p.Restart())
	p.finds("keys are lost")
	p.awaitStrays()
	expectEqual(t, "the copies", len(keysOnServers(t, s[1:], 0)), strays)
	p.must("rehome", "main", "--yes")
	p.change(nodesAt(s...))
	expectEqual(t, "the keys that are saved", countPlain(t, p.Addr()), strays)
}

func TestKeyThatAScriptWritesElsewhereStopsAMove(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, during := range []bool{false, true} {
		s := startRedis(t, 3)
		p := startSole(t, durablePool, nodesAt(s[:2]...))
		storePlain(t, p.Addr())
		key := "{" + keysOnServers(t, s[1:2], 0)[0] + "}:undeclared"
		if during {
			p.beginMove(nodesAt(s...))
		}
		execute(t, s[0], "SET", key, "the only copy")
		if !during {
			p.write(nodesAt(s...))
			p.hangUp()
		}
		p.expects("1 stray")
		expectEqual(t, "the key", execute(t, s[0], "GET", key), any("the only copy"))
	}
}

func TestFleetSaysThatItsStoreLeadsToServersThatAreGone(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 1)
	p := startManaged(t, durablePool, []option{newRaftMembers(t, 1).inFleet}, nodesAt(s...), nil)
	restored := serverWith(t, dumpOf(t, s[0]))
	s[0].Kill()
	p.restartWith(nodesAt(restored)...)
	p.waitsBecause("empty the store")
}

func TestPoolWithStraysStaysDurable(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	backup := dumpOf(t, s[0])
	p.change(nodesAt(s...))
	restore(t, s[0], backup)
	p.awaitStrays()
	p.mode = cachePool
	p.write(nodesAt(s...))
	p.refuses("must stay durable", "reload", "--force")
	expectEqual(t, "the keys on the first server", len(keysOnServers(t, s[:1], 0)), plainKeys)
}

// The new server dies for good after the switch, before the sweep. So the former server has their only copies.
func TestTheWayBackKeepsTheKeysThatOnlyTheFormerServerHas(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := []*redistest.Server{redistest.Start(t), redistest.Start(t, "save", "3600 1")}
	execute(t, s[1], "ACL", "SETUSER", "default", "-bgsave")
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.write(nodesAt(s...))
	p.hangUp()
	p.saveForSwitch(s[1])
	p.awaitSecuring()
	s[1].Kill()
	p.await("the new server is down", func() bool { return p.http.poolState(t).Servers[1].State != "up" })

	p.write(nodesAt(s[0]))
	p.refuses("ringmain rehome main --yes", "reload", "--force")
	expectEqual(t, "the keys on the former server", len(keysOnServers(t, s[:1], 0)), plainKeys)
	p.refuses("Node b is out, so its strays stay", "rehome", "main", "--yes")
	p.must("reload", "--force")
	p.uses(nodesAt(s[0]))
	p.awaitServing()
	expectPlain(t, p.Addr(), s[0])
}
