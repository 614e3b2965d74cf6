package docs

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// words counts as wc -w does.
func words(text string) int { return len(strings.Fields(text)) }

func TestManualStaysShortEnoughToFinish(t *testing.T) {
	const maxWords = 58_000
	total := 0
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		text, err := os.ReadFile(path)
		total += words(string(text))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if total > maxWords {
		t.Errorf("the manual has %d words, want at most %d: cut what no task needs, or what a message already says", total, maxWords)
	}
}

func TestChangelogIsShortForEachRelease(t *testing.T) {
	const maxWords = 1200
	text, err := os.ReadFile("../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	releases := strings.Split(string(text), "\n## ")[1:]
	if len(releases) == 0 {
		t.Fatal("the changelog has no release")
	}
	for _, section := range releases {
		if heading, _, _ := strings.Cut(section, "\n"); words(section) > maxWords {
			t.Errorf("%s has %d words, want at most %d: give one line to each change that a user notices", heading, words(section), maxWords)
		}
	}
}
