package docs

import (
	"strings"
	"testing"
)

// words counts as wc -w does.
func words(text string) int { return len(strings.Fields(text)) }

func TestWrittenPagesStayShortEnoughToFinish(t *testing.T) {
	const maxWords = 37_000
	total := 0
	for _, page := range writtenPages(t) {
		total += words(read(t, page))
	}
	if total > maxWords {
		t.Errorf("the written pages have %d words, want at most %d: cut what no task needs, or what a message already says", total, maxWords)
	}
}

func TestChangelogIsShortForEachRelease(t *testing.T) {
	const maxWords = 1200
	releases := strings.Split(read(t, "../CHANGELOG.md"), "\n## ")[1:]
	if len(releases) == 0 {
		t.Fatal("the changelog has no release")
	}
	for _, section := range releases {
		if heading, _, _ := strings.Cut(section, "\n"); words(section) > maxWords {
			t.Errorf("%s has %d words, want at most %d: give one line to each change that a user notices", heading, words(section), maxWords)
		}
	}
}
