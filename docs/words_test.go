package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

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

// everydayTerms are those of the glossary that guides may use in their usual sense, in English or in Redis.
var everydayTerms = []string{
	"account", "alias", "awaited", "batch", "candidate", "claim", "delegate", "echo", "event loop", "family", "gap", "grant", "history", "identity",
	"layout", "lease", "majority", "newcomer", "note", "notice", "outsider", "owner", "place", "placement", "register", "round", "run id", "scope",
	"session", "snapshot", "source", "substitute", "switchover", "term", "token", "view",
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
	_, words, _ := strings.Cut(read(t, "start.md"), "\n## Words\n")
	known := append(termsOf(t, words), everydayTerms...)
	private := slices.DeleteFunc(termsOf(t, read(t, "../GLOSSARY.md")), func(term string) bool { return slices.Contains(known, term) })
	use := regexp.MustCompile(`(?i)\b(` + strings.ReplaceAll(strings.Join(private, "|"), " ", `\s+`) + `)s?\b`)
	codeOrTarget := regexp.MustCompile("(?s)```.*?```|`[^`]*`|\\]\\([^)]*\\)")
	for page, text := range guides(t) {
		for _, term := range use.FindAllString(codeOrTarget.ReplaceAllString(text, "…"), -1) {
			t.Errorf("%s uses %q from GLOSSARY.md: use a common word, or add it to \"Words\" in docs/start.md", page, term)
		}
	}
}
