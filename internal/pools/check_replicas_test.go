package pools

import (
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/pools/follow"
	"ringmain/internal/pools/preflight"
)

// replicated returns a configuration whose pool main is durable and has these nodes.
func replicated(t *testing.T, nodes string) *config.Config {
	t.Helper()
	cfg, err := config.Parse("test", []byte("topology: {sole_proxy: true}\npools: {main: {managed: true, nodes: ["+nodes+"]}}"))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestServerOfANodeIsNotGivenToAnotherInOneReload(t *testing.T) {
	old := config.Node{Name: "a", Address: "h:1", Replicas: []string{"h:2"}}
	for nodes, refused := range map[string]string{
		"{name: a, address: 'h:2'}":                                                 "",
		"{name: renamed, address: 'h:2', replicas: ['h:1']}":                        "",
		"{name: a, address: 'h:1'}, {name: b, address: 'h:2'}":                      "node b would get the server at h:2",
		"{name: a, address: 'h:2'}, {name: b, address: 'h:3', replicas: ['h:1']}":   "node b would get the server at h:1",
		"{name: renamed, address: 'h:1'}, {name: b, address: 'h:3', replicas: h:2}": "node b would get the server at h:2",
	} {
		err := preflight.CheckNodeStaysWhole(old, replicated(t, nodes).Pools["main"])
		if (err == nil) != (refused == "") || err != nil && !strings.Contains(err.Error(), refused) {
			t.Errorf("%s: got %v, want %q", nodes, err, refused)
		}
	}
}

func TestPlacementDoesNotDependOnWhichServerIsWrittenAsAddress(t *testing.T) {
	one := replicated(t, "{name: a, address: 'h:1', replicas: ['h:2']}")
	other := replicated(t, "{name: a, address: 'h:2', replicas: ['h:1']}")
	if follow.PlacementOf(one) != follow.PlacementOf(other) {
		t.Error("the placements differ")
	}
}
