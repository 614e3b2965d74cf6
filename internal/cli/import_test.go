package cli

import (
	"os"
	"strings"
	"testing"
)

func TestImportKeepsAnExistingFile(t *testing.T) {
	t.Chdir(t.TempDir())
	const mine = "# mine\npools: {main: {embedded: 1}}\n"
	for name, text := range map[string]string{"nutcracker.yml": twemproxyFile, "config.yaml": mine} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("nowhere", "link.yaml"); err != nil {
		t.Fatal(err)
	}
	for _, output := range []string{"config.yaml", "link.yaml", "nutcracker.yml"} {
		code, _, stderr := callHere(t, "import", "nutcracker", "nutcracker.yml", "--output", output)
		if code != ExitError || !strings.Contains(stderr, output+" exists already") || !strings.Contains(stderr, "choose another name with --output, or move the file away") {
			t.Errorf("%s: exit code %d, %s", output, code, stderr)
		}
	}
	if now, err := os.ReadFile("config.yaml"); err != nil || string(now) != mine {
		t.Errorf("the file is now %q, %v", now, err)
	}
	if _, err := os.Stat("nowhere"); err == nil {
		t.Error("the import wrote through a dangling link")
	}
}
