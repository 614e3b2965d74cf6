package docs

import (
	"regexp"
	"slices"
	"testing"
)

// The manual describes the present release. What differs in earlier ones belongs in docs/releases.md or the changelog.
func TestOnlyTheReleasesPageNamesAnEarlierRelease(t *testing.T) {
	changelog := read(t, "../CHANGELOG.md")
	var releases []string // the present one first
	for _, heading := range regexp.MustCompile(`(?m)^## ([\d.]+)`).FindAllStringSubmatch(changelog, -1) {
		releases = append(releases, heading[1])
	}
	if len(releases) < 2 {
		t.Fatalf("the changelog has the releases %q", releases)
	}
	// The releases of twemproxy have numbers like ours.
	version, found := regexp.MustCompile(`(twemproxy\s)?(\d+(?:\.\d+)+)`), 0
	for _, page := range append(manualPages(t), "../README.md") {
		text := read(t, page)
		for _, match := range version.FindAllStringSubmatch(text, -1) {
			switch {
			case match[1] != "" || !slices.Contains(releases[1:], match[2]):
			case page == "releases.md":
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
