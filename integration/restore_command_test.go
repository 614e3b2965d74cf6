package integration

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/move"
	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func saveAs(t *testing.T, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	succeed(t, os.WriteFile(path, content, 0o600))
	return path
}

func TestRestorePreviewsAndNeverOverwritesAKey(t *testing.T) {
	t.Parallel()
	plain := redistest.Start(t)
	storePlain(t, plain.Addr())
	file := saveAs(t, "a \"dump\".rdb", dumpOf(t, plain))
	list := startRedis(t, 3)
	p := startSole(t, durablePool, nodesAt(list...))
	execute(t, p.Server, "MSET", "plain1", "newer", "plain2", "plain2")
	stray := p.keysAtHomeOn(list[1], 1)[0]
	execute(t, list[0], "SET", stray, "hidden")

	p.begin("restore", file).ends(0, fmt.Sprint(plainKeys-2, " keys would go into pool main"), "plain1", "start them last", "add --yes")
	if stored := keysOnServers(t, list, 0); len(stored) != 3 {
		t.Fatalf("the preview has stored %d keys", len(stored))
	}
	p.begin("restore", file, "--yes").ends(0, fmt.Sprint("Restored ", plainKeys-2, " keys"), "plain1")
	expect(t, "the conflict and the stray", fmt.Sprint(execute(t, p.Server, "MGET", "plain1", stray)), "[newer <nil>]")
	execute(t, p.Server, "DEL", "plain1")
	p.begin("restore", file, "--yes").ends(0, "Restored 1 key ")
	expect(t, "the stray", fmt.Sprint(execute(t, list[0], "GETDEL", stray)), "hidden")
	expectPlain(t, p.Addr(), list...)
}

func TestBadFilesLeaveThePoolUnchanged(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	p, list := startFilled(t, 2)
	good := p.backUp()
	execute(t, p.Server, "FLUSHALL")
	dump, err := os.ReadFile(filepath.Join(good, "b.rdb"))
	succeed(t, err)
	manifest, err := os.ReadFile(filepath.Join(good, "manifest.json"))
	succeed(t, err)
	flipped := bytes.Replace(dump, []byte("plain"), []byte("Plain"), 1)
	refuses := func(want string, args ...string) {
		t.Helper()
		p.begin(append([]string{"restore", "--yes"}, args...)...).ends(1, want, "The pool is unchanged")
		expectNoKeys(t, list...)
	}

	for _, c := range []struct {
		file    string
		content []byte // nil removes the file
		want    string
	}{
		{"b.rdb", dump[:len(dump)/2], "b.rdb is truncated"},
		{"b.rdb", flipped, "b.rdb is damaged"},
		{"b.rdb", nil, `b.rdb is missing, with the keys of node "b"`},
		{"manifest.json", nil, "has no manifest.json"},
		{"manifest.json", manifest[:100], "manifest.json is damaged"},
		{"manifest.json", bytes.Replace(manifest, []byte(`"format": 1`), []byte(`"format": 3`), 1), "manifest.json is too new"},
		{"manifest.json", bytes.Replace(manifest, []byte(`"b.rdb"`), []byte(`"../b.rdb"`), 1), "manifest.json is damaged in entry 2"},
	} {
		dir := filepath.Join(t.TempDir(), "backup")
		succeed(t, os.CopyFS(dir, os.DirFS(good)))
		succeed(t, os.Remove(filepath.Join(dir, c.file)))
		if c.content != nil {
			succeed(t, os.WriteFile(filepath.Join(dir, c.file), c.content, 0o600))
		}
		refuses(c.want, dir)
	}

	first := filepath.Join(good, "a.rdb")
	for want, content := range map[string][]byte{
		"is truncated or damaged": dump[:len(dump)/2],
		"is damaged":              flipped,
		"is too new for":          slices.Concat([]byte("REDIS0099"), dump[9:]),
		"is not an RDB file":      []byte("\x1f\x8b compressed"),
		"is empty":                {},
	} {
		refuses("dump.rdb "+want, first, saveAs(t, "dump.rdb", content))
	}
	refuses("belongs to an append-only file", saveAs(t, "appendonly.aof.1.base.rdb", dump))
	refuses("does not exist", first, filepath.Join(good, "absent.rdb"))
	refuses("are the same file", first, first)
	refuses("needs redis-server or valkey-server", good, "--server", "absent")
}

