package main

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These tests compare the gate's list and the areas with the repository.

var root = os.DirFS("../../../..")

func mustGateList(t *testing.T) gateList {
	t.Helper()
	gate, err := readGateList()
	if err != nil {
		t.Fatal(err)
	}
	return gate
}

// matchesIn returns the first group of each match of a pattern in a file.
func matchesIn(t *testing.T, file, pattern string) (groups []string) {
	t.Helper()
	text, err := fs.ReadFile(root, file)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
		groups = append(groups, string(m[1]))
	}
	return groups
}

// allTests finds the tests of both modules and of all platforms, without compiling them.
func allTests(t *testing.T) (tests []test) {
	t.Helper()
	err := fs.WalkDir(root, ".", func(name string, _ fs.DirEntry, err error) error {
		folder, file := path.Split(name)
		switch {
		case err != nil:
			return err
		case slices.Contains([]string{"tmp", "testdata", "node_modules"}, file):
			return fs.SkipDir
		case isTestFile(file):
			for _, function := range matchesIn(t, name, `\nfunc (Test\w+)\(\w+ \*testing\.T\)`) {
				tests = append(tests, test{name: function, folder: strings.TrimSuffix(folder, "/"), file: file})
			}
		}
		return nil
	})
	if err != nil || len(tests) == 0 {
		t.Fatalf("%d tests were found: %v", len(tests), err)
	}
	return tests
}

func TestGatesListKeepsItsBudget(t *testing.T) {
	if err := mustGateList(t).checkBudget(); err != nil {
		t.Error(err)
	}
}

func TestGatesListNamesTestsThatExist(t *testing.T) {
	tests := allTests(t)
	for _, r := range mustGateList(t) {
		if !slices.ContainsFunc(tests, func(found test) bool { return found.folder == r.folder && found.name == r.function() }) {
			t.Errorf("%s:%d: [%s] has no %s: correct the name, or move the row below its folder", gateFile, r.line, r.folder, r.function())
		}
	}
}

func TestGatesListGuardsEachPromiseAndEachReleaseThatTestsBuild(t *testing.T) {
	gate := mustGateList(t)
	promises := matchesIn(t, "ARCHITECTURE.md", `\n\| \*\*([^*]+)\.\*\* `)
	var releases []string
	for _, minor := range matchesIn(t, "integration/releases_kit_test.go", `\n\trelease0(\d+)0 += `) {
		releases = append(releases, "0."+minor+".0")
	}
	if len(promises) == 0 || len(releases) == 0 {
		t.Fatalf("the promises are %q, and the releases %q", promises, releases)
	}
	for _, subject := range slices.Concat(promises, releases) {
		if !slices.ContainsFunc(gate, func(r row) bool { return r.function() != mutantsTest && strings.Contains(r.guards, subject) }) {
			t.Errorf("%s: no row guards %q: add one", gateFile, subject)
		}
	}
}

func TestEachTestIsInAnArea(t *testing.T) {
	isSameFile := func(a, b test) bool { return a.folder == b.folder && a.file == b.file }
	for _, found := range slices.CompactFunc(allTests(t), isSameFile) {
		if len(areasOf(found)) == 0 {
			t.Errorf("%s/%s is in no area: add it to one in internal/testkit/tier/list/areas.go", found.folder, found.file)
		}
	}
}
