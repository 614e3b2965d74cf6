package mutant

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// Program has the tests of the calling package, built from changed source.
type Program struct {
	path string
	env  []string
}

// Build compiles the tests in the working directory into dir, with other texts for some files, by absolute path.
func Build(dir string, files map[string]string) (*Program, error) {
	replace := map[string]string{}
	for path, text := range files {
		replace[path] = filepath.Join(dir, fmt.Sprint(len(replace), ".go"))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			return nil, err
		}
	}
	overlay := filepath.Join(dir, "overlay.json")
	text, _ := json.Marshal(map[string]any{"Replace": replace}) // strings cannot fail
	if err := os.WriteFile(overlay, text, 0o600); err != nil {
		return nil, err
	}
	// Without cgo, the build shares its packages with `make test`, even in a stage with the race detector. Without RINGMAIN_PROGRAM,
	// an integration test builds the proxy itself, and so with the overlay.
	p := &Program{filepath.Join(dir, "mutated.test"), append(os.Environ(),
		"CGO_ENABLED=0", "RINGMAIN_PROGRAM=", fmt.Sprintf("GOFLAGS=%s '-overlay=%s'", os.Getenv("GOFLAGS"), overlay))}
	build := exec.Command(cmp.Or(os.Getenv("GO"), "go"), "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", p.path)
	build.Env = p.env
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("building the changed source: %w\n%s", err, out)
	}
	return p, nil
}

// Command returns one that runs the tests with some flags, such as -test.run.
func (p *Program) Command(flags ...string) *exec.Cmd {
	c := exec.Command(p.path, flags...)
	c.Env = slices.Clone(p.env)
	return c
}