func TestRestoreChecksTheRoomForAllFilesFirst(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	from, _ := startFilled(t, 4)
	for i := range 400 {
		execute(t, from.Server, "SET", fmt.Sprint("large", i), repeat(20_000, "x"))
	}
	dir := from.backUp()
	small := redistest.Start(t, "maxmemory", "7mb") // for each file, but not for all
	p := startSole(t, durablePool, nodesAt(small))
	p.begin("restore", filepath.Join(dir, "a.rdb")).ends(0, "has room")
	p.begin("restore", dir, "--yes").ends(1, `node "a" has room for`, "raise their maxmemory", "The pool is unchanged")
	expectNoKeys(t, small)
	execute(t, small, "CONFIG", "SET", "maxmemory", "20mb")
	p.begin("restore", dir, "--yes").ends(0, fmt.Sprint("Restored ", plainKeys+400))
}

func TestRestoreCountsTheMemoryOfTTLs(t *testing.T) {
	tier.Variant(t, "further backups")
	tier.Needs(t, tier.Race)
	t.Parallel()
	sessions := redistest.Start(t)
	empty := serverinfo.Info(execute(t, sessions, "INFO", "memory").(string)).Number("used_memory")
	execute(t, sessions, "EVAL", "for i = 1, 70000 do redis.call('SET', 's:' .. i, 'x', 'EX', 9999) end", 0)
	full := serverinfo.Info(execute(t, sessions, "INFO", "memory").(string)).Number("used_memory")
	small := redistest.Start(t, "maxmemory", fmt.Sprint(empty+(full-empty)*9/10))
	p := startSole(t, durablePool, nodesAt(small))
	file := saveAs(t, "dump.rdb", dumpOf(t, sessions))
	p.begin("restore", file, "--yes").ends(1, "has room for", "The pool is unchanged")
	execute(t, small, "CONFIG", "SET", "maxmemory", full+(full-empty)/2)
	p.begin("restore", file, "--yes").ends(0, "Restored 70000 keys")
}

func TestRestoreFailsIfANodeComesBackEmptyBetweenTwoFiles(t *testing.T) {
	tier.Long(t)
	tier.Linux(t)
	t.Parallel()
	from, _ := startFilled(t, 2)
	dir, list := from.backUp(), startRedis(t, 1)
	p := startSole(t, durablePool, nodesAt(list...))
	// The sixth run of the program loads the second file for good, after one for the version, three for the preview, and the first file.
	own := &commandRun{t: t, temp: t.TempDir()}
	proceed := filepath.Join(own.temp, "proceed")
	succeed(t, exec.Command("mkfifo", proceed).Run())
	program := own.notingServer(fmt.Sprintf(`if [ "$(wc -l <"$pids")" -eq 6 ]; then read -r _ <'%s'; fi`, proceed))
	restore := p.begin("restore", dir, "--yes", "--memory", "0", "--server", program)
	pipe, err := os.OpenFile(proceed, os.O_WRONLY, 0)
	succeed(t, err)
	p.advises("restore_incomplete", "Unless its command still runs") // so a kill between two files needs no clean-up
	list[0].Kill()
	succeed(t, list[0].Restart())
	p.awaitNode("a", "is back empty", func(n api.ServerState) bool { return n.State == "up" && !n.EmptiedAt.IsZero() })
	succeed(t, pipe.Close())
	restore.ends(1, `node "a" has been restarted meanwhile`, "Run the command again")
	p.begin("restore", dir, "--yes").ends(0)
	expectPlain(t, p.Addr(), list...)
	execute(t, list[0], "CONFIG", "SET", "repl-diskless-sync-delay", 0)
	p.begin("backup", filepath.Join(t.TempDir(), "backup")).ends(0, "Node a came back empty")
}

