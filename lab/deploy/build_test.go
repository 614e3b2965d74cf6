package deploy

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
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
		if strings.HasPrefix(d.Name(), ".") && name != "." || d.Name() == "testdata" || d.Name() == "node_modules" {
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

// The image has the program as scripts/build.sh makes it.
func TestBuildsOfProgramAndImageInDifferentFoldersAreIdentical(t *testing.T) {
	tier.Variant(t, "further packages")
	first := mustImage(t)
	elsewhere, archive := filepath.Join(t.TempDir(), "another", "place"), filepath.Join(t.TempDir(), "again.tar")
	copyTree(t, root, elsewhere)
	env := []string{"IMAGE="}
	if tier.IsTorture() { // compiles everything again
		env = append(env, "GOCACHE="+filepath.Join(t.TempDir(), "cache"), "TZ=Asia/Tokyo", "LC_ALL=C")
	}
	if _, err := makeImage(elsewhere, archive, env...); err != nil {
		t.Fatal(err)
	}
	again, err := unpack(archive)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(again.names, []string{"localhost/ringmain:latest"}) {
		t.Errorf("without IMAGE it is named %q", again.names)
	}
	for name, f := range first.files {
		g := again.files[name]
		if !bytes.Equal(f.data, g.data) || f.mode != g.mode || !f.modified.Equal(g.modified) {
			t.Errorf("%s differs", name)
		}
	}
	if here, err := filepath.Abs(root); err != nil || bytes.Contains(first.files["ringmain"].data, []byte(here+"/")) {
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
	release := releaseNumber(t)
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
	shallow := t.TempDir()
	git("clone", "-q", "--depth", "1", "--no-tags", "file://"+dir, shallow)
	check("shallow clone without the tag", version(shallow), untagged)
	if err := os.WriteFile(filepath.Join(dir, "scripts/revision"), []byte("changed\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	check("changed since", version(dir), "9.8.7-dirty")
	check("by the environment", version(dir, "VERSION=1.2.3"), "1.2.3")
	check("invalid", version(dir, "VERSION=1 -X main.x=y"), "refused")
}
