package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"time"

	"ringmain/internal/config"
	"ringmain/router"

	"ringmain/internal/testkit/certtest"
)

// call runs a command in a new folder with this config.yaml.
func call(t *testing.T, text string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("config.yaml", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return callHere(t, args...)
}

// callHere runs a command in the current folder.
func callHere(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	commands := Commands()
	i := slices.IndexFunc(commands, func(c Command) bool { return c.Name == args[0] })
	if i < 0 {
		t.Fatalf("no command %q", args[0])
	}
	var out, errs bytes.Buffer
	code = commands[i].Run(t.Context(), args[1:], &out, &errs)
	return code, out.String(), waitingLine.ReplaceAllString(errs.String(), "")
}

// waitingLine matches what any command prints if the machine is busy.
var waitingLine = regexp.MustCompile(`(?m)^ringmain \w+: waiting for .*\n`)

const twoPools = `
listeners:
  - {address: 127.0.0.1:1}
  - {address: 127.0.0.1:2, pool: sessions}
pools:
  main:
    nodes: [{name: a, address: "10.0.0.1:1"}, {name: b, address: "10.0.0.2:1"}, {name: c, address: "10.0.0.3:1"}]
  sessions:
    database: 7
    hash_tag: ""
    nodes: [{name: s, address: "unix:/run/s.sock"}]
routes:
  - {prefix: "session:", pool: sessions}
  - {pool: main}
`

func TestCheckPrintsASummaryAndWarnings(t *testing.T) {
	code, stdout, stderr := call(t, twoPools, "check")
	want := "config.yaml is valid: 2 listeners, 2 pools, 4 nodes, 2 routes\n" +
		"warning: config.yaml:14: routes[1]: commands on all keys, such as SCAN, KEYS, DBSIZE and FLUSHALL, " + "only go to the servers of this pool (main), not to those of other routes\n"
	if code != ExitOK || stdout != want || stderr != "" {
		t.Errorf("exit code %d, output\n%s\nerrors\n%s", code, stdout, stderr)
	}
}

func TestCheckShowsNamesAndExpiryOfCertificates(t *testing.T) {
	authority, err := certtest.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	issued, err := authority.Issue("old.example", -time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := issued.Write(t.TempDir(), "old")
	if err != nil {
		t.Fatal(err)
	}
	code, stdout, _ := call(t, "listeners:\n  - address: 127.0.0.1:1\n    tls: {cert_file: "+cert+", key_file: "+key+"}\n"+
		"pools: {main: {nodes: [{name: a, address: 'h:1'}]}}\n", "check")
	for _, want := range []string{"certificate: listeners[0].tls.cert_file: for localhost, valid until 20",
		"warning: config.yaml:3: listeners[0].tls.cert_file: the certificate for \"localhost\" has expired"} {
		if code != ExitOK || !strings.Contains(stdout, want) {
			t.Errorf("exit code %d, %q is not in\n%s", code, want, stdout)
		}
	}
}

func TestCheckShowsWhatAPoolThatReroutesDeletes(t *testing.T) {
	code, stdout, _ := call(t, "topology: {sole_proxy: true}\npools:\n  main:\n    on_node_down: reroute\n    refuge_database: 9\n"+
		"    nodes: [{name: a, address: 'h:1'}, {name: b, address: 'h:2'}, {name: c, address: 'h:3'}]\n", "check")
	want := "config.yaml is valid: 1 listener, 1 pool, 3 nodes, 0 routes\n" +
		"reroutes: pools.main: at most 1 of 3 nodes may be out; Ringmain deletes keys on their servers, and everything in their database 9\n"
	if code != ExitOK || stdout != want {
		t.Errorf("exit code %d, output\n%s", code, stdout)
	}
}

func TestCheckCountsOnlyAMinorityOfAFleetsServersAsDispensable(t *testing.T) {
	const two = "{name: a, address: 'h:1'}, {name: b, address: 'h:2'}"
	for nodes, want := range map[string]string{
		two: "none of 2 nodes may be out",
		two + ", {name: c, address: 'h:3'}, {name: d, address: 'h:4'}": "at most 1 of 4 nodes may be out",
	} {
		var out strings.Builder
		cfg, err := config.Parse("f", []byte("topology: {store: follow}\npools: {main: {on_node_down: reroute, nodes: ["+nodes+"]}}\n"))
		if err != nil {
			t.Fatal(err)
		}
		if printSummary(&out, "f", cfg); !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, &out)
		}
	}
}

