//go:build linux

package integration

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

func TestFailedFirstBackupIsAWarningAcrossRestarts(t *testing.T) {
	tier.Long(t)
	inBothTopologies(t, func(t *testing.T, start starter) {
		p := start(t, durablePool, nodesAt(startRedis(t, 1, noSyncDelay...)...))
		noFolder := filepath.Join(p.file, "daily")
		p.begin("backup", noFolder).ends(1)
		p.expectNoFinding("backup_overdue")

		p.begin("backup", noFolder, "--keep", "7").ends(1)
		p.killAndRestart()
		p.awaitServing()
		for _, d := range p.proxies {
			d.statusIs(3, "Pool main has no backup")
		}
		if _, metrics := p.http.get(t, "/metrics"); !strings.Contains(metrics, "\nringmain_backup_due_timestamp_seconds") {
			t.Error("the alert has no series")
		}
		p.begin("dismiss", "backup_overdue").ends(0, "until you make the next")
		p.awaitEndOf("backup_overdue")

		p.begin("backup", t.TempDir(), "--keep", "7", "--pool", "mian").ends(2, "there is no pool")
		p.advises("backup_overdue", "run it again")
		p.begin("dismiss", "backup_overdue").ends(0)
		p.awaitEndOf("backup_overdue")

		text, err := os.ReadFile(p.file)
		succeed(t, err)
		succeed(t, os.WriteFile(p.file, []byte(strings.Replace(string(text), durablePool, durablePool+"\n    auth: {password_file: "+noFolder+"}", 1)), 0o600))
		p.begin("backup", t.TempDir(), "--keep", "7").ends(1, "password_file")
		p.advises("backup_overdue", "run it again")
		succeed(t, os.WriteFile(p.file, text, 0o600))
		p.begin("backup", t.TempDir(), "--keep", "7", "--min-free", "0").ends(0)
		p.awaitEndOf("backup_overdue")
	})
}

func TestFirstBackupIsNoWarningUntilItIsKilled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, list := startFilled(t, 1)
	delaySnapshots(t, list...)
	args := []string{"backup", t.TempDir(), "--keep", "7", "--min-free", "0", "--warn-after", "4s"}
	first := p.begin(args...)
	awaitBackupOn(t, list[0])
	p.begin(args...).ends(1, "another backup of this pool is running")
	p.await("the backup has run for longer than --warn-after", func() bool {
		a := p.http.poolState(t).Backups.Attempt
		return a.Due.Sub(a.Began) > 9*time.Second
	})
	p.expectNoFinding("backup_overdue")
	succeed(t, first.command.Process.Signal(syscall.SIGKILL))
	first.ends(-1)
	p.advises("backup_overdue", "run it again")
}

func TestCacheRemembersTheRegularBackupsOfItsQuorum(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, topology := range map[string]string{"sole": "{sole_proxy: true}", "fleet": "{store: raft, raft: {data: '" + t.TempDir() + "'}}"} {
		t.Run(name, func(t *testing.T) {
			var nodes []string
			for _, server := range startRedis(t, 3) {
				nodes = append(nodes, server.Addr())
			}
			program := currentProgram(t)
			s := newCountersSite(t, "topology: "+topology+"\npools: {main: {"+cachePool+", nodes: "+yamlList(nodes)+"}}")
			s.newQuorum("config.yaml", 3)
			s.run(program, "ringmain quorum init --at-once --record record", 0, "is initialised")
			proxy := s.serve(program, "config.yaml")
			firstReply(t, proxy, "SET", "plain", "kept")
			const warning = "The counters and fencing numbers have no backup"
			status := func() string {
				out, _ := s.command(program, "ringmain status").Output() // a finding is no failure here
				return string(out)
			}

			s.run(program, "ringmain backup token/daily --keep 7", 1, "No backup was made")
			proxy.Kill()
			succeed(t, proxy.Restart())
			expectFirstReply(t, proxy, "kept", "GET", "plain")
			eventually(t, "the status warns", func() bool { return strings.Contains(status(), warning) })

			s.run(program, "ringmain backup daily --keep 7 --min-free 0", 0, "Quorum safe is saved")
			eventually(t, "the status shows the backup instead", func() bool {
				out := status()
				return strings.Contains(out, "Last backup of the counters") && !strings.Contains(out, warning)
			})
			expectFirstReply(t, proxy, "kept", "GET", "plain")
		})
	}
}