func TestOfTwoFilesTheNewerOneWins(t *testing.T) {
	t.Parallel()
	plain := redistest.Start(t)
	var files []string
	for i, day := range []string{"monday", "tuesday"} {
		execute(t, plain, "SET", "day", day)
		files = append(files, saveAs(t, day+".rdb", dumpOf(t, plain)))
		succeed(t, os.Chtimes(files[i], time.Time{}, time.Unix(int64(i+1)*86400, 0)))
	}
	p := startSole(t, durablePool, nodesAt(redistest.Start(t)))
	p.begin("restore", files[0], files[1], "--yes").ends(0, "1 conflict, such as day (string in database 0)", "complete except for 1 conflict")
	expect(t, "the key", fmt.Sprint(execute(t, p.Server, "GET", "day")), "tuesday")
}

func TestRestoreFindsKeysThatThePoolCannotTakeBeforeItCopiesAny(t *testing.T) {
	tier.All(t, "needs newer servers")
	t.Parallel()
	start := func(name string) *redistest.Server {
		program, err := redistest.Redis("databases", "32")
		succeed(t, err)
		program.Path = redistest.Fetched(name + "/server")
		return redistest.StartProgram(t, program)
	}
	newer, older, equal := start("redis-8.8"), start("valkey-8"), start("redis-8.8")
	toOlder, toEqual := startSole(t, durablePool, nodesAt(older)), startSole(t, durablePool, nodesAt(equal))
	for want, command := range map[string][]any{
		"its fields have TTLs":           {"HSETEX", "odd", "EX", 9999, "FIELDS", 1, "a", "b"},
		"cannot read the type vectorset": {"VADD", "odd", "VALUES", 2, 1, 1, "a"},
	} {
		execute(t, newer, "FLUSHALL")
		execute(t, toEqual.Server, "FLUSHALL")
		storePlain(t, newer.Addr())
		execute(t, newer, command...)
		args := []string{"restore", saveAs(t, "dump.rdb", dumpOf(t, newer)), "--server", redistest.Fetched("redis-8.8/server")}
		toOlder.begin(append(args, "--yes")...).ends(1, want, "delete the key there", "The pool is unchanged")
		toEqual.begin(args...).ends(0)
		expectNoKeys(t, older, equal)
		toEqual.begin(append(args, "--yes")...).ends(0, fmt.Sprint("Restored ", plainKeys+1))
	}
}

func TestInterruptedRestoreLeavesNoProcessAndIsCompletedByTheNext(t *testing.T) {
	tier.Long(t)
	tier.Linux(t)
	from, _ := startFilled(t, 2)
	dir := from.backUp()
	inBothTopologies(t, func(t *testing.T, start starter) {
		list := startRedis(t, 2)
		p := start(t, durablePool, nodesAt(list...))
		d := p.deployed
		if len(p.proxies) > 1 {
			d = p.proxies[slices.IndexFunc(p.proxies, func(d *deployed) bool { return !d.http.poolState(t).View.Decides })]
		}
		for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGKILL} {
			execute(t, p.Server, "FLUSHALL")
			restore := d.begin("restore", dir, "--yes", "--memory", "0", "--rate", "50")
			eventuallyWithin(t, 4*testTimeout, "some keys arrive", func() bool { return countPlain(t, p.Addr()) > 0 })
			if len(restore.servers()) != 1 {
				t.Errorf("the servers %v run, want one for the present file", restore.servers())
			}
			succeed(t, restore.command.Process.Signal(signal))
			if signal == syscall.SIGINT {
				restore.ends(1, "interrupted", "Run the command again", "only then start the applications")
			}
			eventually(t, "the servers end", func() bool { return len(restore.servers()) == 0 })
			p.awaitMove("the restore ends", func(s *move.Status) bool { return !s.Active() })
			if countPlain(t, p.Addr()) == plainKeys {
				t.Fatal("the restore was not interrupted")
			}
			p.advises("restore_incomplete", "run `ringmain restore` again")
			d.begin("restore", dir, "--yes").ends(0, "The restore is complete")
			p.awaitEndOf("restore_incomplete")
			expectPlain(t, p.Addr(), list...)
		}
	})
}

