package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
)

// program returns the path in RINGMAIN_PROGRAM, or else builds Ringmain once. Tests run it instead of importing its upper packages,
// because this module would compile those again.
var program = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("RINGMAIN_PROGRAM"); path != "" {
		return path, nil
	}
	path := filepath.Join(scratch, "ringmain")
	if out, err := exec.Command(filepath.Join(root, "scripts", "build.sh"), path).CombinedOutput(); err != nil {
		return "", fmt.Errorf("scripts/build.sh: %w\n%s", err, out)
	}
	return path, nil
})

func mustProgram(t *testing.T) string {
	t.Helper()
	path, err := program()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// releaseNumber returns the number of the release that the sources lead to, such as 0.8.0.
func releaseNumber(t *testing.T) string {
	t.Helper()
	const source = "internal/app/version.go"
	found := regexp.MustCompile(`(?m)^const release = "(.+)"$`).FindStringSubmatch(read(t, root, source))
	if found == nil {
		t.Fatalf("%s has no constant release", source)
	}
	return found[1]
}
