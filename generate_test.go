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
		"config sessions":      {cli.ExitUsage, "", `unknown set-up "sessions": use sidecar, cache, durable, pass-through or full`},
		"config cache durable": {cli.ExitUsage, "", `unexpected argument "durable"`},
		"bash":                 {cli.ExitOK, `words="config sidecar cache durable pass-through full production schema`, ""},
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
		{"production db1 db2 fd00::3 --out it's", cli.ExitOK, `'./it'"'"'s'/apply.sh`},
		{"production --grow production --out more", cli.ExitUsage, "missing argument HOST"},
		{"production db4 --grow production --out more --maxmemory 2gb", cli.ExitUsage, "--grow keeps the settings"},
		{"production db4 --grow production --out more", cli.ExitOK, "\n  more/apply.sh\n"},
		{"production db1 db2 db3 --out x --spread [cache:]", cli.ExitUsage, "contains a bracket"},
		{"production db1 db2 db3 --out x --move-in=", cli.ExitUsage, "--move-in needs a value"},
		{"production db1 db2 db3 --out x --move-in redis://:secret@localhost", cli.ExitUsage, "does not lead other machines"},
		{"production --rotate passwords", cli.ExitUsage, "as in --update production"},
		{"production --update production --rotate pasword", cli.ExitError, "one of the files password, admin-password,"},
		{"production --update production --continue", cli.ExitError, "no change is under way"},
		{"production db4 --update production --tls", cli.ExitUsage, "one of these changes at a time"},
		{"production --update production --tls", cli.ExitOK, "step 1 of 3"},
		{"production --update production --rotate passwords", cli.ExitError, "another change is under way (tls)"},
		{"production --update more --tls", cli.ExitOK, "step 1 of 3"},
		{"production --update more --rotate certificates", cli.ExitOK, "Updated more."},
		{"production --update production --back", cli.ExitOK, "as before the latest step"},
		{"production --update production --rotate passwords", cli.ExitOK, "  ringmain generate production --update production --continue\n"},
		{"production --update production --continue", cli.ExitOK, "step 2 of 2"},
		{"production --update production --quorum", cli.ExitError, "name the quorum's keys"},
		{"production --update production --locks=", cli.ExitUsage, "--locks needs a value"},
		{"production --update production --locks a:*;b:*", cli.ExitUsage, "separate patterns with commas"},
		{"production --update production --counters [a:*,b:*]", cli.ExitUsage, "write the list without brackets"},
		{"production --update production --locks a:* --tls", cli.ExitUsage, "one of these changes at a time"},
		{"production --update more --locks a:*", cli.ExitError, "another change is under way (tls)"},
		{"production --update production --counters serial:*", cli.ExitOK, "7201.\nCounters: serial:*.\nThey begin at 0"},
		{"production --update production --locks a:*,b:*", cli.ExitOK, "go on during the change.\nLocks: a:*, b:*, with"},
		{"production db1 db2 db3 --out both --quorum", cli.ExitOK, "vote again.\nCounters: counter:*.\n"},
		{"production db1 db2 db3 --out counts --quorum --locks none", cli.ExitOK, "7201.\nCounters: counter:*.\n"},
		{"production db1 db2 db3 --out dotnet", cli.ExitOK, "For .NET's StackExchange.Redis, list port 6380"},
		{"production db1 db2 db3 --out x --quorum --move-in redis://old", cli.ExitUsage, "add it after the move"},
	} {
		var out bytes.Buffer
		if code := run(t.Context(), t.Context(), strings.Fields("generate "+c.line), &out, &out); code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("generate %s: exit code %d, and\n%s", c.line, code, out.String())
		}
	}
}
