package main

import (
	"bytes"
	"strings"
	"testing"

	"ringmain/internal/cli"
)

func TestGenerateConfigPrintsTheFileOfASetup(t *testing.T) {
	for line, want := range map[string]struct {
		code           int
		stdout, stderr string
	}{
		"config cache":         {cli.ExitOK, "on_node_down: reroute\n", ""},
		"config durable":       {cli.ExitOK, "# Durable data", ""},
		"config pass-through":  {cli.ExitOK, "# Pass-through", ""},
		"config full":          {cli.ExitOK, "all settings, with their defaults", ""},
		"config":               {cli.ExitOK, "all settings, with their defaults", ""},
		"config sessions":      {cli.ExitUsage, "", `unknown set-up "sessions": use cache, durable, pass-through or full`},
		"config cache durable": {cli.ExitUsage, "", `unexpected argument "durable"`},
		"bash":                 {cli.ExitOK, `words="config cache durable pass-through full schema`, ""},
	} {
		var stdout, stderr bytes.Buffer
		code := run(t.Context(), t.Context(), strings.Fields("generate "+line), &stdout, &stderr)
		if code != want.code || !strings.Contains(stdout.String(), want.stdout) || !strings.Contains(stderr.String(), want.stderr) {
			t.Errorf("generate %s: exit code %d, output %q, errors %q", line, code, stdout.String(), stderr.String())
		}
	}
}
