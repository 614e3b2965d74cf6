package backup

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

func TestFinderExplainsItsChoices(t *testing.T) {
	series := []tarEntry{fileAt(1, "00/"+sparedName, "")}
	for i := range maxListed + 5 {
		series = append(series, fileAt(1, fmt.Sprintf("%02d/%s", i, ManifestName), firstManifest))
	}
	wants := map[string]string{
		folderWith(t, series...): "(spared: keys were lost after it)\nand 4 more",
		folderWith(t, fileAt(1, "monday/dump.rdb", dumpAt(1)), fileAt(1, "tuesday/dump.rdb", dumpAt(86400))): "deleted keys return",
		folderWith(t, fileAt(1, "a/dump.rdb", dumpAt(1)), fileAt(1, "b/dump.rdb", dumpAt(60))):               "[] <nil>",
		"-": "is used instead",
	}
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	for path, want := range wants {
		f := Finder{Stdin: bytes.NewReader([]byte(dumpAt(1))), Report: func(string) {}}
		inputs, err := f.Find(t.Context(), []string{path})
		f.Close()
		if got := fmt.Sprintf("%v %v", inputs.Notes(), err); !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}
