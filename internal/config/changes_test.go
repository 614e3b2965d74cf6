package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// changesText has one line for each change.
func changesText(changes []Change) string {
	var b strings.Builder
	for _, c := range changes {
		b.WriteString(c.Path + ": " + c.Before + " -> " + c.After + "\n")
	}
	return b.String()
}

func TestChangesMatchElementsByTheirIdentity(t *testing.T) {
	before := mustParse(t, `
users:
  - {name: ann, password: p, access: read}
  - {name: bob, password: p, access: write}
  - {name: eve, password: old, access: admin}
limits: {clients: 100}
pools:
  main: {distribution: jump, nodes: [{name: a, address: 'h:1'}, {name: b, address: 'h:2'}, {name: c, address: 'h:3', replicas: ['r:1', 'r:2']}]}
  old: {embedded: 3}
routes: [{prefix: 'o:', pool: old}, {prefix: 'p:', pool: old}, {pool: main}]
locks: [{keys: 'l:*', mode: owner}, {keys: 'm:*', mode: owner}]
`)
	after := mustParse(t, `
listeners: ['127.0.0.1:6380', {address: '127.0.0.1:6381', pool: main}]
users:
  - {name: eve, password: new, access: admin}
  - {name: ann, password: p, access: write}
  - {name: joe, password: secret, access: read}
limits: {clients: 200, request: 1MiB}
timeouts: {client_idle: 1m}
pools:
  main: {distribution: jump, nodes: [{name: c, address: 'h:3', replicas: ['r:2', 'r:3']}, {name: d, address: 'h:4', replicas: ['r:4', 'r:5']}, {name: a, address: 'h:9'}]}
  new: {nodes: ['n:1', 'n:2'], tls: true}
routes: [{pool: main}, {prefix: 'p:', pool: new}, {prefix: "o:\n", pool: new}]
locks: [{keys: 'm:*', mode: owner}, {keys: 'l:*', mode: owner}]
`)
	want := `listeners[127.0.0.1:6381]:  -> 127.0.0.1:6381, pool: main
users[ann].access: read -> write
users[bob]: access: write -> 
users[eve].password: (hidden) -> (hidden)
users[joe]:  -> access: read
limits.clients: 100 -> 200
limits.request: 64MiB -> 1MiB
timeouts.client_idle: 0s -> 1m
pools.main.nodes: a, c -> c, a
pools.main.nodes[a].address: h:1 -> h:9
pools.main.nodes[b]: h:2, weight: 1 -> 
pools.main.nodes[c].replicas[r:1]: r:1 -> 
pools.main.nodes[c].replicas[r:3]:  -> r:3
pools.main.nodes[d]:  -> h:4, weight: 1, replicas: [r:4, r:5]
pools.new:  -> nodes: 2
pools.old: embedded: 3 -> 
routes[o:]: pool: old -> 
routes[p:].pool: old -> new
routes["o:\n"]:  -> pool: new
locks: l:*, m:* -> m:*, l:*
`
	if got := changesText(before.Changes(after)); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	if got := before.Changes(before); len(got) > 0 {
		t.Errorf("a configuration differs from itself: %v", got)
	}
}