func TestCheckListsAllErrorsWithTheirLines(t *testing.T) {
	var text strings.Builder
	for i := range 100 {
		fmt.Fprintf(&text, "x%d: 1\n", i)
	}
	code, stdout, stderr := call(t, text.String(), "check")
	if code != ExitError || stdout != "" {
		t.Errorf("exit code %d, output %q", code, stdout)
	}
	// One error for the missing pools, 100 for the keys, a summary, and "" after the last line.
	lines := strings.Split(stderr, "\n")
	if len(lines) != 103 || !strings.HasPrefix(lines[100], "config.yaml:100:1: x99: unknown key") ||
		lines[101] != "config.yaml is not valid: 101 errors" {
		t.Errorf("%d lines: %s", len(lines), stderr)
	}
}

func TestCheckReportsAMissingFile(t *testing.T) {
	code, _, stderr := call(t, "", "check", "--config", "none.yaml")
	if code != ExitError || !strings.Contains(stderr, "none.yaml: no such file") {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}

func TestInvalidCommandLinesAreUsageErrors(t *testing.T) {
	for line, want := range map[string]string{
		"check more":                      `unexpected argument "more"`,
		"check --nosuch":                  "flag provided but not defined: -nosuch",
		"explain":                         "missing argument KEY",
		"explain --json":                  "missing argument KEY",
		`explain --escapes a\q`:           `is not a valid escape`,
		"explain --listener x key":        "invalid value",
		"import":                          "missing arguments nutcracker and FILE",
		"probe":                           "missing argument live, listening, ready or serving",
		"probe dead":                      `unknown probe "dead"`,
		"probe live now":                  `unexpected argument "now"`,
		"drain":                           "missing argument NODE",
		"undrain a b":                     `unexpected argument "b"`,
		"drain a --empty":                 "flag provided but not defined: -empty",
		"adopt main rest":                 "usage: ringmain adopt [POOL] [--empty]",
		"quorum":                          "missing argument init, change or adopt",
		"quorum mend safe":                `unknown action "mend": use init, change or adopt`,
		"quorum change":                   "missing argument NAME",
		"quorum change safe rest":         `unexpected argument "rest"`,
		"quorum change safe":              "missing flag --from",
		"import envoy file":               `unknown program "envoy"`,
		"import nutcracker":               "missing argument FILE",
		"import nutcracker a b":           `unexpected argument "b"`,
		"import nutcracker a --output":    "flag needs an argument",
		"explain --config":                "flag needs an argument",
		"import nutcracker a --config x":  "not defined: -config",
		"check --config config.yaml more": "usage: ringmain check",
	} {
		code, stdout, stderr := call(t, twoPools, strings.Fields(line)...)
		if code != ExitUsage || stdout != "" || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d, output %q, errors %q", line, code, stdout, stderr)
		}
	}
}

func TestExplainPrintsPoolHashAndServersOfAKey(t *testing.T) {
	code, stdout, stderr := call(t, twoPools, "explain", "session:1", "--", "-{x}\x00")
	want := `key           "session:1"
pool          sessions  by the route with prefix "session:"
hashed        "session:1"
hash          xxh64  0x`
	if code != ExitOK || stderr != "" || !strings.HasPrefix(stdout, want) {
		t.Fatalf("exit code %d, %s\n%s", code, stderr, stdout)
	}
	first, second, found := strings.Cut(stdout, "\n\n")
	if !found || !strings.HasSuffix(first, "server        \"s\"  unix:/run/s.sock  database 7") {
		t.Errorf("got\n%s", first)
	}
	for _, line := range []string{`key           "-{x}\x00"`, "by the route without a prefix", `hashed        "x"`} {
		if !strings.Contains(second, line) {
			t.Errorf("%s is not in\n%s", line, second)
		}
	}
	if strings.Count(second, "10.0.0.") != 3 || !strings.Contains(second, "\nnext  ") {
		t.Errorf("got\n%s", second)
	}
}

