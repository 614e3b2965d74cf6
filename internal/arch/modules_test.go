package arch

import (
	"bytes"
	"compress/gzip"
	"io"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"
)

// requirements returns the versions that a go.mod file requires, by module path.
func requirements(t *testing.T, name string) map[string]string {
	t.Helper()
	file, err := modfile.Parse(name, []byte(read(t, name)), nil)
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
	reader, err := gzip.NewReader(strings.NewReader(read(t, "default.pgo")))
	if err != nil {
		t.Fatal(err)
	}
	profile, err := io.ReadAll(reader)
	if want := modfile.ModulePath([]byte(read(t, "go.mod"))) + "/proxy."; err != nil || !bytes.Contains(profile, []byte(want)) {
		t.Errorf("default.pgo has no function that begins with %s (%v): run make profile", want, err)
	}
}
