package config

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "update the .want files and the configuration reference")

// Each fixture breaks one rule. The .want file next to it has the message.
func TestErrorsOfFixtures(t *testing.T) {
	t.Setenv("RINGMAIN_TEST_SECRET", "hunter2")
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("testdata/*.yaml")
	if err != nil || len(files) < 90 {
		t.Fatalf("found %d fixtures, %v", len(files), err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			data, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			_, err = Parse("config.yaml", data)
			if err == nil {
				t.Fatal("the fixture was accepted")
			}
			got := strings.ReplaceAll(err.Error(), here, "/here") + "\n"
			if strings.Contains(got, "hunter2") {
				t.Errorf("the message shows a password:\n%s", got)
			}
			wantFile := strings.TrimSuffix(file, ".yaml") + ".want"
			if *update {
				if err := os.WriteFile(wantFile, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(wantFile)
			if err != nil {
				t.Fatal(err)
			}
			if got != string(want) {
				t.Errorf("got\n%swant\n%s", got, want)
			}
		})
	}
}

func TestMissingFileIsAnError(t *testing.T) {
	_, err := Load("testdata/no-such-file.yaml")
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "no-such-file.yaml") {
		t.Fatalf("got %v", err)
	}
}

func TestErrorAboutAMissingFileTellsWhereItWasLookedFor(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := os.WriteFile("cache.yml", []byte("pools: {main: {embedded: 3}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"cache.yaml":                     "no such file or directory in the working directory " + dir + ", but there is cache.yml",
		filepath.Join(dir, "other.yaml"): "other.yaml: no such file or directory",
	} {
		if _, err := Load(name); !errors.Is(err, fs.ErrNotExist) || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", name, err, want)
		}
	}
}

func TestAFileOverOneMebibyteIsRefused(t *testing.T) {
	name := filepath.Join(t.TempDir(), "big.yaml")
	data := append([]byte("pools: {main: {embedded: 3}}\n#"), bytes.Repeat([]byte{'x'}, maxFile)...)
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(name); err == nil || !strings.Contains(err.Error(), "larger than 1MiB") {
		t.Fatalf("got %v", err)
	}
}

func TestFilesThatAreExpensiveToParseAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		strings.Repeat("[", 20_000):        "nested too deeply",
		strings.Repeat("- ", 20_000) + "x": "nested too deeply",
		strings.Repeat("{a: ", 20_000):     "nested too deeply",
		strings.Repeat("a: 1\n", maxParts): "too many values or lines",
		strings.Repeat("? ", 20_000):       "nested too deeply",
	} {
		if _, err := Parse("f", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q…: got %v, want %s", text, err, want)
		}
	}
}

func TestTheLongestListsLoad(t *testing.T) {
	var b strings.Builder
	b.WriteString("pools:\n  main:\n    nodes:\n")
	for i := range maxServers {
		fmt.Fprintf(&b, "      - {name: n%d, address: 'h%d:1', weight: 3}\n", i, i)
	}
	b.WriteString("routes:\n  - {pool: main}\n")
	for i := range maxRoutes - 1 {
		fmt.Fprintf(&b, "  - {prefix: 'p%d:', pool: main}\n", i)
	}
	if _, err := Parse("f", []byte(b.String())); err != nil {
		t.Fatal(err)
	}
}

func TestOtherErrorsAreIgnoredIfMostValuesAreUnreadable(t *testing.T) {
	for _, n := range []int{maxBroken, maxBroken + 1} {
		d := newDecoder()
		for i := range n {
			d.broken = append(d.broken, fmt.Sprintf("pools.main.nodes[%d]", i))
		}
		if got, want := d.isUnreadable("loops"), n > maxBroken; got != want {
			t.Errorf("after %d values that cannot be read: %v, want %v", n, got, want)
		}
	}
}

func TestAPlainAddressIsANodeNamedAfterIt(t *testing.T) {
	c := mustParse(t, "pools: {main: {nodes: [10.0.0.1:7001, redis:7001, '[::1]:7001', {address: Redis.example:7002, weight: 5}]}}")
	want := []Node{
		{Name: "10.0.0.1:7001", Address: "10.0.0.1:7001", Weight: 1}, {Name: "redis:7001", Address: "redis:7001", Weight: 1},
		{Name: "[::1]:7001", Address: "[::1]:7001", Weight: 1}, {Name: "Redis.example:7002", Address: "Redis.example:7002", Weight: 5},
	}
	for i, n := range c.Pools["main"].Nodes {
		if !reflect.DeepEqual(n, want[i]) {
			t.Errorf("node %d is %+v, want %+v", i, n, want[i])
		}
	}
}

func TestAKeyWithoutAValueKeepsItsDefault(t *testing.T) {
	c := mustParse(t, "listeners:\nlimits:\n  clients:\ntimeouts:\npools: {main: {embedded: 1, hash_tag: , timeouts: , auth: {username: ~}}}\n")
	if c.Limits.Clients != 10000 || c.Listeners[0].Address != "127.0.0.1:6380" || c.Pools["main"].HashTag != "{}" {
		t.Errorf("got %+v", c)
	}
}

func TestAnEmptyHashTagIsNotTheDefault(t *testing.T) {
	c := mustParse(t, `pools: {main: {embedded: 1, hash_tag: ""}}`)
	if got := c.Pools["main"].HashTag; got != "" {
		t.Errorf("got %q", got)
	}
}

