package integration

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// guides returns the written pages of the manual, by their path from docs.
func guides(t *testing.T) map[string]string {
	paths, err := filepath.Glob("../docs/*.md")
	succeed(t, err)
	pages := map[string]string{}
	for _, path := range append(paths, "../README.md") {
		pages[path] = pageText(t, path)
	}
	if len(pages) < 15 {
		t.Fatalf("only %d guides found", len(pages))
	}
	return pages
}

func TestGuidesNeedNoDesignPage(t *testing.T) {
	design := regexp.MustCompile(`(DESIGN|ARCHITECTURE|GLOSSARY)\.md`)
	for page, text := range guides(t) {
		for line := range strings.Lines(text) {
			if design.MatchString(line) && !strings.HasPrefix(line, "| Work on Ringmain |") {
				t.Errorf("%s links to a page for developers: give the fact in place of the link in\n%s", page, line)
			}
		}
	}
}

// everydayTerms are those of the glossary that the guides use in their usual sense, in English or in Redis.
var everydayTerms = []string{
	"account", "awaited", "claim", "event loop", "gap", "grant", "history", "majority", "note", "notice", "owner", "place", "round", "session",
	"snapshot", "source", "token", "view",
}

// termsOf returns those in the first column of a table, without its head.
func termsOf(t *testing.T, table string) (terms []string) {
	for _, row := range regexp.MustCompile(`(?m)^\| (.+?) \|`).FindAllStringSubmatch(table, -1) {
		terms = append(terms, strings.Split(row[1], ", ")...)
	}
	if len(terms) < 15 {
		t.Fatalf("only these terms found: %q", terms)
	}
	return terms[1:]
}

func TestGuidesUseNoTermThatTheirWordListLacks(t *testing.T) {
	_, words, _ := strings.Cut(pageText(t, "start.md"), "\n## Words\n")
	known := append(termsOf(t, words), everydayTerms...)
	private := slices.DeleteFunc(termsOf(t, pageText(t, "../GLOSSARY.md")), func(term string) bool { return slices.Contains(known, term) })
	use := regexp.MustCompile(`(?i)\b(` + strings.ReplaceAll(strings.Join(private, "|"), " ", `\s+`) + `)s?\b`)
	codeOrTarget := regexp.MustCompile("(?s)```.*?```|`[^`]*`|\\]\\([^)]*\\)")
	for page, text := range guides(t) {
		for _, term := range use.FindAllString(codeOrTarget.ReplaceAllString(text, "…"), -1) {
			t.Errorf("%s uses %q from GLOSSARY.md: use a common word, or add it to \"Words\" in docs/start.md", page, term)
		}
	}
}
