package follow

import (
	"strings"
	"testing"

	"ringmain/internal/config"
)

func TestPlacementDependsOnlyOnSettingsThatPlaceKeys(t *testing.T) {
	const text = `listeners: [{address: '127.0.0.1:6380'}, {address: '127.0.0.1:6381', pool: b}]
pools:
  a: {nodes: [{name: x, address: '127.0.0.1:1'}, {name: y, address: '127.0.0.1:2'}], timeouts: {request: 1s}}
  b: {nodes: [{name: z, address: '127.0.0.1:3'}], database: 1}
routes: [{pool: a}, {prefix: 'b:', pool: b}]
quorums: {safe: {nodes: ['127.0.0.1:5', '127.0.0.1:6', '127.0.0.1:7']}}
locks: [{keys: 'lock:*', quorum: safe}]
`
	hash := func(text string) string {
		t.Helper()
		c, err := config.Parse("test", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return PlacementOf(c)
	}
	original := hash(text)
	for _, change := range []struct {
		from, to string
		moves    bool
	}{
		{"request: 1s", "request: 2s", false},
		{"request: 1s}", "request: 1s}, auth: {password: secret}", false},
		{"127.0.0.1:6380", "127.0.0.1:6390", false},
		{"[{pool: a}, {prefix: 'b:', pool: b}]", "[{prefix: 'b:', pool: b}, {pool: a}]", false},
		{"name: x", "name: w", true},
		{"127.0.0.1:1", "127.0.0.1:4", true},
		{"'127.0.0.1:1'", "'127.0.0.1:1', weight: 2", true},
		{"database: 1", "database: 2", true},
		{"database: 1", "database: 1, hash_tag: ''", true},
		{"database: 1", "database: 1, hash: md5", true},
		{"database: 1", "database: 1, distribution: maglev", true},
		{"prefix: 'b:'", "prefix: 'c:'", true},
		{", pool: b}]\npools", "}]\npools", true},
		{"lock:*", "locks:*", true},
		{"quorum: safe}", "mode: owner}", true},
	} {
		changed := strings.Replace(text, change.from, change.to, 1)
		if changed == text {
			t.Fatalf("%q does not occur in the configuration", change.from)
		}
		if moves := hash(changed) != original; moves != change.moves {
			t.Errorf("%q instead of %q: the hash has changed: %v, want %v", change.to, change.from, moves, change.moves)
		}
	}
}
