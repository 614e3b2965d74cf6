package integration

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// hangUp makes the process reload its file, and does not wait.
func (d *deployed) hangUp() {
	d.t.Helper()
	process, err := os.FindProcess(d.Pid())
	succeed(d.t, err)
	succeed(d.t, process.Signal(syscall.SIGHUP))
}

func TestPlanEstimatesAMoveAndNamesDirectClients(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	expect(t, "CLIENT SETNAME", dial(t, s[0].Addr()).do("CLIENT", "SETNAME", "billing"), "+OK\r\n")
	p.write(nodesAt(s[1]))
	out := strings.Join(strings.Fields(p.prints("", "plan")), " ")
	for _, want := range []string{`about (299|300)\d keys \(\d+\.\d KiB\)`, "which takes about 1s", "The servers have room", "directly", "billing 127.0.0.1:"} {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("the plan lacks %q: %s", want, out)
		}
	}
	expectNoKeys(t, s[1])
}

func TestPlanSaysHowAnUnmanagedPoolKeepsItsKeys(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 3)
	p := &managedPool{t: t, mode: durablePool, deployed: deployWith(t, currentProgram(t), soleProxy, nodesAt(s[:2]...))}
	p.proxies = []*deployed{p.deployed}
	storePlain(t, p.Addr())
	p.edit(nodesAt(s...))
	p.prints("managed: true", "plan")
	p.change(nodesAt(s[:2]...))
	p.change(nodesAt(s...))
	expectPlain(t, p.Addr(), s...)
}

func TestAMoveShowsItsProgressAndOutlivesCtrlC(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.write(nodesAt(s...), "moves: {rate: 20, "+patientPause+"}")
	reload := exec.CommandContext(t.Context(), currentProgram(t), "reload", "--config", p.file)
	output, err := reload.StderrPipe()
	succeed(t, err)
	succeed(t, reload.Start())
	lines := bufio.NewScanner(output)
	for lines.Scan() && !strings.Contains(lines.Text(), "% pool main: copying") {
	}
	succeed(t, reload.Process.Signal(os.Interrupt))
	if !lines.Scan() || !strings.Contains(lines.Text(), "continues what it has begun") || reload.Wait() == nil {
		t.Errorf("after Ctrl-C, the command prints %q", lines.Text())
	}
	p.prints("pool main: copying", "move", "main")
	p.prints("pool main: copying", "servers", "main")
	if _, metrics := p.http.get(t, "/metrics"); !strings.Contains(metrics, `ringmain_move_active{pool="main"} 1`) {
		t.Error("the metrics show no move")
	}
	p.finishMove()
	expectPlain(t, p.Addr(), s...)
	if log := p.Log(); !strings.Contains(log, "keys begin to move") || !strings.Contains(log, "outcome=done") {
		t.Error("the log does not show the move")
	}
}

func TestACancelledMoveLeavesEverythingInPlace(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		s := startRedis(t, 2)
		p := startSole(t, mode, nodesAt(s[0]))
		storePlain(t, p.Addr())
		p.refuses("no keys of pool \"main\" are moving", "move", "main", "--cancel")
		p.beginMove(nodesAt(s...))
		p.prints("cancelled", "move", "main", "--cancel")
		expectPlain(t, p.Addr(), s[0])
		expectNoKeys(t, s[1])
		p.expects("To try again, run ringmain reload")
		p.prints("would be copied", "plan")
		p.change(nodesAt(s...))
		expectPlain(t, p.Addr(), s...)
		p.lists(nodesAt(s...))
	})
}

func TestNewServersKeepTheRecordOfACancelledMoveWhileTheyAreInTheFile(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.beginMove(nodesAt(s[1]))
	p.prints("cancelled", "move", "main", "--cancel")
	succeed(t, p.Restart())
	p.awaitServing()
	if n := countPlain(t, p.Addr()); n != plainKeys {
		t.Fatalf("after a restart, clients find %d keys", n)
	}
	p.awaitMove("the move goes on", (*move.Status).Active)
	p.prints("cancelled", "move", "main", "--cancel")
	p.change(nodesAt(s[0]))
	if n := execute(t, s[1], "DBSIZE"); n != int64(0) {
		t.Errorf("the other server still has %d keys", n)
	}
}

func TestAKilledProxyTakesItsMoveUpAgain(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		s := startRedis(t, 4)
		p := startSole(t, mode, nodesAt(s[:3]...))
		load := newMirroredLoad(t, p.addresses(), 0, 3)
		// The file lists only one server with the record.
		p.beginMove([]string{nodeAt("c", s[2], 1), nodeAt("d", s[3], 1)})
		succeed(t, p.Restart())
		p.awaitServing()
		p.awaitMove("the move goes on", (*move.Status).Active)
		load.during("after the restart", s, p.finishMove)
		expectNoKeys(t, s[:2]...)

		p.write(nodesAt(s[:3]...))
		succeed(t, p.Restart())
		p.awaitServing()
		load.during("a restart with another list", s, func() { p.uses(nodesAt(s[:3]...)) })
	})
}

