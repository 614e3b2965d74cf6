package backup

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/localserver"
	"ringmain/internal/testkit/redistest"
	"ringmain/resp"
)

// logged returns lines as a log has them.
func logged(lines ...string) string {
	var b []byte
	for _, line := range lines {
		if line[0] == '#' {
			b = append(b, line+"\r\n"...)
		} else {
			b = resp.AppendCommand(b, strings.Fields(line)...)
		}
	}
	return string(b)
}

func folderWith(t *testing.T, entries ...tarEntry) string {
	dir := t.TempDir()
	for _, e := range entries {
		path := filepath.Join(dir, e.Name)
		succeed(t, os.MkdirAll(filepath.Dir(path), 0o700))
		succeed(t, os.WriteFile(path, []byte(e.contents), 0o600))
		succeed(t, os.Chtimes(path, e.ModTime, e.ModTime))
	}
	return dir
}

func TestSearchChoosesWhatEachServerHasSavedLast(t *testing.T) {
	type files = []tarEntry
	// server has a log that begins at 1000, and a dump of 2000.
	server := func(logChanged, dumpChanged int64, lines ...string) files {
		return files{
			fileAt(logChanged, "s/log/my aof.manifest", "file \"my aof.1.base.rdb\" seq 1 type b\nfile gone seq 1 type h\nfile \"my aof.1.incr.aof\" seq 1 type i startoffset 0\n"),
			fileAt(logChanged, "s/log/my aof.1.base.rdb", dumpAt(1000)),
			fileAt(logChanged, "s/log/my aof.1.incr.aof", logged(lines...)),
			fileAt(dumpChanged, "s/data", dumpAt(2000)),
			fileAt(1, "s/._dump.rdb", "macOS"), fileAt(1, "s/temp-12.rdb", dumpAt(3000)), fileAt(1, "s/redis.conf", "# settings"),
		}
	}
	const log, dump, write = "[s/log/my aof.manifest]", "[s/data]", "SET a b"
	for name, c := range map[string]struct {
		files files
		want  string
	}{
		"a later write":                   {server(3000, 2000, write), log},
		"a write in the dump's second":    {server(2000, 2000, write), log},
		"an obsolete log":                 {server(1500, 2000, write), dump},
		"a copy without times":            {server(9000, 9005, write), log},
		"a copy with made-up times":       {server(1, 1, write), log},
		"a later timestamp":               {server(1500, 9000, "#TS:1500", write, "#TS:2500", write), log},
		"an earlier timestamp in a copy":  {server(9000, 9000, "#TS:1500", write), dump},
		"a log that was cut later":        {server(3000, 2000, "#TS:1500", write), log},
		"a log without writes in a copy":  {server(9000, 9000), dump},
		"an old log beside its successor": {append(server(3000, 2000, write), fileAt(1, "s/my aof", logged(write))), log},
		"two servers":                     {files{fileAt(1, "a/dump.rdb", dumpAt(1)), fileAt(1, "b/c/dump.rdb.gz", string(gzipOf([]byte(dumpAt(1)))))}, "[a/dump.rdb b/c/dump.rdb.gz]"},
		"two dumps of one server":         {files{fileAt(1, "dump.rdb", dumpAt(2)), fileAt(1, "dump.bak", dumpAt(1))}, "name th"},
		"an old dump in a subfolder":      {files{fileAt(2, usualLog, logged(write)), fileAt(1, "old/dump.rdb", dumpAt(1))}, "may be from different times"},
		"no manifest":                     {server(3000, 2000, write)[1:], "whose manifest is missing"},
		"a missing part":                  {server(3000, 2000, write)[:2], "which is missing"},
		"the beginning of a backup":       {files{fileAt(1, noteName, noteText), fileAt(1, "a.rdb", dumpAt(1))}, "was cut off"},
		"two backups": {files{
			fileAt(1, "a/manifest.json", firstManifest), fileAt(1, "a/a.rdb", dumpAt(1)), fileAt(1, "b/manifest.json", firstManifest), fileAt(1, "b/a.rdb", dumpAt(1)),
		}, "has several backups"},
		"no data": {files{fileAt(1, "a", "b")}, "no dump and no append-only file"},
	} {
		dir := folderWith(t, c.files...)
		for path, prefix := range map[string]string{dir: dir + "/", "-": "stdin/"} {
			f := Finder{Stdin: bytes.NewReader(tarOf(t, c.files...)), Report: func(string) {}}
			inputs, err := f.collect(t.Context(), []string{path})
			f.Close()
			var got []string
			for _, in := range inputs {
				got = append(got, strings.TrimPrefix(f.show(in.Path), prefix))
			}
			if !strings.Contains(fmt.Sprint(got, err), c.want) {
				t.Errorf("%s in %s: got %v, %v, want %s", name, path, got, err, c.want)
			}
		}
	}
}

