//go:build linux

package integration

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
)

// awaitLastBackup waits until each proxy serves, and states the time of the last backup.
func (p *managedPool) awaitLastBackup(at time.Time) {
	p.t.Helper()
	p.awaitServing()
	for _, d := range p.proxies {
		d.awaitOutput("Last backup: "+at.Format(time.DateTime), "status")
		d.awaitMetric(fmt.Sprintf(`ringmain_backup_last_success_timestamp_seconds{pool="main"} %g`, float64(at.Unix())))
	}
}

func TestLastBackupOutlastsAFlushAFailoverAMoveAndRestarts(t *testing.T) {
	tier.Long(t)
	inBothTopologies(t, func(t *testing.T, start starter) {
		list := startRedis(t, 3, slices.Concat(noSyncDelay, []string{"appendonly", "yes"})...)
		p := start(t, durablePool, nodeWith(list[0], list[1]))
		p.awaitCopies(1)
		storePlain(t, p.Addr())
		if out, _ := p.run("status", "--json"); strings.Contains(out, "backup") {
			t.Errorf("the pool has had no backup, but its status is %s", out)
		}
		p.proxies[len(p.proxies)/2].backUp()
		p.begin("backup", t.TempDir(), "--warn-after", "1s").ends(0)
		at := p.http.poolState(t).Backups.LastSuccess
		p.awaitLastBackup(at)

		execute(t, p.Server, "FLUSHALL")
		p.switchTo("a", list[1])
		p.killAndRestart()
		p.awaitLastBackup(at)

		p.awaitCopies(1)
		p.change([]string{nodeAt("b", list[2], 1)})
		for _, d := range p.proxies {
			d.Kill()
		}
		succeed(t, list[2].Terminate(testTimeout))
		succeed(t, list[2].Restart())
		p.killAndRestart()
		p.awaitLastBackup(at)

		p.advises("backup_overdue", "ringmain dismiss backup_overdue --pool main")
		p.begin("dismiss", "backup_overdue", "--pool", "main").ends(0)
		for _, d := range p.proxies {
			d.awaitEndOf("backup_overdue")
		}
		p.awaitLastBackup(at)
	})
}

func TestFullServerStoresTheLastBackup(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 1, noSyncDelay...)
	p := startManagedWith(t, currentProgram(t), durablePool, []option{soleProxy}, nodesAt(list...), nil)
	storePlain(t, p.Addr())
	execute(t, list[0], "CONFIG", "SET", "maxmemory", 1)
	p.backUp()
	if m, _ := state.ParseMarker(execute(t, list[0], "GET", state.MarkerKey).(string)); m.Backups == nil || m.Backups.Keys != plainKeys {
		t.Errorf("the marker has %+v", m.Backups)
	}
}

func TestRegularBackupsCleanUpAndSpareTheOneBeforeAFlush(t *testing.T) {
	tier.Long(t)
	tier.Linux(t)
	t.Parallel()
	p, list := startFilled(t, 2)
	dir := t.TempDir()
	begin := func() *commandRun { return p.begin("backup", dir, "--keep", "2", "--min-free", "1MiB") }
	folders := func(want int) []string {
		t.Helper()
		found, _ := filepath.Glob(filepath.Join(dir, "main-*"))
		if len(found) != want {
			t.Fatalf("there are %q, want %d", found, want)
		}
		return found
	}
	begin().ends(0)
	begin().ends(0)
	resume, killed := delaySnapshots(t, list[0]), begin()
	awaitBackupOn(t, list[0])
	begin().ends(1, "another backup of this pool is running")
	succeed(t, killed.command.Process.Signal(syscall.SIGKILL))
	killed.ends(-1)
	folders(3)
	resume()
	begin().ends(0, "Deleted")
	before := folders(2)[1]

	execute(t, p.Server, "FLUSHALL")
	for range 3 {
		begin().ends(0, "fell from 3000 to 0", before)
	}
	folders(3)
	p.statusIs(3, "fell from 3000 to 0", "ringmain dismiss keys_fell --pool main")
	p.begin("restore", folders(3)[2]).ends(0, "from after that fall")
	p.begin("restore", folders(3)[2], "--yes").ends(0, "from after that fall", "may still lack keys")
	p.begin("restore", dir).ends(1, "KEYS\n", before, "3000 (spared")
	files, _ := filepath.Glob(filepath.Join(before, "*"))
	p.begin(append([]string{"restore"}, files...)...).ends(0, "3000 keys would go")
	p.begin("restore", before, "--yes").ends(0, "start the applications now")
	expectPlain(t, p.Addr(), list...)
	p.begin("dismiss", "keys_fell").ends(0)
	begin().ends(0, "Deleted "+before)
	folders(2)
	p.expectNoFinding("keys_fell")
}

func TestRegularBackupLeavesRoomOnTheDisk(t *testing.T) {
	tier.All(t, "needs root for a small disk")
	tier.Linux(t)
	t.Parallel()
	p, _ := startFilled(t, 2)
	// The second run finds its room at first, and must stop while it writes.
	const script = `mount -t tmpfs -o size=1m small "$1" && for flag in '' --min-free=1000KiB --min-free=500KiB; do
  "$2" backup "$1" --keep 1 $flag --config "$3" >/dev/null; echo "exit $?, left: $(ls "$1" | wc -l)"
done`
	out, err := exec.Command("unshare", "--mount", "sh", "-c", script, "sh", t.TempDir(), currentProgram(t), p.file).CombinedOutput()
	for want, times := range map[string]int{"would leave less than": 2, "exit 1, left: 0": 2, "exit 0, left: 1": 1} {
		if err != nil || strings.Count(string(out), want) != times {
			t.Fatalf("%v, want %q %d times in:\n%s", err, want, times, out)
		}
	}
}

func TestRestoreStaysAFindingAfterTheDeathOfTheProxy(t *testing.T) {
	tier.Long(t)
	tier.Linux(t)
	t.Parallel()
	p, _ := startFilled(t, 2)
	dir := p.backUp()
	execute(t, p.Server, "FLUSHALL")
	empty := p.backUp()
	p.begin("dismiss", "keys_fell").ends(0)
	restore := p.begin("restore", dir, "--yes", "--rate", "20")
	eventuallyWithin(t, 4*testTimeout, "some keys arrive", func() bool { return countPlain(t, p.Addr()) > 0 })
	p.expectNoFinding("restore_incomplete")
	p.killAndRestart()
	restore.ends(1)
	p.awaitServing()
	p.begin("restore", empty, "--yes").ends(0, "again with the backup from 2", "may still lack keys")
	p.statusIs(3, "the backup from 2")
	p.begin("backup", t.TempDir(), "--keep", "1", "--min-free", "0").ends(0, "this backup may lack keys", "no earlier backups are deleted")
	p.begin("restore", filepath.Join(dir, "b.rdb"), "--yes").ends(0, "an earlier restore of other files is incomplete")
	p.advises("restore_incomplete", "ringmain dismiss restore_incomplete --pool main")
	p.awaitMetric(`ringmain_restore_incomplete{pool="main"} 1`)
	p.begin("dismiss", "restore_incomplete", "--pool", "main").ends(0, "no longer expects")
	p.expectNoFinding("restore_incomplete")
	p.begin("dismiss", "restore_incomplete").ends(0, "nothing to dismiss")
	p.begin("backup", filepath.Join(t.TempDir(), "m.tar.gz"), "--warn-after", "7d").ends(0, "is a folder")
	if b := p.http.poolState(t).Backups; b.Due.Sub(b.LastSuccess) != 7*24*time.Hour {
		t.Errorf("got %+v, want the next backup within a week", b)
	}
}
