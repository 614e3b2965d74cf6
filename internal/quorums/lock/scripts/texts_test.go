package scripts

import (
	"crypto/sha1"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// sample is a script and the id of its entry.
type sample struct{ id, text string }

// samples returns the scripts in testdata. Those of libraries are named after their digests. Those in
// testdata/composed are named after their entries: they do the same as scripts whose original text is not
// available.
func samples(t testing.TB) (all []sample) {
	t.Helper()
	files, err := filepath.Glob("testdata/*.lua")
	if err != nil || len(files) < 30 {
		t.Fatalf("%d texts in testdata, %v", len(files), err)
	}
	for _, file := range files {
		text := read(t, file)
		sum := sha1.Sum([]byte(text))
		digest := hex.EncodeToString(sum[:])
		if stem(file) != digest {
			t.Fatalf("%s: its SHA-1 is %s, so it is not the library's original text", file, digest)
		}
		entry, ok := BySHA(digest)
		if !ok {
			t.Fatalf("%s is not in known.txt", file)
		}
		all = append(all, sample{entry.id, text})
	}
	files, err = filepath.Glob("testdata/composed/*.lua")
	if err != nil || len(files) < 20 {
		t.Fatalf("%d texts in testdata/composed, %v", len(files), err)
	}
	for _, file := range files {
		words := strings.Split(stem(file), "_")
		all = append(all, sample{strings.Join(words[:2], "/"), read(t, file)})
	}
	return all
}

func stem(file string) string { return strings.TrimSuffix(filepath.Base(file), ".lua") }

func read(t testing.TB, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
