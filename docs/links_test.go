package docs

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"
)

// headingAnchors returns the anchors that GitHub gives to the headings of a page.
func headingAnchors(t *testing.T, page string) map[string]bool {
	t.Helper()
	data := read(t, page)
	anchors, code := map[string]bool{}, false
	for line := range strings.Lines(data) {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			code = !code
		}
		if code || !strings.HasPrefix(line, "#") {
			continue
		}
		anchors[strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
				return unicode.ToLower(r)
			}
			return -1
		}, strings.TrimSpace(strings.TrimLeft(line, "#")))] = true
	}
	return anchors
}

func TestLinksBetweenDocumentsLeadToFilesAndHeadings(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)#\s]*)(?:#([^)\s]*))?\)`)
	found := 0
	err := filepath.WalkDir("..", func(page string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (entry.Name() == "node_modules" || entry.Name() == ".git"):
			return filepath.SkipDir
		case entry.IsDir() || filepath.Ext(page) != ".md":
			return nil
		}
		data := read(t, page)
		for _, match := range link.FindAllStringSubmatch(data, -1) {
			if strings.Contains(match[1], "://") {
				continue
			}
			found++
			target := page
			if match[1] != "" {
				target = filepath.Join(filepath.Dir(page), match[1])
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: the link %s leads nowhere", page, match[0])
			} else if match[2] != "" && !headingAnchors(t, target)[match[2]] {
				t.Errorf("%s: the link %s leads to no heading", page, match[0])
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	if found < 50 {
		t.Errorf("only %d links found", found)
	}
}
