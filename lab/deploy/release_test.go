package deploy

import (
	"os"
	"strings"
	"testing"
)

func TestChartAndChangelogHaveTheNumberOfTheRelease(t *testing.T) {
	release := releaseNumber(t)
	for file, want := range map[string]string{
		"helm/ringmain/Chart.yaml": "\nversion: " + release + "\nappVersion: \"" + release + "\"\n",
		"../CHANGELOG.md":          "# Changelog\n\n## " + release,
	} {
		text, err := os.ReadFile(file)
		if err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q: %v", file, want, err)
		}
	}
}