func TestOldDumpIsNeverTakenInSilence(t *testing.T) {
	dump := fileAt(1000, usualDump, dumpAt(1000))
	manifest := fileAt(2000, "appendonlydir/a.manifest", "file a.1.incr.aof seq 1 type i\n")
	part := fileAt(2000, "appendonlydir/a.1.incr.aof", logged("DEL k"))
	withDeadLink := func(name string) string {
		dir := folderWith(t, dump)
		succeed(t, os.Symlink("gone", filepath.Join(dir, name)))
		return dir
	}
	for _, c := range []struct{ dir, paths, want string }{
		{withDeadLink(usualLogFolder), ".", "appendonlydir cannot be read"},
		{withDeadLink("node-b"), ".", "node-b is left out"},
		{withDeadLink(usualLogFolder), usualDump, "may have later writes than dump.rdb. true"},
		{folderWith(t, dump, manifest), usualDump, "may have later writes than dump.rdb. true"},
		{folderWith(t, dump), usualDump, "1 [] [] <nil>"},
		{folderWith(t, fileAt(1000, "dump.rdb.gz", string(gzipOf([]byte(dump.contents)))), manifest, part), "appendonlydir dump.rdb.gz", "1 [{dump.rdb.gz of"},
		{folderWith(t, fileAt(1000, "6379.rdb", dump.contents), manifest, part), "6379.rdb appendonlydir", "deleted keys return"},
	} {
		t.Chdir(c.dir)
		f := Finder{Report: func(string) {}}
		inputs, err := f.collect(t.Context(), strings.Fields(c.paths))
		f.Close()
		if got := f.show(fmt.Sprint(len(inputs), inputs.Notes(), f.skipped.list, err)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.paths, got, c.want)
		}
	}
}

func contentsOf(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	succeed(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			contents, _ := os.ReadFile(path) // a folder has none
			all[path] = fmt.Sprint(info.ModTime(), contents)
		}
		return err
	}))
	return all
}

// readKey returns the value of the key k in the one input in dir and the notes, or the error. It checks that dir stays as it is.
func readKey(t *testing.T, dir string) string {
	before := contentsOf(t, dir)
	program, _ := redistest.ServerPath()
	programs, err := localserver.Find(t.Context(), program)
	succeed(t, err)
	f := Finder{Loader: Loader{Programs: programs}, Report: func(string) {}}
	defer f.Close()
	inputs, err := f.Find(t.Context(), []string{dir})
	if !maps.Equal(before, contentsOf(t, dir)) {
		t.Error("the input has changed")
	}
	if err != nil {
		return err.Error()
	}
	s, err := f.Loader.load(t.Context(), inputs[0], "secret")
	succeed(t, err)
	defer s.Kill()
	conn, err := connectLocal(t.Context(), s, "", "secret")
	succeed(t, err)
	defer conn.close()
	value, err := conn.do("GET", "k")
	succeed(t, err)
	return strings.ReplaceAll(fmt.Sprint("k=", value, " ", inputs.Notes()), dir+"/", "")
}

