package main

import (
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
