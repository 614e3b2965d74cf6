package findings

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
)

func TestAdviceOnTheChartsQuorumLeadsToTheKeeperOrTheSnippet(t *testing.T) {
	lacked := inPool(func(p *api.PoolState) {
		p.Patterns = &api.Patterns{Planned: []api.Pattern{{Kind: "lock", Keys: "lock:*", Refused: true}}}
	})
	for _, c := range []struct {
		pod     string
		trouble func(*Reading)
		want    string
	}{
		{"ringmain-0", barredQuorum(voting.NoIdentity), "`kubectl -n prod logs deployment/ringmain-keeper`"},
		{"web-x", barredQuorum(voting.OtherConfig), "within two minutes"},
		{"web-x", lacked, "paste the snippet"},
		{"ringmain-0", lacked, "within two minutes"},
	} {
		found := Diagnose(readingAt(0), readingAt(10, inChart(c.pod, "cache"), c.trouble))
		if !slices.ContainsFunc(found, func(f Finding) bool { return strings.Contains(f.Action, c.want) }) {
			t.Errorf("%s: no advice has %q: %+v", c.pod, c.want, found)
		}
	}
}
