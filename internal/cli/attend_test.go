package cli

import (
	"strings"
	"testing"
)

func TestAttendRefusesIncompleteCommandLines(t *testing.T) {
	for line, want := range map[string]string{
		"":                                     "missing flag --hold",
		"--hold h":                             "--address needs HOST:PORT",
		"main --hold h --address 127.0.0.1:1":  "--members needs HOST:PORT",
		"main other --hold h --address host:1": `unexpected argument "other"`,
	} {
		if code, _, stderr := callHere(t, strings.Fields("attend "+line)...); code != ExitUsage || !strings.Contains(stderr, want) {
			t.Errorf("attend %s: exit code %d, %q, want %q", line, code, stderr, want)
		}
	}
}