func TestCheckAndExplainShowReplicas(t *testing.T) {
	const text = "listeners: [{address: '127.0.0.1:6380'}]\npools:\n  main:\n    reads: any\n    nodes: [{name: a, address: 'h:1', replicas: ['h:2', 'h:3']}]\n"
	_, stdout, _ := call(t, text, "check")
	if !strings.Contains(stdout, ", 1 node with 2 replicas, ") {
		t.Errorf("check says %s", stdout)
	}
	if _, stdout, _ = call(t, text, "explain", "k"); !strings.Contains(stdout, "h:2, h:3") || !strings.Contains(stdout, "reads: any") {
		t.Errorf("explain says %s", stdout)
	}
	if _, stdout, _ = call(t, text, "explain", "--json", "k"); !strings.Contains(stdout, `"reads":"any","replicas":["h:2","h:3"]`) {
		t.Errorf("explain says %s", stdout)
	}
}

func TestExplainAgreesWithTheRouter(t *testing.T) {
	keys := []string{"a", "session:b", "{session:}c", `\x00\xff\n`, `é`, ""}
	code, stdout, stderr := call(t, twoPools, append([]string{"explain", "--json", "--escapes"}, keys...)...)
	if code != ExitOK || stderr != "" {
		t.Fatalf("exit code %d, %s", code, stderr)
	}
	_, snapshot, err := load(t.Context(), &Source{file: config.File{Path: "config.yaml"}}, true)
	if err != nil {
		t.Fatal(err)
	}
	decoder := json.NewDecoder(strings.NewReader(stdout))
	for _, key := range []string{"a", "session:b", "{session:}c", "\x00\xff\n", "é", ""} { // keys without escapes
		var e explanation
		if err := decoder.Decode(&e); err != nil {
			t.Fatal(err)
		}
		want := snapshot.Explain(router.ByRoutes, []byte(key))
		place := snapshot.Pick(router.ByRoutes, []byte(key))
		sameHash := e.HashedHex == fmt.Sprintf("%x", want.HashedPart) && e.HashHex == fmt.Sprintf("%#x", want.Hash) && e.HashDecimal == fmt.Sprint(want.Hash)
		sameServers := e.Server.Name == snapshot.Servers[place.Server].Name && e.Database == int(place.Database) && len(e.Next) == len(want.Choices)-1
		if e.KeyHex != fmt.Sprintf("%x", key) || e.Pool != want.Pool || *e.Route != want.Route || !sameHash || !sameServers {
			t.Errorf("%q: got %+v, want %+v", key, e, want)
		}
	}
	if decoder.More() {
		t.Error("there are more objects than keys")
	}
}

func TestExplainUsesTheGivenListenerOrPool(t *testing.T) {
	for line, want := range map[string]string{
		"explain --json x":                    `"pool":"main","route":""`,
		"explain --json --listener 0 x":       `"pool":"main","route":""`,
		"explain --json --listener 1 x":       `"pool":"sessions","route":null`,
		"explain --json --pool sessions x":    `"pool":"sessions","route":null`,
		"explain --json session: --pool main": `"pool":"main","route":null`,
	} {
		if code, stdout, stderr := call(t, twoPools, strings.Fields(line)...); code != ExitOK || !strings.Contains(stdout, want) {
			t.Errorf("%s: exit code %d, %s%s", line, code, stdout, stderr)
		}
	}
	for line, want := range map[string]string{
		"explain --listener 2 x":  "there is no listeners[2]: use 0 to 1",
		"explain --listener -1 x": "there is no listeners[-1]",
		"explain --pool none x":   `there is no pool "none"; pools are main, sessions`,
	} {
		if code, stdout, stderr := call(t, twoPools, strings.Fields(line)...); code != ExitError || stdout != "" || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d, %s%s", line, code, stdout, stderr)
		}
	}
}

const withLocks = twoPools + `
quorums:
  safe: {nodes: ["10.0.0.9:1", "10.0.0.9:2", "10.0.0.9:3"]}
  toy: {embedded: 1}
locks:
  - {keys: "lock:plain:*", mode: owner}
  - {keys: "lock:*", quorum: safe}
counters:
  - {keys: "n:[0-9]*", quorum: safe}
  - {keys: "toy:*", quorum: toy}
`

