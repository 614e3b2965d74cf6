package integration

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// switchWaits begins the note of a move that waits for a disk before its switch.
const switchWaits = "the switch waits until the copies are saved"

// saveByHand makes a server that has save points refuse BGSAVE, so that a move waits until the test saves.
func saveByHand(t *testing.T, s *redistest.Server) {
	t.Helper()
	execute(t, s, "CONFIG", "SET", "save", "3600 1")
	execute(t, s, "ACL", "SETUSER", "default", "-bgsave")
}

// saveForSwitch gives a move the snapshot for which its switch waits, on a server that refuses BGSAVE.
func (p *managedPool) saveForSwitch(s *redistest.Server) {
	p.t.Helper()
	p.awaitNote(switchWaits)
	execute(p.t, s, "SAVE")
}

// awaitSecuring waits until a move has switched, and waits for its new servers.
func (p *managedPool) awaitSecuring() {
	p.t.Helper()
	p.awaitMove("the move has switched", func(s *move.Status) bool { return s.Phase == move.Securing })
}

// reloadUnasked changes the files, and does not wait for the move.
func (p *managedPool) reloadUnasked(nodes []string, settings ...string) {
	p.t.Helper()
	p.write(nodes, settings...)
	for _, d := range p.proxies {
		d.hangUp()
	}
}

func TestTakerThatCrashesAfterTheSwitchServesItsSavedCopies(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, change := range map[string]func(s []*redistest.Server) (from, to []string){
		"add":     func(s []*redistest.Server) (from, to []string) { return nodesAt(s[0]), nodesAt(s...) },
		"replace": func(s []*redistest.Server) (from, to []string) { return nodesAt(s[0]), nodesAt(s[1]) },
		"weights": func(s []*redistest.Server) (from, to []string) {
			return nodesAt(s...), []string{nodeAt("a", s[0], 1), nodeAt("b", s[1], 3)}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			aloneAndInAFleet(t, func(t *testing.T, start starter) {
				s := startRedis(t, 2)
				from, to := change(s)
				p := start(t, durablePool, from)
				storePlain(t, p.Addr())
				saveByHand(t, s[1])
				p.reloadUnasked(to)
				p.saveForSwitch(s[1])
				p.awaitSecuring()
				s[1].Kill()
				succeed(t, s[1].Restart())
				p.awaitStrays()
				if name == "add" {
					p.killAndRestart()
				}
				p.awaitServing()
				expectEqual(t, "the keys that clients find", countPlain(t, p.Addr()), plainKeys)
			})
		})
	}
}

func TestClientsGoOnWhileTheSwitchWaitsAndItsTakerRestarts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	saveByHand(t, s[1])
	p.reloadUnasked(nodesAt(s[1]))
	p.awaitNote(switchWaits)
	p.reports(`node \"a\" waits for its next own snapshot`)
	p.prints(switchWaits, "servers", "main")
	execute(t, p.Server, "SET", "late", "value")
	expectEqual(t, "the key on the present server", execute(t, s[0], "GET", "late"), any("value"))

	succeed(t, s[1].Restart())
	p.await("the move begins again", func() bool { return strings.Contains(p.Log(), "the move begins again") })
	p.uses(nodesAt(s[1]))
	expectEqual(t, "the late key", execute(t, s[1], "GET", "late"), any("value"))
}

func TestMoveThatWaitsForASnapshotCanBeCancelled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	saveByHand(t, s[1])
	p.reloadUnasked(nodesAt(s...))
	p.awaitNote(switchWaits)
	p.must("move", "main", "--cancel")
	expectPlain(t, p.Addr(), s[0])
	expectNoKeys(t, s[1])
}

// The names of the changed keys take more memory than a rest may use.
func TestMoveKeepsUpWithClientsWhileItWaitsForASnapshot(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	saveByHand(t, s[1])
	p.reloadUnasked(nodesAt(s[1]))
	p.awaitNote(switchWaits)
	const keys = 5000
	execute(t, s[0], "EVAL", "for i = 1, ARGV[1] do redis.call('SET', string.rep('k', 1000) .. i, 1) end", 0, keys)
	p.awaitMove("the changes are copied", func(s *move.Status) bool { return s.Copied >= keys/2 && strings.Contains(s.Note, switchWaits) })
	execute(t, s[1], "CONFIG", "SET", "save", "1 1")
	p.prints("done", "move", "main", "--wait")
	expectEqual(t, "the keys on the new server", len(keysOnServers(t, s[1:], 0)), keys)
}

