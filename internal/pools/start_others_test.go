package pools

import (
	"context"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/pools/follow"
)

func TestStartKnowsWhoContradictsItAndWhoAgrees(t *testing.T) {
	cfg := &config.Config{Pools: map[string]*config.Pool{"cache": {}}}
	own := []peers.Label{{Group: "11111111", Digest: "aaaaaaaa"}, {Group: "11111111", Digest: "bbbbbbbb"}}
	const a, b, badge, patterns = ".11111111-aaaaaaaa", ".11111111-bbbbbbbb", ":other:1", "---cccccccc"
	for name, c := range map[string]struct {
		first, second       string // the ends of the names of process 0 on each server
		onQuorum, quorumOut bool
		cause               string
		isAlly              bool
	}{
		"the same list":              {first: a + " " + badge, second: b, isAlly: true},
		"the same list, starting":    {first: a, second: b},
		"other keys on one server":   {first: a + " " + badge, second: a, cause: withOtherList},
		"a label from before":        {first: a + " " + b + " " + badge, second: b, isAlly: true},
		"another pool":               {first: ".22222222-bbbbbbbb " + badge},
		"another server":             {first: a + " " + badge, cause: withOtherList},
		"it misses a server":         {first: a + "-00000000 " + badge, isAlly: true},
		"the same file, but cut off": {first: a + " :" + follow.PlacementOf(cfg) + ":1", isAlly: true},
		"another quorum":             {first: a + patterns + " " + badge, second: b + patterns, cause: withOtherQuorum},
		"other patterns":             {first: a + patterns + " " + badge, second: b + patterns, onQuorum: true},
		"the quorum is down":         {first: a + patterns + " " + badge, second: b + patterns, quorumOut: true},
		"a follower":                 {first: "@1", cause: underAPlan},
	} {
		var conns [][]peers.Conn
		for _, ends := range []string{c.first, c.second} {
			list := "id=1 name=" + peers.ReaderName + "\n"
			for end := range strings.FieldsSeq(ends) {
				list += "id=2 name=ringmain-0" + end + "\n"
			}
			conns = append(conns, peers.ConnsIn(list))
		}
		onQuorums := func(context.Context) (map[string]bool, bool) { return map[string]bool{"0": c.onQuorum}, !c.quorumOut }
		n := entrant{Entry: Entry{Config: cfg, Incarnation: "f", OnQuorums: onQuorums}, pool: "cache", labels: own}
		if causes, hasAlly := n.compare(t.Context(), conns); causes["0"] != c.cause || hasAlly != c.isAlly {
			t.Errorf("%s: the cause is %q, and hasAlly %v", name, causes["0"], hasAlly)
		}
	}
}
