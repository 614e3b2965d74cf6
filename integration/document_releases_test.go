package integration

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// manualPages returns the paths of the guides and the generated references.
func manualPages(t *testing.T) (pages []string) {
	t.Helper()
	for _, pattern := range []string{"../docs/*.md", "../docs/reference/*.md"} {
		found, err := filepath.Glob(pattern)
		if len(found) == 0 {
			t.Fatalf("no file matches %s (%v)", pattern, err)
		}
		pages = append(pages, found...)
	}
	return pages
}

// The manual describes the present release. What differs in earlier ones belongs in docs/releases.md or the changelog.
func TestOnlyTheReleasesPageNamesAnEarlierRelease(t *testing.T) {
	changelog, err := os.ReadFile("../CHANGELOG.md")
	succeed(t, err)
	var releases []string // the present one first
	for _, heading := range regexp.MustCompile(`(?m)^## ([\d.]+)`).FindAllSubmatch(changelog, -1) {
		releases = append(releases, string(heading[1]))
	}
	if len(releases) < 2 {
		t.Fatalf("the changelog has the releases %q", releases)
	}
	// The releases of twemproxy have numbers like ours.
	version, found := regexp.MustCompile(`(twemproxy\s)?(\d+(?:\.\d+)+)`), 0
	for _, page := range append(manualPages(t), "../README.md") {
		text, err := os.ReadFile(page)
		succeed(t, err)
		for _, match := range version.FindAllStringSubmatch(string(text), -1) {
			switch {
			case match[1] != "" || !slices.Contains(releases[1:], match[2]):
			case strings.HasSuffix(page, "/releases.md"):
				found++
			default:
				t.Errorf("%s names the release %s: move this to docs/releases.md", page, match[2])
			}
		}
	}
	if found == 0 {
		t.Error("not even docs/releases.md names an earlier release")
	}
}