func TestRestoreLeavesOutTheLeftoversInDumpsFromTheEndOfAMove(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	from, list := startFilled(t, 1)
	list = append(list, redistest.Start(t))
	from.write(nodesAt(list...), "moves: {rate: 200, "+patientPause+"}")
	from.hangUp()
	eventuallyWithin(t, 4*testTimeout, "the sweep begins", func() bool { s := from.http.poolState(t).Move; return s != nil && s.Phase == move.Sweeping })
	from.must("move", "main", "--rate", "1")
	moved := keysOnServers(t, list[1:], 0)
	giver := dumpOf(t, list[0])
	if stored := len(keysOnServers(t, list, 0)); stored == plainKeys {
		t.Fatal("the dump has no leftovers")
	}
	for _, key := range moved {
		execute(t, from.Server, "DEL", key)
	}
	to := startRedis(t, 1)
	p := startSole(t, durablePool, nodesAt(to...))
	p.begin("restore", "--yes", saveAs(t, "a.rdb", giver), saveAs(t, "b.rdb", dumpOf(t, list[1]))).ends(0)
	if stored := keysOnServers(t, to, 0); len(stored) != plainKeys-len(moved) {
		t.Errorf("%d keys are restored, want %d", len(stored), plainKeys-len(moved))
	}
}

func TestStrayInABackupNeverWinsOverItsKey(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	from, list := startFilled(t, 2)
	key := keysOnServers(t, list[1:], 0)[0]
	execute(t, list[0], "SET", key, "stray")
	from.must("rehome", "main") // counts it
	dir := filepath.Join(t.TempDir(), "backup")
	from.begin("backup", dir).ends(0, "Node a may have strays")
	expectRestored(t, dir)
}

func TestRestoreSaysHowToReadTheFileOfANewerServer(t *testing.T) {
	tier.All(t, "needs newer servers")
	t.Parallel()
	program, err := redistest.Redis()
	succeed(t, err)
	program.Path = redistest.Fetched("valkey-9/server")
	newer := redistest.StartProgram(t, program)
	storePlain(t, newer.Addr())
	file, list := saveAs(t, "dump.rdb", dumpOf(t, newer)), startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(list...))
	p.begin("restore", file, "--yes", "--server", redistest.Fetched("redis-8.8/server")).ends(1, "is too new for Redis 8", "--server")
	expectNoKeys(t, list...)
	p.begin("restore", file, "--yes", "--server", program.Path).ends(0)
	expectPlain(t, p.Addr(), list...)
}

func TestRestoreNamesALibraryThatThePoolHasWithOtherCode(t *testing.T) {
	t.Parallel()
	const library = "#!lua name=shop\nredis.register_function('price', function() return %d end)"
	plain := redistest.Start(t)
	execute(t, plain, "FUNCTION", "LOAD", fmt.Sprintf(library, 1))
	file, p := saveAs(t, "dump.rdb", dumpOf(t, plain)), startSole(t, durablePool, nodesAt(redistest.Start(t)))
	execute(t, p.Server, "FUNCTION", "LOAD", fmt.Sprintf(library, 2))
	p.begin("restore", file).ends(0, `Left out: the library "shop"`)
	p.begin("restore", file, "--yes").ends(0, `Left out: the library "shop"`, "complete except")
	execute(t, p.Server, "FUNCTION", "DELETE", "shop")
	p.begin("restore", file, "--yes").ends(0, "The restore is complete:")
	expect(t, "the function", fmt.Sprint(execute(t, p.Server, "FCALL", "price", 1, "key")), "1")
}
