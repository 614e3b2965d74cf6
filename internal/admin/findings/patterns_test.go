package findings

import (
	"strings"
	"testing"

	"ringmain/internal/api"
)

// otherPatterns has each disagreement on locks and counters.
func otherPatterns(objectors ...string) func(*Reading) {
	nodes := []string{"a:7201", "b:7201", "c:7201"}
	return inPool(func(p *api.PoolState) {
		p.OtherPatterns = []api.Dissenter{{Node: "a", Address: "10.0.0.7:40000"}}
		p.Patterns = &api.Patterns{
			Planned: []api.Pattern{
				{Kind: "lock", Keys: "lock:*", Quorum: "safe", Nodes: nodes, Refused: true},
				{Kind: "counter", Keys: "counter:*", Quorum: "safe", Nodes: nodes, Refused: true},
				{Kind: "lock", Keys: "old:*", Quorum: "safe", Nodes: nodes, Refused: true, Leaving: true},
			},
			Unshared: []api.Pattern{
				{Kind: "lock", Keys: "job:*", Quorum: "safe", Nodes: nodes},
				{Kind: "counter", Keys: "serial:*", Quorum: "safe", Nodes: nodes, Refused: true},
			},
			Ignorers: []string{"10.0.0.9"}, Objectors: objectors,
		}
	})
}

func TestOnlyTheExceptedKeysOfAPatternAreCalledRemoved(t *testing.T) {
	list := Diagnose(readingAt(0), readingAt(10, inPool(func(p *api.PoolState) {
		p.Patterns = &api.Patterns{Planned: []api.Pattern{{Kind: "counter", Keys: "counter:*", Part: `"counter:rate:*" within "counter:*"`, Leaving: true}}}
	})))
	if len(list) != 1 || !strings.Contains(list[0].Text, `removed the counters "counter:rate:*" within "counter:*"`) {
		t.Errorf("the findings are %+v", list)
	}
}
