package installer

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestJournalReplacesAFileAndLeavesNoDraft(t *testing.T) {
	dir := t.TempDir()
	path, p := filepath.Join(dir, "password"), permissions{0o660, os.Getuid(), os.Getgid()}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	expect := func(text string, want ...string) {
		t.Helper()
		entries, err := os.ReadDir(dir)
		must(err)
		var names []string
		for _, e := range entries {
			names = append(names, e.Name())
		}
		if got, _ := os.ReadFile(path); string(got) != text || !slices.Equal(names, want) {
			t.Errorf("the file has %q, and the folder %q; want %q and %q", got, names, text, want)
		}
	}
	must(os.WriteFile(path, []byte("old"), 0o600))
	must(os.WriteFile(filepath.Join(dir, ".password2"), []byte("the operator's"), 0o600))
	var killed, j journal
	must(killed.draft(path, "abandoned", p))
	must(j.draft(path, "new", p))
	must(j.replaceRest())
	expect("new", ".password2", "password", "password.~1~")
	if !hasPermissions(path, p) {
		t.Error("the file has other permissions than its draft")
	}
	must(j.draft(path, "unused", p))
	must(j.takeBack())
	j.discardDrafts()
	expect("old", ".password2", "password")
}
