//go:build linux

package integration

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// soleProxyOf returns a starter for a sole proxy that runs program.
func soleProxyOf(program string) starter {
	return func(t *testing.T, mode string, nodes []string, settings ...string) *managedPool {
		t.Helper()
		return startManagedWith(t, program, mode, []option{soleProxy}, nodes, settings)
	}
}

// wholeMarker returns the marker on a server. The test fails if the current code would drop or change a part of it.
func wholeMarker(t *testing.T, s *redistest.Server) state.Marker {
	t.Helper()
	stored, _ := execute(t, s, "GET", state.MarkerKey).(string)
	marker, ok := state.ParseMarker(stored)
	if !ok {
		t.Fatalf("cannot read the marker %q", stored)
	}
	expectEqual(t, "the marker, encoded again", marker.Encode(), stored)
	return marker
}

// Only the history in the markers shows that the primary has begun empty, and so must not overwrite the server that returns.
func TestHistoryOf060ProtectsAReturningServerAfterAnUpgradeAndARollback(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	released := buildRelease(t, release060)
	p, both, mount := startWithoutVolumes(t, soleProxyOf(released))
	if record := wholeMarker(t, both[0]).Replication; record == nil || record.History == nil {
		t.Fatalf("0.6.0 has stored no history: %+v", record)
	}
	giveVolumeBack := func(i int) {
		both[i].Kill()
		mount[i]()
		succeed(t, both[i].Restart())
	}

	p.replaceBy(currentProgram(t))
	p.awaitServing()
	p.awaitCopies(1)
	giveVolumeBack(0)
	p.awaitOut(both[0], keepsItsWrites)

	p.replaceBy(released)
	p.awaitServing()
	p.awaitOut(both[0], keepsItsWrites)
	giveVolumeBack(1)
	p.await("a server is attached", func() bool { return hasFollower(both[0]) || hasFollower(both[1]) })
	p.awaitCopies(1)
	p.awaitServing()
	expectEqual(t, "the keys", countPlain(t, p.Addr()), plainKeys)
}

// Each release restores the archive of the other, and shows the other's record of that backup.
func TestArchiveAndLastBackupOf060OutlastAnUpgradeAndARollback(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	released, current, list := buildRelease(t, release060), currentProgram(t), startRedis(t, 2, noSyncDelay...)
	p := soleProxyOf(released)(t, durablePool, nodesAt(list...))
	storePlain(t, p.Addr())
	server, _ := redistest.ServerPath()
	for _, next := range []string{current, released} {
		archive := p.runOwnProgram(nil, "backup", "-")
		recorded := p.http.poolState(t).Backups
		if recorded.Keys != plainKeys {
			t.Fatalf("the pool has recorded %+v, want a backup of %d keys", recorded, plainKeys)
		}
		p.replaceBy(next)
		p.awaitLastBackup(recorded.LastSuccess)

		execute(t, p.Server, "FLUSHALL")
		expectEqual(t, "the keys before the restore", countPlain(t, p.Addr()), 0)
		p.runOwnProgram(archive, "restore", "-", "--yes", "--server", server)
		expectPlain(t, p.Addr(), list...)
	}
}

// 0.7.0 stores a fleet's patterns, format 5, the seats after a change, and a backup with counters.
func TestSidecarAndBackupOf070OutlastAnUpgradeAndARollback(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	released, current, cache := buildRelease(t, release070), currentProgram(t), startRedis(t, 2)
	s := newCountersSite(t, quorumMember+"pools: {main: {on_node_down: reroute, nodes: "+yamlList([]string{cache[0].Addr(), cache[1].Addr()})+"}}")
	voters := s.newQuorum("old.yaml", 3)
	s.run(released, "ringmain quorum init --at-once --config old.yaml", 0, "is initialised")
	text, err := os.ReadFile(filepath.Join(s.dir, "old.yaml"))
	succeed(t, err)
	next := s.newQuorum("spare.yaml", 1)[0]
	succeed(t, os.WriteFile(filepath.Join(s.dir, "config.yaml"), bytes.Replace(text, []byte(voters[2].Addr()), []byte(next.Addr()), 1), 0o600))
	s.run(released, "ringmain quorum change safe --from old.yaml", 0, "")

	isSettled, takesPart := regexp.MustCompile(`"settled": ?true`), regexp.MustCompile(`"state": ?"(votes|quarantine)"`)
	for i, program := range []string{released, current, released} {
		proxy := s.serve(program, "config.yaml")
		expectFirstReply(t, proxy, int64(i+1), "INCR", "counter:a")
		w := dialDatabase(t, proxy.Addr(), 1)
		awaitPrefix(t, w, fmt.Sprint(":", i+1), "INCR", "cached")
		eventually(t, "the patterns are settled, and all servers have their identities", func() bool {
			out, _ := s.command(program, "ringmain status --json").Output() // a finding is no failure here
			return isSettled.Match(out) && len(takesPart.FindAll(out, -1)) == 3
		})
		s.run(program, "ringmain format main", 0, "5")
		if i == 0 {
			s.run(released, "ringmain backup saved --only-counters", 0, "1 counter")
		}
		succeed(t, proxy.Terminate(testTimeout))
	}

	killEach(voters[0], voters[1], voters[2], next)
	s.newQuorum("config.yaml", 3)
	s.run(current, "ringmain restore saved --only-counters --skip 100 --yes", 0, "")
	expectFirstReply(t, s.serve(current, "config.yaml", "topology:", "#", "\npools:", "\npools: {main: {embedded: 1}}\n#"), int64(102), "INCR", "counter:a")
}

// runOwnProgram runs a command with the proxy's program, whereas begin always uses the current one. It returns the standard output.
func (d *deployed) runOwnProgram(stdin []byte, args ...string) []byte {
	d.t.Helper()
	var stderr bytes.Buffer
	command := exec.CommandContext(d.t.Context(), d.program, append(args, "--config", d.file)...)
	command.Stdin, command.Stderr = bytes.NewReader(stdin), &stderr
	out, err := command.Output()
	if err != nil {
		d.t.Fatalf("%v: %v\n%s", args, err, &stderr)
	}
	return out
}
