package cli

import (
	"strings"
	"testing"
)

func TestScaleRefusesIncompleteCommandLines(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	for line, want := range map[string]string{
		"":                                 "missing flag --statefulset",
		"main --servers 3":                 "missing flag --statefulset",
		"main --statefulset s":             "--servers must be 1 to 255, is 0",
		"main --statefulset s --servers 3": "--members needs HOST:PORT",

		"main --statefulset s --servers 3 --members 127.0.0.1:1 --copies a": "at least two suffixes",
		"main --statefulset s --servers 3 --members 127.0.0.1:1":            "run this command in a Pod",
	} {
		if code, _, stderr := callHere(t, strings.Fields("scale "+line)...); code == ExitOK || !strings.Contains(stderr, want) {
			t.Errorf("scale %s: exit code %d, %q, want %q", line, code, stderr, want)
		}
	}
}