func TestAKilledProxyTakesUpItsMoveToARedisCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s, cluster := startRedis(t, 2), startNodes(t, 3, 0)
	p := startSole(t, durablePool, nodesAt(s...))
	load := newMirroredLoad(t, p.addresses(), 0)
	p.beginMove(nil, "discovery: cluster", "nodes: ['"+cluster.nodes[0].Addr()+"']")
	succeed(t, p.Restart())
	p.awaitServing()
	p.awaitMove("the move goes on", (*move.Status).Active)
	load.during("after the restart", append(s, cluster.nodes...), p.finishMove)
	expectNoKeys(t, s...)
}

func TestAMoveWithoutPermissionForgetsOrIsRefused(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		s := startRedis(t, 2)
		execute(t, s[1], "ACL", "SETUSER", "default", "-restore")
		p := startSole(t, mode, nodesAt(s[0]))
		storePlain(t, p.Addr())
		p.write(nodesAt(s...))
		if mode == cachePool {
			p.prints(`are forgotten, because node "b" refuses RESTORE`, "reload")
			if n := countPlain(t, p.Addr()); n == 0 || n == plainKeys {
				t.Errorf("%d keys are left", n)
			}
			return
		}
		p.refuses(`node "b" refuses RESTORE`, "reload")
		expectPlain(t, p.Addr(), s[0])
		execute(t, s[1], "ACL", "SETUSER", "default", "+restore")
		p.prints("done, copied", "reload")
		expectPlain(t, p.Addr(), s...)
	})
}

// usedMemory returns the field of this name in INFO.
func usedMemory(t *testing.T, s *redistest.Server) int64 {
	return serverinfo.Info(execute(t, s, "INFO", "memory").(string)).Number("used_memory")
}

func TestAFullDestinationEndsTheMoveOfADurablePool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, policy := range []string{"noeviction", "allkeys-lru"} {
		s := startRedis(t, 2, "maxmemory-policy", policy)
		p := startSole(t, durablePool, nodesAt(s[0]))
		storePlain(t, p.Addr())
		p.beginMove(nodesAt(s[1]))
		execute(t, s[1], "CONFIG", "SET", "maxmemory", usedMemory(t, s[1])+50_000)
		_, _ = p.runWithin(testTimeout, "move", "main", "--rate", "0") // it fails if the move has ended already
		p.refuses("maxmemory", "move", "main", "--wait")
		expectPlain(t, p.Addr(), s[0])
		expectNoKeys(t, s[1])
		p.write(nodesAt(s[1]))
		p.refuses("raise its maxmemory", "reload")
		execute(t, s[1], "CONFIG", "SET", "maxmemory", 0)
		p.prints("done, copied", "reload")
		expectPlain(t, p.Addr(), s[1])
	}
}

func TestACacheCanForgetTheKeysThatMove(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, cachePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.change(nodesAt(s...), "moves: {keys: forget}")
	if expectNoKeys(t, s[1]); countPlain(t, p.Addr()) > plainKeys*2/3 {
		t.Error("the keys have not got another server")
	}
}

func TestADeadServerCanBeRemoved(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		s := startRedis(t, 3)
		p := startSole(t, mode, nodesAt(s...))
		storePlain(t, p.Addr())
		left := len(keysOnServers(t, s[:2], 0))
		s[2].Kill()
		eventually(t, "the server is down", func() bool { return p.http.poolState(t).Servers[2].State != "up" })
		p.write(nodesAt(s[:2]...))
		if mode == durablePool {
			p.prints("would be lost", "plan")
			p.refuses("ringmain reload --force", "reload")
			p.prints(`the keys of node "c" are lost`, "reload", "--force")
		} else {
			p.must("reload")
		}
		if p.lists(nodesAt(s[:2]...)); countPlain(t, p.Addr()) != left {
			t.Errorf("%d keys are left, want %d", countPlain(t, p.Addr()), left)
		}
	})
}

// A pool that has not been in use has no layout to hand over, so the new servers would begin empty.
func TestServersOfADurablePoolThatWaitsCannotBeReplaced(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.Kill()
	succeed(t, s[0].Stop())
	succeed(t, p.Restart())
	p.write(nodesAt(s[1:]...))
	eventually(t, "the pool waits", func() bool { return strings.Contains(p.Log(), "is not in use yet") })
	p.refuses("Bring it back", "reload")
	succeed(t, s[0].Continue())
	p.await("the server is up", func() bool { return p.http.poolState(t).Servers[0].State == "up" })
	p.must("reload")
	expectPlain(t, p.Addr(), s[1:]...)
}