func TestOpenAndLoopbackListenersAreAccepted(t *testing.T) {
	c := mustParse(t, `
listeners: [{address: '127.8.9.1:0'}, {address: '127.8.9.1:0'}, {address: '[::1]:6380'}, {address: 'localhost:6381'},
  {address: ':6382', allow_open: true}, {address: '0.0.0.0:6383', allow_open: true}]
pools: {main: {embedded: 1}}`)
	if len(c.Listeners) != 6 {
		t.Errorf("got %v", c.Listeners)
	}
}

func TestValidateNamesPathsWithoutAFile(t *testing.T) {
	c := Default()
	c.Pools = map[string]*Pool{"main": DefaultPool()}
	c.Pools["main"].Nodes = []Node{{Address: "a:1", Weight: 1}, {Address: "b:1"}}
	want := "pools.main.nodes[1].weight: must be 1 to 100, is 0"
	if err := c.Validate(); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestAResolvedConfigurationIsValid(t *testing.T) {
	c := mustParse(t, "pools: {main: {nodes: ['a:1'], auth: {password_file: testdata/secrets/password}}}")
	if err := c.Validate(); err != nil {
		t.Error(err)
	}
}

func TestLongListsOfErrorsAreShortened(t *testing.T) {
	var b strings.Builder
	for i := range 100 {
		b.WriteString("x" + Size(i).String() + ": 1\n")
	}
	_, err := Parse("f", []byte(b.String()))
	if got := strings.Count(err.Error(), "\n"); got != maxProblemsShown || !strings.HasSuffix(err.Error(), "and 51 more") {
		t.Errorf("%d lines, ending %.40q", got, err.Error()[len(err.Error())-30:])
	}
}

func mustParse(t *testing.T, text string) *Config {
	t.Helper()
	c, err := Parse("config.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Parse must return for any input. What it accepts must be valid, and errors must name the file.
func FuzzParse(f *testing.F) {
	files, _ := filepath.Glob("testdata/*.yaml")
	f.Setenv("RINGMAIN_TEST_SECRET", "hunter2")
	f.Setenv("A", "1")
	f.Add([]byte("loops: ${A}\npools: {main: {nodes: ['${A:-h}:${A}'], hash: '$${A}', auth: {password: \"${B:-x}\"}}}"))
	for _, file := range append(files, "setups/full.yaml") {
		data, err := os.ReadFile(file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := Parse("f", data)
		if err == nil {
			if err := c.Validate(); err != nil {
				t.Fatalf("accepted, but: %v", err)
			}
			return
		}
		var problems Problems
		if !errors.As(err, &problems) || len(problems) == 0 {
			t.Fatalf("%T: %v", err, err)
		}
		if strings.Contains(err.Error(), "hunter2") && !bytes.Contains(data, []byte("hunter2")) {
			t.Fatalf("a variable's text is shown: %v", err)
		}
		for _, line := range strings.Split(err.Error(), "\n") {
			if !strings.HasPrefix(line, "f:") && !strings.HasPrefix(line, "and ") {
				t.Fatalf("a line without a place: %q", line)
			}
		}
	})
}

func TestWordsMayBeInCapitals(t *testing.T) {
	text := `listeners: [{address: ':6382', allow_open: true}]
users: [{name: a, access: %s, password: p}]
log: {level: %s, format: %s}
limits: {clients: 5_000}
pools: {main: {nodes: ['a:1'], distribution: %s, hash: %s, on_node_down: %s, reads: %s}}
quorums: {q: {nodes: ['b:1', 'b:2', 'b:3'], persistence: %s}}
locks: [{keys: 'l:*', quorum: q, mode: %s, fencing: %s}]
counters: [{keys: 'c:*', quorum: q, mode: %s, read: %s, repair: %s}]
`
	words := []any{"write", "warn", "json", "ketama", "md5", "fail", "primary", "fsync_always", "redlock", "off", "linearizable", "identity", "off"}
	plain := mustParse(t, fmt.Sprintf(text, words...))
	for i := range words {
		words[i] = strings.ToUpper(words[i].(string))
	}
	if capitals := mustParse(t, fmt.Sprintf(text, words...)); !reflect.DeepEqual(plain, capitals) {
		t.Errorf("got  %+v\nwant %+v", capitals, plain)
	}
}

func TestTLSCanBeSwitchedWithTrueAndFalse(t *testing.T) {
	text := "pools: {main: {nodes: ['a:1'], tls: %s}}"
	if a, b := mustParse(t, fmt.Sprintf(text, "true")), mustParse(t, fmt.Sprintf(text, "{}")); !reflect.DeepEqual(a, b) || !a.Pools["main"].Secure.On {
		t.Errorf("got %+v, want %+v", a.Pools["main"], b.Pools["main"])
	}
	if c := mustParse(t, fmt.Sprintf(text, "off")); c.Pools["main"].Secure.On {
		t.Error("tls: off is on")
	}
	if _, err := Parse("f", []byte("listeners: [{address: '127.0.0.1:1', tls: yes}]\npools: {main: {embedded: 1}}")); err == nil ||
		!strings.Contains(err.Error(), "must have cert_file") {
		t.Errorf("a listener without a certificate: %v", err)
	}
}
