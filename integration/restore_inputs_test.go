package integration

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// awaitNextSecond returns when the servers' clocks, which files record in seconds, have gone on.
func awaitNextSecond(t *testing.T) {
	next := time.Now().Truncate(time.Second).Add(time.Second + 200*time.Millisecond) // a server caches the time
	eventually(t, "the next second begins", func() bool { return time.Now().After(next) })
}

func TestBackupAndRestoreWorkThroughPipes(t *testing.T) {
	tier.Long(t)
	tier.Linux(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	p, list := startFilled(t, 2)
	var archive bytes.Buffer
	p.beginWith(nil, &archive, "backup", "-").ends(0, "is saved in the archive")

	master, terminal, err := pty.Open()
	succeed(t, err)
	defer func() { _, _ = master.Close(), terminal.Close() }()
	p.beginWith(nil, terminal, "backup", "-").ends(2, "not for a terminal")
	p.beginWith(terminal, nil, "restore", "-").ends(2, "is a terminal")

	r, w, err := os.Pipe()
	succeed(t, err)
	defer func() { _ = w.Close() }()
	stalled := p.beginWith(r, nil, "restore", "-", "--yes")
	_, err = w.Write(archive.Bytes()[:archive.Len()-1024])
	succeed(t, err)
	eventually(t, "the files are unpacked", func() bool {
		found, _ := filepath.Glob(filepath.Join(stalled.temp, "*", "*", "manifest.json")) // the pattern is valid
		return len(found) > 0
	})
	succeed(t, stalled.command.Process.Signal(syscall.SIGINT))
	stalled.ends(1, "interrupted", "The pool is unchanged")

	unread := p.beginWith(nil, w, "backup", "-")
	_, err = r.Read(make([]byte, 1))
	succeed(t, err)
	succeed(t, r.Close())
	unread.ends(1, "broken pipe", "No backup was made")

	execute(t, p.Server, "FLUSHALL")
	p.beginWith(bytes.NewReader(archive.Bytes()[:archive.Len()-1024]), nil, "restore", "-", "--yes").ends(1, "stdin is cut off")
	expectNoKeys(t, list...)
	p.beginWith(&archive, nil, "restore", "-", "--yes").ends(0, "stdin/a.rdb", "The restore is complete:")
	expectPlain(t, p.Addr(), list...)
}

func TestRestoreTakesTheLatestWritesFromAServersFolder(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	old := redistest.Start(t, "appendonly", "yes", "appendfsync", "always")
	execute(t, old, "MSET", "plain1", "old", "deleted", "old")
	execute(t, old, "SAVE")
	execute(t, old, "DEL", "deleted")
	storePlain(t, old.Addr())
	old.Kill()
	dump, log, archive := filepath.Join(old.Dir(), "dump.rdb"), filepath.Join(old.Dir(), "appendonlydir"), filepath.Join(t.TempDir(), "saved")
	succeed(t, exec.Command("tar", "czf", archive, "-C", filepath.Dir(old.Dir()), filepath.Base(old.Dir())).Run())
	parts, err := filepath.Glob(filepath.Join(log, "*"))
	succeed(t, err)
	list := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(list...))
	p.begin("restore", dump).ends(0, "2 keys would go", "appendonly.aof.manifest is left out, although it seems to be newer")
	for _, paths := range [][]string{{old.Dir()}, {log, dump}, parts, parts[:1], {archive}} {
		p.begin(append([]string{"restore", "--yes"}, paths...)...).ends(0, "The restore is complete:")
		expectPlain(t, p.Addr(), list...)
		execute(t, p.Server, "FLUSHALL")
	}
}

func TestDumpThatRecordsTheLaterTimeWinsAlsoOverThatOfAPool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, list := startFilled(t, 1)
	older := saveAs(t, "older.rdb", dumpOf(t, list[0]))
	awaitNextSecond(t)
	plain := redistest.Start(t)
	execute(t, plain, "SET", "plain1", "newer")
	newer := saveAs(t, "newer.rdb", dumpOf(t, plain))
	succeed(t, os.Chtimes(newer, time.Time{}, time.Unix(86400, 0)))
	execute(t, p.Server, "FLUSHALL")
	p.begin("restore", older, newer, "--yes").ends(0, "1 conflict")
	expect(t, "the key", fmt.Sprint(execute(t, p.Server, "GET", "plain1")), "newer")
}

func TestBackupOfValkeyHasTheTTLsOfFields(t *testing.T) {
	tier.All(t, "needs newer servers")
	t.Parallel()
	program, err := redistest.Redis(noSyncDelay...)
	succeed(t, err)
	program.Path = redistest.Fetched("valkey-9/server")
	p := startSole(t, durablePool, nodesAt(redistest.StartProgram(t, program)))
	execute(t, p.Server, "HSETEX", "session", "EXAT", "9999999999", "FIELDS", 1, "code", "1")
	dir := p.backUp()
	execute(t, p.Server, "FLUSHALL")
	p.begin("restore", dir, "--yes", "--server", program.Path).ends(0)
	expect(t, "the expiry", fmt.Sprint(execute(t, p.Server, "HEXPIRETIME", "session", "FIELDS", 1, "code")), "[9999999999]")
}

func TestRestoreNamesTheDataOfModulesThatItLeavesOut(t *testing.T) {
	tier.All(t, "needs gcc")
	tier.Needs(t, tier.Newer)
	t.Parallel()
	module := buildModuleFrom(t, "testdata/index_module.c")
	s := redistest.Start(t, "loadmodule", module)
	storePlain(t, s.Addr())
	file := saveAs(t, "dump.rdb", dumpOf(t, s))
	p := startSole(t, durablePool, nodesAt(redistest.Start(t)))
	p.begin("restore", file).ends(1, `"catalog-0"`, "--module")
	p.begin("restore", file, "--module", module).ends(0, `left out: "products"`, `left out: "catalog-0"`)
	done := p.begin("restore", file, "--module", module, "--yes")
	done.ends(0, `left out: "catalog-0"`, "complete except for what is left out")
	expectEqual(t, "the notes about the index", strings.Count(done.output.String(), "products"), 1)
}