func TestNoKeyMovesWhileASecondSoleProxyUsesTheServers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	p := startSole(t, durablePool, nodesAt(s[:2]...))
	storePlain(t, p.Addr())
	second := startOverFrozen(t, p, nodesAt(s[:2]...))
	p.write(nodesAt(s...))
	p.refuses("stop that proxy", "reload")
	expectPlain(t, second.Addr(), s[:2]...)
	succeed(t, second.Terminate(testTimeout))
	p.prints("", "reload")
	p.uses(nodesAt(s...))
	expectPlain(t, p.Addr(), s...)
}

func TestADurablePoolNeverEmptiesAServer(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 3)
	p := startSole(t, durablePool, nodesAt(s[:2]...))
	storePlain(t, p.Addr())
	execute(t, s[1], "SAVE")
	p.change(nodesAt(s...))
	succeed(t, s[1].Restart()) // with the keys that it had before the move
	strays := p.awaitStrays()
	if found, stored := countPlain(t, p.Addr()), len(keysOnServers(t, s, 0)); found != plainKeys || stored != plainKeys+strays {
		t.Fatalf("clients find %d keys, and the servers store %d, of which %d are strays", found, stored, strays)
	}
	p.must("clean", "main", "--leftovers", "--yes")
	expectPlain(t, p.Addr(), s...)
}

func TestADurablePoolWaitsForTheOnlyServerWithItsRecord(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2, durable...)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.Kill()
	s[0].Kill()
	p.write(nodesAt(s...))
	succeed(t, p.Restart())
	p.await("the new server waits", func() bool { return strings.Contains(p.http.poolState(t).Servers[1].Reason, "may know better") })
	if n := refusals(t, p.Addr()); n != fleetKeys {
		t.Errorf("%d of %d keys are refused", n, fleetKeys)
	}
	succeed(t, s[0].Restart())
	p.awaitServing()
	p.uses(nodesAt(s...))
	expectPlain(t, p.Addr(), s...)
}

func TestAServerWithKeysThatBelongElsewhereWaitsForAnOperator(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	storePlain(t, s[0].Addr())
	d := deployWith(t, currentProgram(t), soleProxy, nodesAt(s...), durablePool)
	d.await("the server waits", func() bool { return strings.Contains(d.http.poolState(t).Servers[0].Reason, "ringmain adopt") })
	// The way to keep all keys: begin with the one server.
	succeed(t, d.Terminate(testTimeout))
	execute(t, s[1], "FLUSHALL")
	p := startSole(t, durablePool, nodesAt(s[0]))
	p.change(nodesAt(s...))
	expectPlain(t, p.Addr(), s...)
}

func TestLeftoversStayUntilTheReplicaHasTheCopies(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 3, "repl-diskless-sync-delay", "0")
	execute(t, s[2], "REPLICAOF", "127.0.0.1", s[1].Port())
	awaitReplication(t, s[2], s[1])
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	succeed(t, s[2].Stop())
	p.write(nodesAt(s[1]))
	p.hangUp()
	p.awaitMove("the move waits for the replica", func(s *move.Status) bool { return s.Phase == move.Securing && strings.Contains(s.Note, "its replicas") })
	expectPlain(t, p.Addr(), s[0])
	succeed(t, s[2].Continue())
	p.prints("done", "move", "main", "--wait")
	expectPlain(t, p.Addr(), s[2])
	expectNoKeys(t, s[0])
}

func TestAMoveEndsUnderHeavyWritesOrSaysWhy(t *testing.T) {
	tier.Overload(t)
	t.Parallel()
	s := startRedis(t, 3)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	flood := func(args ...string) (stop func()) {
		host, port := hostPort(p.Addr())
		c := exec.Command("redis-benchmark", append([]string{"-h", host, "-p", port, "-l", "-q", "-c", "4", "-r", "20000"}, args...)...)
		succeed(t, c.Start())
		stop = func() { _, _ = c.Process.Kill(), c.Wait() }
		t.Cleanup(stop)
		return stop
	}
	stop := flood("-P", "16", "-t", "set")
	eventually(t, "the clients write", func() bool { return execute(t, s[0], "DBSIZE").(int64) > 10_000 })
	p.change(nodesAt(s[:2]...))
	stop()

	fields := []any{"HSET", "busy"}
	for i := range 20_000 {
		fields = append(fields, i, i)
	}
	execute(t, p.Server, fields...)
	flood("HINCRBY", "busy", "0", "1")
	eventually(t, "the clients write", func() bool { return execute(t, p.Server, "HGET", "busy", 0) != "0" })
	p.write([]string{nodeAt("c", s[2], 1)}, "moves: {max_pause: 1ms, max_busy_pause: 1ms, rate: 0}")
	p.refuses(`the key "busy"`, "reload")
	if expectNoKeys(t, s[2]); countPlain(t, p.Addr()) != plainKeys {
		t.Error("keys are lost")
	}
	if _, metrics := p.http.get(t, "/metrics"); !strings.Contains(metrics, fmt.Sprintf("ringmain_move_failed{pool=%q} 1", "main")) {
		t.Error("the metrics show no failure")
	}
}
