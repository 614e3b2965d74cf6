package docs

import (
	"os"
	"path/filepath"
	"testing"
)

// The tests of this package read the manual, and start nothing. Those that run its commands are in integration and in the lab.

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// matching returns the paths that match a pattern, and fails without any.
func matching(t *testing.T, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if len(paths) == 0 {
		t.Fatalf("no file matches %s (%v)", pattern, err)
	}
	return paths
}

// writtenPages returns the paths of the manual's pages without those in the folder reference, which are generated.
func writtenPages(t *testing.T) []string { return matching(t, "*.md") }

// manualPages returns the paths of the written and the generated pages.
func manualPages(t *testing.T) []string {
	return append(writtenPages(t), matching(t, "reference/*.md")...)
}

// guides returns the texts of the written pages and the README, by path.
func guides(t *testing.T) map[string]string {
	pages := map[string]string{}
	for _, path := range append(writtenPages(t), "../README.md") {
		pages[path] = read(t, path)
	}
	return pages
}
