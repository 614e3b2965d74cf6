package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// startFilled starts a sole proxy with the keys of storePlain on so many servers.
func startFilled(t *testing.T, size int, options ...string) (*managedPool, []*redistest.Server) {
	list := startRedis(t, size, slices.Concat(noSyncDelay, options)...)
	p := startSole(t, durablePool, nodesAt(list...))
	storePlain(t, p.Addr())
	return p, list
}

func TestBackupHasOrdinaryFilesAlsoFromServersThatSaveThemFirst(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	p, list := startFilled(t, 2)
	execute(t, list[0], "CONFIG", "SET", "repl-diskless-sync", "no")
	dir := p.backUp()
	var loaded []*redistest.Server
	for _, name := range []string{"a.rdb", "b.rdb"} {
		dump, err := os.ReadFile(filepath.Join(dir, name))
		succeed(t, err)
		loaded = append(loaded, serverWith(t, dump))
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", name, info.Mode(), err)
		}
	}
	expectPlain(t, p.Addr(), loaded...)

	execute(t, p.Server, "FLUSHALL")
	p.begin("backup", dir).ends(1, "already has a backup")
	p.begin("backup", filepath.Dir(dir)).ends(1, "is not empty")
	expectRestored(t, dir)
}

func TestBackupBeginsAgainAfterAMove(t *testing.T) {
	tier.Long(t)
	inBothTopologies(t, func(t *testing.T, start starter) {
		list := startRedis(t, 3, noSyncDelay...)
		p := start(t, durablePool, nodesAt(list[:2]...))
		storePlain(t, p.Addr())
		resume, dir := delaySnapshots(t, list[0]), filepath.Join(t.TempDir(), "backup")
		backup := p.proxies[len(p.proxies)/2].begin("backup", dir)
		awaitBackupOn(t, list[0])
		p.change(nodesAt(list...)) // the first snapshot of a lacks the keys that have gone to c
		resume()
		backup.ends(0, "c.rdb")
		expectRestored(t, dir)
	})
}

func TestBackupDoesNotShareTheOlderSnapshotOfAnother(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 1, "repl-diskless-sync", "no", "rdb-key-save-delay", "3000000") // in microseconds, for the marker
	p := startSole(t, durablePool, nodesAt(list...))
	first := p.begin("backup", filepath.Join(t.TempDir(), "first"))
	awaitBackupOn(t, list[0])
	execute(t, list[0], "CONFIG", "SET", "rdb-key-save-delay", 0)
	storePlain(t, p.Addr())
	expectRestored(t, p.backUp())
	first.ends(0)
}

func TestPreviewDoesNotMakeABackupBeginAgain(t *testing.T) {
	t.Parallel()
	p, list := startFilled(t, 1)
	resume := delaySnapshots(t, list...)
	backup := p.begin("backup", filepath.Join(t.TempDir(), "backup"))
	awaitBackupOn(t, list[0])
	p.must("rehome", "main")
	resume()
	backup.ends(0)
	expect(t, "the snapshots", serverinfo.Info(execute(t, list[0], "INFO", "stats").(string)).Text("sync_full"), "1")
}

func TestBackupWaitsForAMoveAndForANode(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, list := startFilled(t, 1, "appendonly", "yes")
	list = append(list, redistest.Start(t, noSyncDelay...))
	p.beginMove(nodesAt(list...))
	dir := filepath.Join(t.TempDir(), "backup")
	p.begin("backup", dir, "--wait", "0s").ends(1, "keys are moving", "--wait", "No backup was made")
	backup := p.begin("backup", dir)
	backup.says("keys are moving")
	p.finishMove()
	backup.ends(0)
	expectRestored(t, dir)

	succeed(t, list[0].Terminate(testTimeout))
	dir = filepath.Join(t.TempDir(), "backup")
	backup = p.begin("backup", dir)
	backup.says(`node "a"`)
	succeed(t, list[0].Restart())
	backup.ends(0)
	expectRestored(t, dir)
}

func TestBackupIsNoReplicaAndBeginsAgainAfterAFailover(t *testing.T) {
	tier.Long(t)
	inBothTopologies(t, func(t *testing.T, start starter) {
		list := startRedis(t, 2, noSyncDelay...)
		p := start(t, durablePool, nodeWith(list[0], list[1]))
		p.awaitCopies(1)
		storePlain(t, p.Addr())
		delaySnapshots(t, list[0])
		dir := filepath.Join(t.TempDir(), "backup")
		backup := p.begin("backup", dir)
		awaitBackupOn(t, list[0])

		w := dial(t, p.Addr())
		expect(t, "SET", w.do("SET", "plain1", "plain1"), "+OK\r\n")
		expect(t, "WAIT", w.do("WAIT", "2", "200"), ":1\r\n")
		expect(t, "the replicas", serverinfo.Info(w.do("INFO", "replication")).Text("connected_slaves"), "1")
		list[0].Kill()
		backup.ends(0)
		expectRestored(t, dir)
	})
}

