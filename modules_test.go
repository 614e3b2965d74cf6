package main

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"testing"

	"golang.org/x/mod/modfile"
)

// requirements returns the versions that a go.mod file requires, by module path.
func requirements(t *testing.T, name string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	file, err := modfile.Parse(name, text, nil)
	if err != nil {
		t.Fatal(err)
	}
	versions := map[string]string{}
	for _, r := range file.Require {
		versions[r.Mod.Path] = r.Mod.Version
	}
	return versions
}

func TestLabUsesTheSameVersionsAsTheProduct(t *testing.T) {
	lab := requirements(t, "lab/go.mod")
	for path, version := range requirements(t, "go.mod") {
		if other, shared := lab[path]; shared && other != version {
			t.Errorf("%s is %s in go.mod, but %s in lab/go.mod: use the later version in both", path, version, other)
		}
	}
}

// The compiler finds the profile's functions by name, and silently ignores the others.
func TestProfileHasThePathOfTheModule(t *testing.T) {
	goMod, err := os.ReadFile("go.mod")
	if err != nil {
		t.Fatal(err)
	}
	compressed, err := os.ReadFile("default.pgo")
	if err != nil {
		t.Fatal(err)
	}
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		t.Fatal(err)
	}
	profile, err := io.ReadAll(reader)
	if want := modfile.ModulePath(goMod) + "/proxy."; err != nil || !bytes.Contains(profile, []byte(want)) {
		t.Errorf("default.pgo has no function that begins with %s (%v): run make profile", want, err)
	}
}
