package cli

import (
	"strings"
	"testing"
)

func TestKeepRefusesIncompleteCommandLines(t *testing.T) {
	for line, want := range map[string]string{
		"":              "missing argument QUORUM",
		"safe":          "missing flag --name",
		"safe --name n": "missing flag --secret",
		"safe other":    `unexpected argument "other"`,
	} {
		if code, _, stderr := callHere(t, strings.Fields("keep "+line)...); code != ExitUsage || !strings.Contains(stderr, want) {
			t.Errorf("keep %s: exit code %d, %q, want %q", line, code, stderr, want)
		}
	}
}