func TestSentinelDoesNotTakeABackupForAReplica(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	n := startWatched(t, "a")
	sentinel := startSentinel(t, n)
	p := startSole(t, durablePool, nil, bySentinel(sentinel, n)...)
	storePlain(t, p.Addr())
	resume, dir := delaySnapshots(t, n.primary), filepath.Join(t.TempDir(), "backup")
	backup := p.begin("backup", dir)
	awaitBackupOn(t, n.primary)
	execute(t, sentinel, "SENTINEL", "RESET", "a") // it asks the primary for its replicas again
	var replicas []any
	eventually(t, "the sentinel finds the replica again", func() bool {
		replicas = execute(t, sentinel, "SENTINEL", "REPLICAS", "a").([]any)
		return len(replicas) > 0
	})
	if len(replicas) != 1 {
		t.Errorf("the sentinel knows %v", replicas)
	}
	resume()
	backup.ends(0)
	expectRestored(t, dir)
}

func TestUnfinishedBackupNeverLooksComplete(t *testing.T) {
	tier.Long(t)
	tier.Linux(t)
	t.Parallel()
	p, list := startFilled(t, 2)
	delaySnapshots(t, list[1])
	begin := func() (*commandRun, string) {
		dir := filepath.Join(t.TempDir(), "backup")
		backup := p.begin("backup", dir)
		backup.says("[1 of 2 nodes]")
		return backup, dir
	}

	backup, dir := begin()
	p.begin("backup", dir).ends(1, "has a backup that is running")
	succeed(t, backup.command.Process.Signal(os.Interrupt))
	backup.ends(1, "interrupted. No backup was made")
	expectAbsent(t, dir)

	backup, dir = begin()
	succeed(t, backup.command.Process.Signal(syscall.SIGKILL))
	backup.ends(-1)
	if files, _ := filepath.Glob(filepath.Join(dir, "*")); slices.ContainsFunc(files, func(name string) bool { return filepath.Ext(name) != ".unfinished" }) {
		t.Errorf("some of %v look complete", files)
	}
	p.begin("restore", dir).ends(1, "is unfinished")
	p.begin("restore", filepath.Join(dir, "a.rdb.unfinished")).ends(1, "is unfinished")
}

func TestBackupOnAFullDiskLeavesNothing(t *testing.T) {
	tier.All(t, "needs root for a small disk")
	tier.Linux(t)
	t.Parallel()
	p, _ := startFilled(t, 2)
	const script = `mount -t tmpfs -o size=16k small "$1" && { "$2" backup "$1/backup" --config "$3"; echo "exit $?, left: $(ls "$1")."; }`
	out, err := exec.Command("unshare", "--mount", "sh", "-c", script, "sh", t.TempDir(), currentProgram(t), p.file).CombinedOutput()
	for _, want := range []string{"the disk is full", "make room", "No backup was made", "exit 1, left: ."} {
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("%v, want %q in:\n%s", err, want, out)
		}
	}
}

func TestBackupSaysWhatToDoIfAServerForbidsIt(t *testing.T) {
	t.Parallel()
	p, list := startFilled(t, 1)
	dir := filepath.Join(t.TempDir(), "backup")
	execute(t, list[0], "ACL", "SETUSER", "default", "-sync", "-replconf")
	p.begin("backup", dir).ends(1, `node "a" at `+list[0].Addr(), "ACL SETUSER default +sync +replconf")
	execute(t, list[0], "ACL", "SETUSER", "default", "+sync", "+replconf")
	p.begin("backup", dir).ends(0)

	hosted, _ := startFilled(t, 1, "rename-command", "SYNC hidden")
	hosted.begin("backup", dir+"2").ends(1, "does not offer SYNC", "provider's backups")
	expectAbsent(t, dir+"2")

	cache := startSole(t, cachePool, nodesAt(redistest.Start(t)))
	cache.begin("backup", dir+"2").ends(1, "is a cache pool")
	cache.begin("restore", dir).ends(1, "is a cache", "The pool is unchanged")
}

func TestBackupAndRestoreWorkOnEachMemberOfAFleetWithLoginsAndTLS(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race, tier.Foreign)
	certs, password := newTestCerts(t), filepath.Join(t.TempDir(), "password")
	succeed(t, os.WriteFile(password, []byte("for-the-servers"), 0o600))
	var nodes []string
	for i := range 2 {
		s := redistest.StartTLS(t, certs.files(), append([]string{"requirepass", "for-the-servers"}, noSyncDelay...)...)
		nodes = append(nodes, nodeAt(nodeName(i), s, 1))
	}
	p := startManagedFleet(t, durablePool, nodes, fmt.Sprintf("auth: {password_file: '%s'}", password),
		fmt.Sprintf("tls: {ca_file: '%s', cert_file: '%s', key_file: '%s'}", certs.ca, certs.cert, certs.key))
	storePlain(t, p.Addr())
	p.proxies[3].begin("backup", filepath.Join(t.TempDir(), "backup")).ends(1, "run the command on a member")
	for _, member := range p.proxies[:3] {
		dir := member.backUp()
		execute(t, p.Server, "FLUSHALL")
		member.begin("restore", dir, "--yes").ends(0, "The restore is complete")
		if found := countPlain(t, p.Addr()); found != plainKeys {
			t.Fatalf("%d keys are restored", found)
		}
		if log := member.Log(); !strings.Contains(log, "/restore") || strings.Contains(log, "password=") {
			t.Errorf("the log lacks the request, or has its password:\n%s", log)
		}
	}
}
