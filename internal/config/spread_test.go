package config

import (
	"fmt"
	"testing"
)

func TestAnEmptySpreadIsNotTheDefault(t *testing.T) {
	for value, want := range map[string]string{"": "all keys", "[]": "[]", `"cache:"`: `["cache:"]`, `[b, a:, b]`: `["a:", "b"]`} {
		if got := mustParse(t, "pools:\n  main:\n    embedded: 2\n    spread: "+value).Pools["main"].Spread.String(); got != want {
			t.Errorf("spread: %s is read as %s", value, got)
		}
	}
}

func TestSpreadAndTheFirstNodeDecideThePlacement(t *testing.T) {
	file := func(settings string) *Config {
		return mustParse(t, "topology: {sole_proxy: true}\npools: {main: {"+settings+"}}")
	}
	const ab, ba = "nodes: ['a:1', 'b:1']", "nodes: ['b:1', 'a:1']"
	for _, c := range []struct{ before, after, want string }{
		{ab, ab + ", spread: []", "[pools.main.spread: all keys -> []]"},
		{ab + ", spread: [a, b]", ab + ", spread: [b, a]", "[]"},
		{ab + ", spread: [a]", ba + ", spread: [a]", "[pools.main.nodes: a:1, b:1 -> b:1, a:1]"},
		{ab + ", spread: [a], managed: true", ba + ", spread: [a], managed: true", "[]"},
	} {
		if got := fmt.Sprint(file(c.before).Changes(file(c.after))); got != c.want {
			t.Errorf("%s, then %s: %s", c.before, c.after, got)
		}
	}
	served, next := file(ab + ", spread: [a], managed: true").Pools["main"], file(ab + ", spread: [a]").Pools["main"]
	if !SamePlacement(served, next) {
		t.Error("the end of management moves keys from the first node")
	}
	if served.Anchor = "b:1"; SamePlacement(served, next) {
		t.Error("the end of management does not move keys from the second node")
	}
}
