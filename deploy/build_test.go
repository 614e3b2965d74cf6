package deploy

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringmain/internal/app"
)

// copyTree copies the files for a build, and gives the copies a different modification time.
func copyTree(t *testing.T, from, to string) {
	t.Helper()
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		if strings.HasPrefix(d.Name(), ".") && name != "." || d.Name() == "testdata" {
			if d.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		target := filepath.Join(to, name)
		if d.IsDir() {
			return os.MkdirAll(target, 0o755)
		}
		info, err := d.Info()
		if err != nil || !info.Mode().IsRegular() || info.Size() > 1<<20 {
			return err // skips built binaries and archives
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if err := os.WriteFile(target, data, info.Mode().Perm()); err != nil {
			return err
		}
		then := time.Unix(1_000_000_000, 0)
		return os.Chtimes(target, then, then)
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestBuildsInDifferentFoldersAreIdentical(t *testing.T) {
	elsewhere := filepath.Join(t.TempDir(), "another", "place")
	copyTree(t, root, elsewhere)
	env := []string{"VERSION=7.8.9-test"}
	again := env
	if os.Getenv("RINGMAIN_TORTURE") != "" { // compiles everything again
		again = append(again, "GOCACHE="+filepath.Join(t.TempDir(), "cache"), "TZ=Asia/Tokyo", "LC_ALL=C")
	}
	var built [2][]byte
	for i, dir := range []string{root, elsewhere} {
		out := filepath.Join(t.TempDir(), "ringmain")
		if _, err := command(t, [][]string{env, again}[i], filepath.Join(dir, "scripts", "build.sh"), out); err != nil {
			t.Fatal(err)
		}
		built[i] = []byte(read(t, out))
		said, err := command(t, nil, out, "version")
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(said, "ringmain 7.8.9-test go1.") {
			t.Errorf("the version is not stamped: it says %q", said)
		}
	}
	if !bytes.Equal(built[0], built[1]) {
		t.Errorf("the builds differ: %d and %d bytes", len(built[0]), len(built[1]))
	}
	if here, err := filepath.Abs(root); err != nil || bytes.Contains(built[0], []byte(here+"/")) {
		t.Errorf("the program contains the path of its sources (%v)", err)
	}
}

// copyFiles copies files of the source tree into a new folder, and returns it.
func copyFiles(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		if err := os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(read(t, root, name)), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestVersionComesFromTheTagOrTheCommit(t *testing.T) {
	dir := copyFiles(t, "scripts/version.sh", "scripts/revision", ".gitattributes", "internal/app/version.go")
	release := strings.TrimSuffix(app.Version, "-dev")
	const committed = "2026-01-02T15:04:05+01:00"
	git := func(args ...string) string {
		args = append([]string{"-C", dir, "-c", "user.name=x", "-c", "user.email=x@example.com"}, args...)
		out, err := command(t, []string{"GIT_COMMITTER_DATE=" + committed}, "git", args...)
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(out)
	}
	version := func(in string, env ...string) string {
		out, err := command(t, append([]string{"VERSION="}, env...), filepath.Join(in, "scripts/version.sh"))
		if err != nil {
			return "refused"
		}
		return strings.TrimSpace(out)
	}
	archived := func() string {
		out := t.TempDir()
		archive := filepath.Join(out, "archive.tar")
		git("archive", "-o", archive, "HEAD")
		if _, err := command(t, nil, "tar", "-xf", archive, "-C", out); err != nil {
			t.Fatal(err)
		}
		return version(out)
	}
	check := func(when, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s: %q, want %q", when, got, want)
		}
	}
	check("without git", version(dir), release+"-dev")
	git("init", "-q")
	git("add", ".")
	git("commit", "-q", "-m", "one")
	untagged := release + "-20260102140405-" + git("rev-parse", "HEAD")[:12]
	check("without a tag", version(dir), untagged)
	check("archive without a tag", archived(), untagged)
	git("tag", "v0.3.0")
	check("with the tag of an earlier release", version(dir), untagged)
	git("tag", "-d", "v0.3.0")
	git("tag", "v9.8.7")
	check("at a tag", version(dir), "9.8.7")
	check("archive at a tag", archived(), "9.8.7")
	if err := os.WriteFile(filepath.Join(dir, "scripts/revision"), []byte("changed\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	check("changed since", version(dir), "9.8.7-dirty")
	check("by the environment", version(dir, "VERSION=1.2.3"), "1.2.3")
	check("invalid", version(dir, "VERSION=1 -X main.x=y"), "refused")
}
