package backup

import (
	"bytes"
	"testing"
	"time"

	"ringmain/internal/state"
)

func TestIDDependsOnlyOnContents(t *testing.T) {
	id := func(path string, stdin []byte) string {
		f := Finder{Stdin: bytes.NewReader(stdin), Report: func(string) {}}
		defer f.Close()
		inputs, err := f.collect(t.Context(), []string{path})
		succeed(t, err)
		succeed(t, inputs[0].takeFingerprint())
		return inputs.ID()
	}
	seen := map[string]bool{}
	for _, contents := range []string{dumpAt(1), dumpAt(2), logged("SET a 1"), logged("SET a 2")} {
		want := id(folderWith(t, fileAt(1, "data", contents)), nil)
		if seen[want] || id("-", gzipOf([]byte(contents))) != want || id("-", tarOf(t, fileAt(9, "other/name", contents))) != want {
			t.Errorf("the ID of %q is another's, or depends on its packaging", contents)
		}
		seen[want] = true
	}
}

func TestFilesFromAfterAFallAreRecognised(t *testing.T) {
	fall := state.KeyFall{At: time.Unix(100, 0), From: 1000, To: 5}
	for _, c := range []struct {
		saved, keys    int64
		isBackup, want bool
	}{{50, 1000, true, false}, {99, 5, true, true}, {200, 900, true, true}, {200, 7, false, true}, {200, 1000, false, false}, {50, 7, false, false}} {
		inputs := Inputs{{Saved: time.Unix(c.saved, 0)}}
		if c.isBackup {
			inputs[0].backup = &Manifest{Files: []File{{Keys: c.keys}}}
		}
		if inputs.SeemToFollow(fall, c.keys) != c.want || inputs.SeemToFollow(state.KeyFall{}, c.keys) {
			t.Errorf("wrong for %+v", c)
		}
	}
}