// The copy of such a key can be a mix of several values, which a crash after the switch must not show.
func TestMarkerDoesNotVouchForALargeKeyThatChangesDuringItsCopy(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, changes := range []bool{false, true} {
		s := startRedis(t, 2)
		p := startSole(t, durablePool, nodesAt(s[0]))
		execute(t, s[0], "EVAL", "for i = 1, 2000 do redis.call('RPUSH', KEYS[1], string.rep('x', 1000)) end", 1, "queue")
		saveByHand(t, s[1])
		var done atomic.Bool
		var client sync.WaitGroup
		client.Go(func() {
			for changes && !done.Load() {
				_, _ = s[0].Do("RPOPLPUSH", "queue", "queue") // the marker shows if it fails
			}
		})
		stop := func() {
			done.Store(true)
			client.Wait()
		}
		t.Cleanup(stop)
		p.reloadUnasked(nodesAt(s[1]))
		p.awaitNote(switchWaits)
		stop()
		marker, _ := state.ParseMarker(execute(t, s[1], "GET", state.MarkerKey).(string))
		expectEqual(t, "the marker vouches for the copies", marker.Copied != "", !changes)
	}
}

func TestSwitchWaitsForTheFirstAppendOnlyFile(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := []*redistest.Server{redistest.Start(t), redistest.Start(t, "appendonly", "yes")}
	p := startSole(t, durablePool, nodesAt(s...))
	storePlain(t, p.Addr())
	execute(t, s[1], "CONFIG", "SET", "appendonly", "no")
	execute(t, s[1], "CONFIG", "SET", "rdb-key-save-delay", 1_000_000, "appendonly", "yes")
	p.reloadUnasked([]string{nodeAt("b", s[1], 1)})
	p.awaitNote(switchWaits + `: node "b" waits for its append-only file`)
	execute(t, s[1], "CONFIG", "SET", "appendonly", "no")
	execute(t, s[1], "CONFIG", "SET", "rdb-key-save-delay", 0, "appendonly", "yes")
	p.awaitSecuring()
	s[1].Kill()
	succeed(t, s[1].Restart())
	p.awaitMove("the move ends", func(s *move.Status) bool { return s.Phase == move.Done })
	p.awaitServing()
	expectPlain(t, p.Addr(), s[1])
}

func TestSwitchWaitsForTheDiskOfAReplicaAndAnAnnouncedStopDoesNot(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2}, "hand_over: true")
		storePlain(t, p.Addr())
		giver, _ := p.pair(p.nodes[0])
		taker := p.newNode("b", 2)
		slow := taker.servers[1]
		saveByHand(t, slow.Server)
		p.reloadUnasked(linesOf(p.nodes[0], taker), "hand_over: true")
		p.awaitNote(switchWaits + " on the replica at " + slow.Addr())

		giver.setPriority(0)
		p.await("the primary has handed over", func() bool { return p.http.poolState(t).Servers[0].Address != giver.Addr() })
		giver.setPriority(100)
		execute(t, slow.Server, "CONFIG", "SET", "save", "1 1")
		p.awaitMove("the move ends", func(s *move.Status) bool { return s.Phase == move.Done && s.Copied > 0 })
		expectEqual(t, "the keys that clients find", countPlain(t, p.Addr()), plainKeys)
	})
}

// The snapshot also has the state of the move from before the switch.
func TestClusterThatCrashesAfterTheSwitchServesItsSavedCopies(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	former := startRedis(t, 1)
	node, cluster := startSingleCluster(t)
	p := startSole(t, durablePool, nodesAt(former...))
	storePlain(t, p.Addr())
	execute(t, p.Server, "SET", "changed", "old")
	saveByHand(t, node)
	p.reloadUnasked(nil, cluster...)
	p.awaitNote(switchWaits)
	execute(t, p.Server, "SET", "changed", "new")
	execute(t, node, "SAVE")
	p.awaitSecuring()
	p.Kill()
	node.Kill()
	succeed(t, node.Restart())
	eventually(t, "the cluster works", func() bool { _, err := node.Do("GET", "changed"); return err == nil })
	succeed(t, p.Restart())
	p.await("the log says why the former server keeps its keys", func() bool { return strings.Contains(p.Log(), "may have older values") })
	expectEqual(t, "the keys that clients find", countPlain(t, p.Addr()), plainKeys)
	expectEqual(t, "the later value", execute(t, former[0], "GET", "changed"), any("new"))
}

func TestMoveIsNotDoneWhileItsGiverRestarts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := []*redistest.Server{redistest.Start(t, durable...), redistest.Start(t)}
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	saveByHand(t, s[1])
	p.reloadUnasked(nodesAt(s...))
	p.saveForSwitch(s[1])
	p.awaitSecuring()
	s[0].Kill()
	p.await("the giver is out", func() bool { return p.http.poolState(t).Servers[0].State != "up" })
	execute(t, s[1], "CONFIG", "SET", "save", "")
	succeed(t, s[0].Restart())
	p.prints("done, copied", "move", "main", "--wait")
	expectEqual(t, "the change", p.http.poolState(t).Move.Change == move.OnlySweep, false)
	expectPlain(t, p.Addr(), s...)
}