func TestExplainShowsTheQuorumOfLocksAndCounters(t *testing.T) {
	code, stdout, stderr := call(t, withLocks, "explain", "lock:a", "n:5", "--pool", "sessions", "lock:plain:x", "n:x")
	want := `key       "lock:a"
lock      by locks[1] "lock:*"
quorum    safe  10.0.0.9:1, 10.0.0.9:2, 10.0.0.9:3
majority  2 servers

key       "n:5"
counter   by counters[0] "n:[0-9]*"
quorum    safe  10.0.0.9:1, 10.0.0.9:2, 10.0.0.9:3
majority  2 servers

key           "lock:plain:x"
plain         by locks[0] "lock:plain:*", which has mode: owner
pool          sessions
`
	rest, ok := strings.CutPrefix(stdout, want)
	if code != ExitOK || stderr != "" || !ok || !strings.Contains(rest, "\n\nkey           \"n:x\"\npool          sessions\n") {
		t.Errorf("exit code %d, %s\n%s", code, stderr, stdout)
	}
	if _, stdout, _ = call(t, withLocks, "explain", "toy:1"); !strings.Contains(stdout, "quorum    toy  embedded\nmajority  1 server\n") {
		t.Errorf("got\n%s", stdout)
	}
	_, stdout, _ = call(t, withLocks, "explain", "--json", "lock:a", "toy:1", "lock:plain:x")
	for _, want := range []string{
		`{"key":"lock:a","key_hex":"6c6f636b3a61","kind":"lock","pattern":"lock:*","pattern_path":"locks[1]","quorum":"safe","servers":["10.0.0.9:1","10.0.0.9:2","10.0.0.9:3"],"majority":2}`,
		`"quorum":"toy","servers":[],"majority":1}`, `"plain":"locks[0] \"lock:plain:*\"","pool":"main"`,
	} {
		if strings.Count(stdout, "\n") != 3 || !strings.Contains(stdout, want) {
			t.Errorf("%s is not in\n%s", want, stdout)
		}
	}
}

func TestCheckShowsPatternsAndHashesOfQuorums(t *testing.T) {
	code, stdout, _ := call(t, withLocks, "check", "--offline")
	cfg, err := config.Load("config.yaml")
	if err != nil {
		t.Fatal(err)
	}
	safe := fmt.Sprintf("quorum: safe: 2 of 3 servers must agree on locks[1] \"lock:*\", counters[0] \"n:[0-9]*\"; "+"all proxies must show the same hashes: servers %s, settings %s\n", cfg.Quorums["safe"].SetHash(), cfg.SettingsHash("safe"))
	for _, want := range []string{"4 nodes, 2 routes, 2 quorums, 2 lock patterns, 2 counter patterns\n", safe,
		`quorum: toy: 1 of 1 server must agree on counters[1] "toy:*"; `} {
		if code != ExitOK || !strings.Contains(stdout, want) {
			t.Errorf("exit code %d, %q is not in\n%s", code, want, stdout)
		}
	}
}

const sentinelPool = `
pools:
  main:
    discovery: sentinel
    sentinel: {addresses: ['127.0.0.1:26379']}
    nodes: [{name: a, master: one}, {master: two}]
`

func TestExplainShowsTheSentinelsNameOfAServer(t *testing.T) {
	for line, want := range map[string]string{
		"check":            "is valid: 1 listener, 1 pool, 2 nodes",
		"explain x":        "primary \"two\" in Sentinel",
		"explain --json x": `"server":{"name":"a","address":"","master":"one"},"next":[{"name":"two","address":"","master":"two"}]`,
	} {
		if code, stdout, stderr := call(t, sentinelPool, strings.Fields(line)...); code != ExitOK || !strings.Contains(stdout, want) {
			t.Errorf("%s: exit code %d, %s%s", line, code, stdout, stderr)
		}
	}
}