func TestLogIsReplayedWithoutAChangeOrASilentLoss(t *testing.T) {
	parts := func(base, more string) []tarEntry {
		return []tarEntry{
			fileAt(1, "a.manifest", "file a.1.base.aof seq 1 type b\nfile a.1.incr.aof seq 1 type i\n"), fileAt(1, "a.1.base.aof", base), fileAt(1, "a.1.incr.aof", more),
		}
	}
	single := func(contents string) []tarEntry { return []tarEntry{fileAt(1, "a", contents)} }
	const preamble = "REDIS0009\xfa\x0caof-preamble\xc0\x01\xfe\x00\x00\x01k\x017\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	set, add := logged("SET k 1"), logged("INCR k")
	for want, files := range map[string][]tarEntry{
		"k=2 []":                        parts(set, add+logged("SET gone 1 PXAT 1")),
		"k= []":                         parts("", ""),
		"k=8 []":                        single(preamble + add),
		"k=3 []":                        single(string(gzipOf([]byte(set + add + logged("EVAL redis.call('INCR','k') 0"))))),
		"k=2 [{a.manifest is truncated": parts(set, add+add[:9]),
		"k=1 [{a is truncated":          single(set + logged("MULTI") + add),
		"Its last 9 bytes":              single(set + add[:9]),
		"k=2 [{a.2.incr.aof is left":    append(parts(set, add), fileAt(1, "a.2.incr.aof", add)),
		"k=1 [{a has writes that fail":  single(set + logged("SET k 2 NEWOPTION")),
		"in its middle ends too early":  parts(set+add[:9], add),
		"redis-check-aof --fix":         parts(set, "garbage\r\n"+add),
		`"NEW.COMMAND", which`:          single(logged("NEW.COMMAND k")),
		`"CONFIG", which no server`:     single(logged("CONFIG SET aof-load-truncated yes") + add[:9]),
		`"SAVE", which no server`:       single(logged("MULTI", "SAVE", "EXEC")),
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			if got := readKey(t, folderWith(t, files...)); !strings.Contains(got, want) {
				t.Error(got)
			}
		})
	}
}

func TestFilesAreReadInAnyEnvironment(t *testing.T) {
	dir := folderWith(t, fileAt(1, "real/data/appendonly.aof", logged("SET k 1")), fileAt(1, "real/here/x", ""))
	succeed(t, os.Symlink(filepath.Join(dir, "real", "here"), filepath.Join(dir, "link")))
	t.Chdir(filepath.Join(dir, "link"))
	t.Setenv("LC_ALL", "xx_XX.UTF-8")
	for temp, want := range map[string]string{
		"absent": "k=1 [{TMPDIR (absent) does not exist or is not writable, so /tmp is used instead. false false}]",
		".":      "k=1 []",
	} {
		t.Setenv("TMPDIR", temp)
		if got := readKey(t, "../data"); got != want {
			t.Errorf("TMPDIR=%s: %s", temp, got)
		}
	}
}

func TestRecordOfAModuleIsFoundAcrossBuffers(t *testing.T) {
	const record = "\xf7\x81\x04\x00\x00\x00\x00\x00\x00\x00\x02\x01\x02"
	for at := bufferSize - len(record); at <= bufferSize; at++ {
		if got, err := moduleAuxTypes(strings.NewReader(strings.Repeat("x", at) + record + record[:2] + "another value")); !slices.Equal(got, []string{"BAAAAAAAA"}) {
			t.Errorf("at %d: %q, %v", at, got, err)
		}
	}
}

func FuzzLogManifestNamesOnlyFilesInItsFolder(f *testing.F) {
	for _, name := range []string{"a", "../a", `"..\x2fa"`, ".."} {
		f.Add("file " + name + " seq 1 type b\n")
	}
	f.Fuzz(func(t *testing.T, text string) {
		names, _ := parseLogManifest(text) // most are invalid
		for _, name := range names {
			if name == ".." || strings.Contains(name, "/") {
				t.Errorf("%q is accepted", name)
			}
		}
	})
}
