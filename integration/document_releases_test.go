package integration

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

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
	pages, err := filepath.Glob("../docs/*.md")
	succeed(t, err)
	// The releases of twemproxy have numbers like ours.
	version, found := regexp.MustCompile(`(twemproxy\s)?(\d+(?:\.\d+)+)`), 0
	for _, page := range append(pages, "../README.md") {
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
