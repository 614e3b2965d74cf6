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
		"bash":                 {cli.ExitOK, `words="config cache durable pass-through full production schema`, ""},
	} {
		var stdout, stderr bytes.Buffer
		code := run(t.Context(), t.Context(), strings.Fields("generate "+line), &stdout, &stderr)
		if code != want.code || !strings.Contains(stdout.String(), want.stdout) || !strings.Contains(stderr.String(), want.stderr) {
			t.Errorf("generate %s: exit code %d, output %q, errors %q", line, code, stdout.String(), stderr.String())
		}
	}
}

func TestGenerateProductionSaysWhatToDoNext(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"production db1 db2", cli.ExitUsage, "at least three hosts"},
		{"production db1 db2 db3 --out=", cli.ExitUsage, "need a folder"},
		{"config durable --out x", cli.ExitUsage, "only ringmain generate production has flags"},
		{"production db1 db2 db3", cli.ExitOK, "All keys will share node a"},
		{"production db1 db2 db3", cli.ExitError, "production exists"},
		{"production db1 db2 fd00::3 --out it's", cli.ExitOK, `scp -rp './it'\''s'/$host "[$host]:"`},
		{"production --grow production --out more", cli.ExitUsage, "missing argument HOST"},
		{"production db4 --grow production --out more --maxmemory 2gb", cli.ExitUsage, "--grow keeps the settings"},
		{"production db4 --grow production --out more", cli.ExitOK, "for host in db1 db2 db3; do ssh $host 'sudo systemctl start ringmain && sudo ringmain reload'"},
	} {
		var out bytes.Buffer
		if code := run(t.Context(), t.Context(), strings.Fields("generate "+c.line), &out, &out); code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("generate %s: exit code %d, and\n%s", c.line, code, out.String())
		}
	}
}
