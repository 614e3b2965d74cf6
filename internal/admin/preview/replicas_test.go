package preview

import (
	"strings"
	"testing"
)

func TestChangeOfReplicasMovesNoKey(t *testing.T) {
	for _, topology := range []string{"sole_proxy: true", "store: follow"} {
		file := func(servers string) string {
			return "topology: {" + topology + "}\npools: {main: {managed: true, nodes: [{name: a, " + servers + "}]}}"
		}
		for servers, want := range map[string]string{
			"address: 'h:2', replicas: ['h:1']":        "",
			"address: 'h:1', replicas: ['h:2', 'h:3']": "Ringmain keeps a copy of node a on h:3.",
			"address: 'h:3', replicas: ['h:1', 'h:2']": "Ringmain keeps a copy of node a on h:3.",
			"address: 'h:2'":                           "node a no longer uses h:1.",
		} {
			p := of(t, file("address: 'h:1', replicas: ['h:2']"), file(servers))
			effects := strings.Join(p.Effects, "\n")
			if len(p.Pools)+len(p.Refused) > 0 || !strings.Contains(effects, want) || want == "" && effects != "" {
				t.Errorf("%s, %s: moves %v, refused %q, effects %q", topology, servers, p.Pools, p.Refused, effects)
			}
		}
		if p := of(t, file("address: 'h:1', replicas: ['h:2']"), file("address: 'h:3', replicas: ['h:4']")); len(p.Pools) != 1 {
			t.Errorf("%s: a node on other servers moves %v", topology, p.Pools)
		}
	}
}
