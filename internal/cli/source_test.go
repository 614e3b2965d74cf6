package cli

import (
	"bytes"
	"os"
	"strings"
	"testing"
)

func TestFlagsVariablesAndFilesAreNeverMixed(t *testing.T) {
	const file, url = "pools: {main: {nodes: ['127.0.0.1:1']}}", "redis://:hunter2@127.0.0.1:1"
	for name, c := range map[string]struct {
		file, variables, args string
		code                  int
		want                  string
	}{
		"flag before variable":      {"", "NODES=127.0.0.1:2,127.0.0.1:3", "--allow-open --node " + url, ExitOK, "1 node"},
		"variables":                 {"", "NODES=127.0.0.1:2,127.0.0.1:3,", "", ExitOK, "2 nodes"},
		"flag before config.yaml":   {file, "", "--allow-open --node " + url, ExitOK, "config.yaml is not used"},
		"nodes before config.yaml":  {file, "ALLOW_OPEN=true NODES=" + url, "", ExitOK, "config.yaml is not used"},
		"named file before nodes":   {file, "NODES=" + url, "--config config.yaml", ExitError, "RINGMAIN_NODES is not used"},
		"file before other ones":    {file, "LISTEN=x", "", ExitError, "RINGMAIN_LISTEN is not used"},
		"unused, but accepted":      {file, "LISTEN=x ACCEPT=unused_variables", "", ExitOK, "note: RINGMAIN_LISTEN is not used"},
		"only in a comment":         {file + "\n# RINGMAIN_LISTEN", "LISTEN=x", "", ExitError, "RINGMAIN_LISTEN is not used"},
		"misspelt beside a file":    {file, "NODE=x:1", "", ExitError, "write RINGMAIN_NODES"},
		"misspelt, but in the file": {"pools: {main: {nodes: ['${RINGMAIN_NODE}']}}", "NODE=x:1", "", ExitOK, "config.yaml is valid"},
		"of a Service":              {file, "PORT=tcp://x:1 QUORUM_PORT_6379_TCP=x DATA_SERVICE_HOST=x", "", ExitOK, "config.yaml is valid"},
		"password on loopback":      {"", "NODES=" + url, "", ExitError, "the servers need a password"},
		"password, and a socket":    {"", "NODES=" + url + " LISTEN=unix:/a.sock", "", ExitOK, "is valid"},
		"plain Raft":                {"", "NODES=h:1 DATA=d MEMBER=h:2 MEMBERS=h:2", "", ExitError, "RINGMAIN_ACCEPT=plain_raft"},
		"plain Raft, accepted":      {"", "NODES=h:1 DATA=d MEMBER=h:2 MEMBERS=h:2 ACCEPT=plain_raft", "", ExitOK, "is valid"},
		"file reads the variable":   {"pools: {main: {nodes: '${RINGMAIN_NODES}'}}", "NODES=h:1", "", ExitOK, "config.yaml is valid"},
		"nodes replace a lost file": {"", "ALLOW_OPEN=true NODES=" + url, "--config none.yaml", ExitOK, "the configuration is valid"},
		"other variables do not":    {"", "LISTEN=127.0.0.1:1", "--config none.yaml", ExitError, "none.yaml: no such file"},
		"flag and named file":       {file, "", "--config config.yaml --node " + url, ExitUsage, "--config cannot be used with"},
		"flag would hide the file":  {file, "", "--listen 127.0.0.1:1", ExitError, "flags do not change config.yaml"},
		"empty variable":            {"", "NODES=", "", ExitUsage, "RINGMAIN_NODES has no server"},
		"empty flag":                {"", "", "--node=", ExitUsage, "--node is empty"},
		"open listener":             {"", "NODES=" + url + " LISTEN=:1", "", ExitError, "without a login: set RINGMAIN_CLIENT_PASSWORD"},
		"open listener, allowed":    {"", "NODES=" + url + " LISTEN=:1 ALLOW_OPEN=true", "", ExitOK, "can run all commands, without a login"},
		"open listener, not":        {"", "NODES=" + url + " LISTEN=:1 ALLOW_OPEN=true", "--allow-open=false", ExitError, "without a login"},
		"listener with a login":     {"", "NODES=" + url + " LISTEN=:1 CLIENT_PASSWORD=hunter2", "", ExitOK, "not encrypted"},
		"open admin address":        {"", "NODES=" + url + " ADMIN=:1 ALLOW_OPEN=true", "", ExitError, "--admin or RINGMAIN_ADMIN: other machines"},
		"commas in a password":      {"", "NODES=redis://:hunter2,hunter2,hunter2@h", "", ExitError, "node 2: must be one host:port"},
		"two passwords":             {"", "NODES=" + url + ",redis://:hunter22@h", "", ExitError, "node 2: the URL has another login"},
		"URL without its flag":      {"", "", url, ExitUsage, "write --node"},
		"URL as the file":           {"", "", "--config " + url, ExitError, "no such file"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if c.file != "" {
				if err := os.WriteFile("config.yaml", []byte(c.file), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			for pair := range strings.FieldsSeq(c.variables) {
				name, value, _ := strings.Cut(pair, "=")
				t.Setenv("RINGMAIN_"+name, value)
			}
			var out bytes.Buffer
			code := check(t.Context(), append(strings.Fields(c.args), "--offline"), &out, &out)
			if code != c.code || !strings.Contains(out.String(), c.want) || strings.Contains(out.String(), "hunter2") {
				t.Errorf("exit code %d, want %d and %q in\n%s", code, c.code, c.want, &out)
			}
		})
	}
}
