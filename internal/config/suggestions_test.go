package config

import (
	"strings"
	"testing"
)

func TestUnknownKeysAreExplained(t *testing.T) {
	const pool = "pools:\n  main:\n    nodes: ['h:1']\n"
	const node = "pools:\n  main:\n    nodes:\n      - name: a\n        address: 'h:1'\n"
	for _, test := range []struct{ text, want string }{
		{"Pools: {main: {nodes: ['h:1']}}", "f:1:1: Pools: unknown key: write pools;"},
		{"pool: {main: {nodes: ['h:1']}}", "f:1:1: pool: unknown key: write pools;"},
		{"pools:\nmain:\n  nodes: ['h:1']", "f:2:1: main: unknown key: if it is the name of a pool, indent it"},
		{"ringmain:\n  pools: {main: {nodes: ['h:1']}}", "f:1:1: ringmain: unknown key: remove it, and the indentation"},
		{"alpha:\n  listen: 127.0.0.1:22121\n  redis_auth: hunter2\n  servers: ['h:1:1']", "f:1:1: alpha: unknown key: it is a pool of twemproxy: convert the file with `ringmain import nutcracker FILE`;"},
		{pool + "log_level: debug", "write log: {level: …}"},
		{pool + "client_idle_timeout: 5s", "write timeouts: {client_idle: …}"},
		{pool + "bind: 0.0.0.0", "write listeners: ["},
		{pool + "requirepass: hunter2", "write users: ["},
		{pool + "nodes: ['h:2']", "it belongs to pools.NAME or quorums.NAME;"},
		{pool + "  timeouts: {request: 1s}", "f:4:3: pools.timeouts: is a setting of each of the pools, not a name: indent it"},
		{pool + "  users:\n  - {name: a, access: read}", "f:4:3: pools.users: is a key of the top level: begin it in the same column as pools"},
		{pool + "    timeuots: {request: 1s}", "f:4:5: pools.main.timeuots: unknown key: write timeouts;"},
		{pool + "    preconect: false", "write preconnect;"},
		{pool + "    'health\u200b': {fall: 1}", "write health;"},
		{pool + "    weight: 2", "it belongs to pools.NAME.nodes[];"},
		{"pools:\n  main:\n    servers: ['h:1']", "f:3:5: pools.main.servers: unknown key: write nodes;"},
		{node + "        password: hunter2", "in the pool, next to nodes;"},
		{"pools:\n  main:\n    nodes: [{host: h, port: 1}]", `write address: "HOST:PORT";`},
		{"pools:\n  main:\n    nodes:\n      - 10.0.0.1: 6379", "remove the space after the colon;"},
		{"pools:\n  main:\n    nodes:\n      - a: 10.0.0.1:6379", `write {name: a, address: "127.0.0.1:6379"};`},
		{pool + "timeouts: {client_idle: 1,5s}", "write the number without commas;"},
		{pool + "locks: [{keys: a, quorum: b, ttl: 1s}]", "write min_ttl or max_ttl or default_ttl or pad_ttl;"},
		{pool + "quorums: {safe: {nodes: [{name: a, address: 'h:2'}]}}", "quorums.safe.nodes[0]: must be a single value: write only the address"},
		{"pools: {main: {nodes: [{name: a, address h:1}]}}", "a colon and a space must follow address"},
		{"pools: {main: {nodes: [{name=a, address=h:1}]}}", "a colon and a space must follow name"},
		{pool + "users:\n  - {user: a, pass: hunter2, role: admin}", "users[0].user: unknown key: write name;"},
		{pool + "listeners:\n  - {address: '127.0.0.1:1', tls: {cert: a}}", "listeners[0].tls.cert: unknown key: write cert_file;"},
		{pool + "on–node–down: fail", `"on–node–down": unknown key;`},
		{pool + "xyz: 1", "f:4:1: xyz: unknown key; known keys"},
	} {
		_, err := Parse("f", []byte(test.text))
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "pools: is missing") {
			t.Errorf("%s:\ngot %v\nwant %s", test.text, err, test.want)
		}
	}
}

func TestEditsCountsTypingMistakes(t *testing.T) {
	for _, test := range []struct {
		a, b string
		want int
	}{{"", "", 0}, {"abc", "", 3}, {"", "abc", 3}, {"prefxi", "prefix", 1}, {"adress", "address", 1}, {"healty", "health", 1}, {"nodes", "pools", 3}} {
		if got := edits(test.a, test.b); got != test.want {
			t.Errorf("%q to %q: %d, want %d", test.a, test.b, got, test.want)
		}
	}
}

func TestAListenerCanBeWrittenAsItsAddress(t *testing.T) {
	for _, listeners := range []string{"['127.0.0.1:7001']", "127.0.0.1:7001", "\n  - 127.0.0.1:7001"} {
		c := mustParse(t, "pools: {main: {embedded: 1}}\nlisteners: "+listeners)
		if len(c.Listeners) != 1 || c.Listeners[0].Address != "127.0.0.1:7001" {
			t.Errorf("%s: got %+v", listeners, c.Listeners)
		}
	}
}

func TestPoolsMayHaveTheNamesOfSettings(t *testing.T) {
	c := mustParse(t, "x-a: &a {nodes: ['h:1']}\nx-b: &b {nodes: ['h:2']}\n"+
		"pools: {auth: {<<: *a}, users: *b, health: &c {nodes: ['h:3']}, locks: {\"embedded\": 1}, tls: {nodes: ['h:4']}}\n"+
		"routes: [{pool: auth}, {prefix: u, pool: users}, {prefix: h, pool: health}, {prefix: l, pool: locks}, {prefix: t, pool: tls}]\n")
	if len(c.Pools) != 5 {
		t.Errorf("got %d pools", len(c.Pools))
	}
}
