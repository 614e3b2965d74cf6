package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// slowSaves makes each save of a server with plainKeys outlast a test.
var slowSaves = []string{"rdb-key-save-delay", "900000"}

var withAppendOnlyFile = slices.Concat(noSyncDelay, []string{"appendonly", "yes", "appendfsync", "always"})

// startBeforeFirstFile returns a pool with keys, whose replica has just had its copy, and saves slowly.
func startBeforeFirstFile(t *testing.T, start starter, options []string, settings ...string) (p *managedPool, primary, replica *redistest.Server) {
	t.Helper()
	primary, replica = redistest.Start(t, options...), redistest.Start(t, slices.Concat(options, slowSaves)...)
	t.Cleanup(func() { // a fork outlives its server
		killChildren(primary)
		killChildren(replica)
	})
	p = start(t, durablePool, nodeWith(primary), settings...)
	storePlain(t, p.Addr())
	p.change(nodeWith(primary, replica), settings...)
	p.awaitCopies(1)
	return p, primary, replica
}

// hasPersistence reports whether a server's INFO persistence has a line.
func hasPersistence(t *testing.T, s *redistest.Server, line string) bool {
	t.Helper()
	text, _ := execute(t, s, "INFO", "persistence").(string)
	return strings.Contains(text, line+"\r\n")
}

// breakSave ends the save that a server is making, which counts as a failure. The next ones are quick.
func breakSave(t *testing.T, s *redistest.Server) {
	t.Helper()
	tier.Linux(t)
	execute(t, s, "CONFIG", "SET", "rdb-key-save-delay", "0")
	if !killChildren(s) {
		t.Fatal("the system does not list a server's children in /proc")
	}
}

// killChildren kills the forks of a server, and reports whether the system has listed them.
func killChildren(s *redistest.Server) bool {
	children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", s.Pid()))
	for word := range strings.FieldsSeq(string(children)) {
		if pid, err := strconv.Atoi(word); err == nil {
			child, _ := os.FindProcess(pid) // never fails on Unix
			_ = child.Kill()                // it may have ended by itself
		}
	}
	return err == nil
}

func (p *managedPool) waitsForDiskOf(s *redistest.Server) {
	p.t.Helper()
	p.advises("first_file", s.Addr()+" is still writing its full copy to disk")
	p.await("status --wait names the server", func() bool {
		out, err := p.runWithin(testTimeout, "status", "--wait", "300ms")
		if err == nil {
			p.t.Fatalf("status --wait succeeds:\n%s", out)
		}
		return strings.Contains(out, "server "+s.Addr())
	})
}

func TestPlannedStepsWaitForTheFirstFileAcrossRestartsOfTheProxy(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	aloneAndInAFleet(t, func(t *testing.T, start starter) {
		p, primary, replica := startBeforeFirstFile(t, start, withAppendOnlyFile)
		p.waitsForDiskOf(replica)
		p.Kill()
		succeed(t, p.Restart())
		p.awaitServing()
		p.waitsForDiskOf(replica)
		p.prints("is still writing its full copy to disk", "servers", "main")
		p.refuses("full copy to disk", "failover", "--from", primary.Addr(), "--wait", "0s")
		_, metrics := p.http.get(t, "/metrics")
		expectEqual(t, "the metric", strings.Contains(metrics, `ringmain_node_unsaved{address="`+replica.Addr()+`",node="a",pool="main"} 1`), true)

		// Redis tries again by itself, and the command waits for that.
		breakSave(t, replica)
		p.prints("the primary is "+replica.Addr(), "failover", "a")
		p.must("status", "--wait", "1m")
		primary.Kill()
		replica.Kill()
		succeed(t, replica.Restart())
		expectEqual(t, "the keys on its disk", len(keysOnServers(t, []*redistest.Server{replica}, 0)), plainKeys)
	})
}

func TestAnnouncedStopDoesNotWaitForTheFirstFileButTheNextStopDoes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, former, heir := startBeforeFirstFile(t, startSole, withAppendOnlyFile, "hand_over: true")
	execute(t, former, "CONFIG", "SET", "replica-priority", "0")
	p.awaitNode("a", "has another primary", func(s api.ServerState) bool { return s.State == "up" && s.Address == heir.Addr() })
	execute(t, former, "CONFIG", "SET", "replica-priority", "100")
	p.awaitCopies(1)
	p.waitsForDiskOf(heir)
	p.refuses("its primary "+heir.Addr()+" is still writing", "failover", "--from", former.Addr(), "--wait", "0s")
	breakSave(t, heir)
	p.must("status", "--wait", "1m")
}

func TestLaterRewritesDelayNoPlannedStep(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, primary, replica := startBeforeFirstFile(t, startSole, withAppendOnlyFile)
	breakSave(t, replica)
	p.must("status", "--wait", "1m")
	for _, s := range []*redistest.Server{primary, replica} {
		execute(t, s, "CONFIG", "SET", slowSaves[0], slowSaves[1])
		execute(t, s, "BGREWRITEAOF")
	}
	p.Kill()
	execute(t, replica, "CLIENT", "KILL", "TYPE", "master")
	eventually(t, "the replica resumes", func() bool {
		text, _ := execute(t, primary, "INFO", "stats").(string)
		return strings.Contains(text, "sync_partial_ok:1")
	})
	succeed(t, p.Restart())
	for range 2 {
		p.must("status", "--wait", "20s")
		p.prints("in place of", "failover", "a")
	}
	p.must("status", "--wait", "20s")
	for _, s := range []*redistest.Server{primary, replica} {
		expectEqual(t, "the rewrite still runs", hasPersistence(t, s, "aof_rewrite_in_progress:1"), true)
	}
}

func TestCopyThatAReplicaFetchesWhileNoProxyRunsIsAwaited(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, primary, replica := startBeforeFirstFile(t, startSole, withAppendOnlyFile)
	breakSave(t, replica)
	p.must("status", "--wait", "1m")
	p.Kill()
	execute(t, replica, "CONFIG", "SET", slowSaves[0], slowSaves[1])
	execute(t, replica, "REPLICAOF", "NO", "ONE") // so that it cannot resume
	host, port := hostPort(primary.Addr())
	execute(t, replica, "REPLICAOF", host, port)
	eventually(t, "the replica has its copy", func() bool { return hasPersistence(t, replica, "aof_rewrite_in_progress:1") })
	succeed(t, p.Restart())
	p.awaitCopies(1)
	p.waitsForDiskOf(replica)
}

func TestDisklessCopyGetsASnapshotUnlessTheServerSavesNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		save, load string
		waits      bool
	}{
		"diskless":      {"3600 1", "swapdb", true},
		"from a file":   {"3600 1", "disabled", false},
		"saves nothing": {"", "swapdb", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, _, replica := startBeforeFirstFile(t, startSole, slices.Concat(noSyncDelay, []string{"save", c.save, "repl-diskless-load", c.load}))
			if c.waits {
				p.waitsForDiskOf(replica)
				breakSave(t, replica)
				p.advises("first_file", "fails to write its full copy")
				execute(t, replica, "BGSAVE")
			}
			p.must("status", "--wait", "20s")
			_, err := os.Stat(filepath.Join(replica.Dir(), "dump.rdb"))
			expectEqual(t, "it has a dump", err == nil, c.save != "")
		})
	}
}
