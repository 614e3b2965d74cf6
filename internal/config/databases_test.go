package config

import (
	"strings"
	"testing"
)

const cacheWithLocks = `topology: {sole_proxy: true}
pools: {main: {on_node_down: reroute, nodes: ['h:1', 'h:2']}}
quorums: {safe: {nodes: ['q:1', 'q:2', 'q:3']}}
locks: [{keys: 'lock:*', quorum: safe}]
`

func TestInvalidDatabasesAreRefused(t *testing.T) {
	for value, want := range map[string]string{
		"[1]": "must include 0", "16": "must include 0", "[0, 1, 1]": "listed twice", "[0, 64]": "must be 0 to 63", "[0, -1]": "must be 0 to 63",
		"[0, 14]": "set it to 16", "'0, 1'": "such as [0, 1]",
	} {
		if _, err := Parse("f", []byte(cacheWithLocks+"databases: "+value)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", value, err, want)
		}
	}
}

func TestDatabasesChangeTheLayoutButNotTheQuorum(t *testing.T) {
	before, after := mustParse(t, cacheWithLocks), mustParse(t, cacheWithLocks+"databases: [13, 0]")
	if !before.SameQuorum(after, "safe") {
		t.Error("the quorum needs new settings")
	}
	if !before.ReplacedPools(after)["main"] || !before.ChangesOnlyLayout(after, "main") {
		t.Error("the pool gets no new goal")
	}
	if len(before.ReplacedPools(mustParse(t, cacheWithLocks+"databases: [0]"))) > 0 {
		t.Error("database 0 alone differs from the default")
	}
}
