package findings

import (
	"strings"
	"testing"

	"ringmain/internal/api"
)

func TestAdviceForAFullNodeDependsOnItsKeys(t *testing.T) {
	jobsAndSessions := api.Anchored{Share: 0.9, Prefixes: []api.AnchoredPrefix{{Text: "session:\x1b", Share: 0.6}}}
	for _, c := range []struct {
		full         string
		keys         *api.Anchored // nil for a reader who may see none
		want, refute string
	}{
		{"b", nil, "then add a node", "spread"},
		{"a", nil, "`ringmain status --prefixes`", "add a node"},
		{"a", &jobsAndSessions, `are "session:\x1b" (60 %).`, "add a node"},
		{"ab", &jobsAndSessions, "then add a node. Evictions would delete the only copy of keys. Node a has the keys that are not spread", "--prefixes"},
		{"a", &api.Anchored{Share: 0.9}, "They are used together", "add a node"},
		{"a", &api.Anchored{Share: 0.1, Prefixes: jobsAndSessions.Prefixes}, "then add a node", "spread"},
	} {
		f := Diagnose(readingAt(0), readingAt(10, func(r *Reading) {
			r.Pools[0].Setup, r.Pools[0].Spread = api.SetupDurable, &api.Spread{Anchor: "a"}
			for _, node := range c.full {
				r.Servers[api.Server{Pool: "main", Node: string(node)}] = ServerReading{OOM: 1}
			}
		}))[0]
		if f.Kind != "full" || f.PrefixesHidden != strings.Contains(c.full, "a") {
			t.Fatalf("%s: %+v", c.full, f)
		}
		if c.keys != nil {
			f.ShowPrefixes(func() (api.Anchored, bool) { return *c.keys, true })
		}
		if !strings.Contains(f.Action, c.want) || strings.Contains(f.Action, c.refute) || !strings.HasSuffix(f.Action, see(section("A server is full")).text) {
			t.Errorf("%s, %+v: want %q and not %q in %q", c.full, c.keys, c.want, c.refute, f.Action)
		}
	}
}