func TestChangeAsText(t *testing.T) {
	for _, test := range []struct {
		change Change
		want   string
	}{
		{Change{Path: "limits.clients", Before: "100", After: "200"}, "limits.clients: 100 -> 200"},
		{Change{Path: "admin.probe_address", Before: "", After: "127.0.0.1:1"}, `admin.probe_address: "" -> 127.0.0.1:1`},
		{Change{Path: "users[ann]", Before: "", After: "access: read"}, "users[ann]: added (access: read)"},
		{Change{Path: "listeners[127.0.0.1:1]", Before: "127.0.0.1:1", After: ""}, "listeners[127.0.0.1:1]: removed"},
		{Change{Path: "pools.main", Before: "nodes: 3", After: ""}, "pools.main: removed (nodes: 3)"},
		{Change{Path: "users[ann].password", Before: "(hidden)", After: "(hidden)"}, "users[ann].password: changed"},
		{Change{Path: "pools.main.auth.password", Before: "", After: "(hidden)"}, "pools.main.auth.password: added"},
	} {
		if got := test.change.String(); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}

func TestChangesNeverShowSecrets(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	one, two, other := file("one", "secretA"), file("two", "secretA"), file("other", "secretB")
	load := func(admin, user, server string) *Config {
		return mustParse(t, `
admin: {`+admin+`}
users: [{name: u, access: read, `+user+`}]
pools: {main: {nodes: ['h:1'], auth: {`+server+`}}}`)
	}
	before := load("token_file: "+one, "password_file: "+one, "")
	after := load("token_file: "+other, "password_file: "+two+", previous_password_file: "+other, "password: secretC")
	want := "admin.token: (hidden) -> (hidden)\n" +
		"admin.token_file: " + one + " -> " + other + "\n" +
		"users[u].password_file: " + one + " -> " + two + "\n" +
		"users[u].previous_password:  -> (hidden)\n" +
		"users[u].previous_password_file:  -> " + other + "\n" +
		"pools.main.auth.password:  -> (hidden)\n"
	if got := changesText(before.Changes(after)); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestChangesOfNodesThatShareAServer(t *testing.T) {
	before := mustParse(t, `pools: {main: {nodes: [{name: a, address: 'h:1'}, {name: b, address: 'h:1'}, {name: c, address: 'h:2'}]}}`)
	after := mustParse(t, `pools: {main: {nodes: [{name: a, address: 'h:1'}, {name: b, address: 'h:1', weight: 3}, {name: c, address: 'h:1'}]}}`)
	want := "pools.main.nodes[b].weight: 1 -> 3\npools.main.nodes[c].address: h:2 -> h:1\n"
	if got := changesText(before.Changes(after)); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestChangesAreShortAndHaveOneLine(t *testing.T) {
	load := func(prefix string) *Config {
		return mustParse(t, `{pools: {a: {embedded: 1}}, users: [{name: u, password: p, access: read}], routes: [{pool: a}, {prefix: "`+prefix+`", pool: a}]}`)
	}
	long := strings.Repeat(`\eü`, 340)
	for _, c := range load(long + "a").Changes(load(long + "b")) {
		if text := c.Path + c.Before + c.After; len(text) > 2000 || strings.ContainsAny(text, "\x1b\n") {
			t.Errorf("%d bytes: %q", len(text), text)
		}
	}
	before, after := load("x"), load("x")
	before.Pools["a"].Secure.CAFile, after.Pools["a"].Secure.CAFile = strings.Repeat("é", 1<<19)+"old.pem", strings.Repeat("é", 1<<19)+"new.pem"
	got := before.Changes(after)
	if len(got) != 1 || !strings.HasSuffix(got[0].Before, "éold.pem") || !strings.HasSuffix(got[0].After, "énew.pem") || len(got[0].Before) > maxShown {
		t.Errorf("the difference is not visible: %v", got)
	}
}

// fullConfig returns a configuration in which every list and mapping has an element.
func fullConfig() *Config {
	return &Config{
		Listeners: make([]Listener, 1), Users: make([]User, 1), Routes: make([]Route, 1), Locks: make([]Lock, 1), Counters: make([]Counter, 1),
		Pools:   map[string]*Pool{"p": {Nodes: []Node{{Replicas: []string{"r"}}}, Sentinel: Sentinel{Addresses: []string{"s"}}}},
		Quorums: map[string]*Quorum{"q": {Nodes: []string{"n"}}},
		Topology: Topology{
			Etcd: Etcd{Endpoints: []string{"e"}}, Raft: Raft{Members: []string{"m"}}, ZooKeeper: ZooKeeper{Servers: []string{"z"}},
		},
	}
}

// changeEach changes each value within v that the file can have, one after the other. After each change, it calls check with
// the path of the value, and then restores the value.
func changeEach(t *testing.T, v reflect.Value, path string, check func(path string)) {
	switch {
	case v.Kind() == reflect.Pointer:
		changeEach(t, v.Elem(), path, check)
	case v.Kind() == reflect.Map:
		for key, value := range v.Seq2() {
			changeEach(t, value, path+"."+key.String(), check)
		}
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			changeEach(t, v.Index(i), path, check)
		}
	case v.Kind() == reflect.Struct && v.Type() != reflect.TypeFor[Secret]():
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.Tag.Get("yaml") != "-" || field.Name == "On" || field.Name == "Token" {
				changeEach(t, v.Field(i), path+"."+field.Name, check)
			}
		}
	default:
		original := reflect.New(v.Type()).Elem()
		original.Set(v)
		change(t, v, path)
		check(path)
		v.Set(original)
	}
}

// change gives a single value another content.
func change(t *testing.T, v reflect.Value, path string) {
	switch v.Kind() {
	case reflect.Struct:
		v.Set(reflect.ValueOf(NewSecret("changed")))
	case reflect.String:
		v.SetString("changed")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int64:
		v.SetInt(7)
	case reflect.Float64:
		v.SetFloat(0.5)
	default:
		t.Fatalf("%s: the test does not know how to change a %v", path, v.Type())
	}
}

func TestEveryValueIsCompared(t *testing.T) {
	before, after := fullConfig(), fullConfig()
	compared := 0
	changeEach(t, reflect.ValueOf(after).Elem(), "", func(path string) {
		if got := before.Changes(after); len(got) == 0 || len(got) > 2 {
			t.Errorf("%s: changes are %v", path, got)
		}
		compared++
	})
	if compared < 100 {
		t.Errorf("only %d values were compared", compared)
	}
}