func TestExplainReplacesEscapesOnlyWithTheFlag(t *testing.T) {
	for typed, want := range map[string]string{
		`a`: "a", `\n`: "\n", `\x00\xfF`: "\x00\xff", `\u00e9`: "é", `é"'`: `é"'`, `\\x`: `\x`, `\101`: "A", "\xff\xe9a": "\xff\xe9a",
		`\U0001F600`: "😀",
	} {
		if got, bad := unescape(typed); string(got) != want || bad != "" {
			t.Errorf("%s: got %q, %q", typed, got, bad)
		}
		if keys, err := keysOf([]string{typed}, false); err != nil || string(keys[0]) != typed {
			t.Errorf("%s: got %q, %v", typed, keys, err)
		}
	}
	for _, typed := range []string{`\`, `a\`, `\x0`, `\q`, `\u12`} {
		if _, bad := unescape(typed); bad == "" {
			t.Errorf("%s was accepted", typed)
		}
	}
}

const twemproxyFile = `
alpha:
  listen: 0.0.0.0:22121
  redis: true
  redis_auth: hunter2
  backlog: 10
  servers: [127.0.0.1:6379:1]
`

func TestImportWritesAValidConfiguration(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("nutcracker.yml", []byte(twemproxyFile), 0o600); err != nil {
		t.Fatal(err)
	}
	code, toStdout, stderr := callHere(t, "import", "nutcracker", "nutcracker.yml")
	if code != ExitOK || !strings.Contains(stderr, "nutcracker.yml:6: alpha.backlog: no counterpart") || strings.Contains(stderr, "hunter2") {
		t.Errorf("exit code %d, %s", code, stderr)
	}
	code, stdout, stderr := callHere(t, "import", "nutcracker", "nutcracker.yml", "--output", "new.yaml")
	written, err := os.ReadFile("new.yaml")
	if err != nil || code != ExitOK || stdout != "" || string(written) != toStdout {
		t.Errorf("exit code %d, %s%s, %v", code, stdout, stderr, err)
	}
	if info, err := os.Stat("new.yaml"); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v: others can read the password", info.Mode(), err)
	}
	c, err := config.Load("new.yaml")
	if err != nil || c.Pools["alpha"].Auth.Password.Reveal() != "hunter2" || c.Users[0].Password.Reveal() != "hunter2" || c.Listeners[0].AllowOpen {
		t.Errorf("%+v, %v", c, err)
	}
	if code, _, stderr := callHere(t, "import", "nutcracker", "--output", "new.yaml", "nutcracker.yml"); code != ExitError || !strings.Contains(stderr, "exists") {
		t.Errorf("a file was overwritten: exit code %d, %s", code, stderr)
	}
}

func TestImportAllowsOpenListenersOnlyWithTheFlag(t *testing.T) {
	t.Chdir(t.TempDir())
	text := strings.Replace(twemproxyFile, "  redis_auth: hunter2\n", "", 1)
	if err := os.WriteFile("nutcracker.yml", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	code, _, stderr := callHere(t, "import", "nutcracker", "nutcracker.yml", "--output", "shut.yaml")
	if _, err := config.Load("shut.yaml"); code != ExitOK || !strings.Contains(stderr, "--allow-open") ||
		err == nil || !strings.Contains(err.Error(), "listeners[0]") {
		t.Errorf("exit code %d, %s: %v", code, stderr, err)
	}
	code, _, stderr = callHere(t, "import", "nutcracker", "nutcracker.yml", "--output", "open.yaml", "--allow-open")
	if c, err := config.Load("open.yaml"); code != ExitOK || err != nil || !c.Listeners[0].AllowOpen {
		t.Errorf("exit code %d, %s: %v", code, stderr, err)
	}
}

func TestImportRefusesUnsupportedSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	text := strings.Replace(twemproxyFile, "backlog: 10", "distribution: random", 1)
	if err := os.WriteFile("nutcracker.yml", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	code, stdout, stderr := callHere(t, "import", "nutcracker", "nutcracker.yml", "--output", "new.yaml")
	if code != ExitError || stdout != "" || !strings.Contains(stderr, "nutcracker.yml:6: alpha.distribution: random is not supported") ||
		!strings.Contains(stderr, "nutcracker.yml is not imported: 1 error\n") {
		t.Errorf("exit code %d, %s%s", code, stdout, stderr)
	}
	if _, err := os.Stat("new.yaml"); err == nil {
		t.Error("a file was written despite the error")
	}
	code, _, stderr = callHere(t, "import", "nutcracker", filepath.Join("none", "nutcracker.yml"))
	if code != ExitError || !strings.Contains(stderr, "no such file") {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}
