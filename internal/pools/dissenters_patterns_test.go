package pools

import (
	"fmt"
	"testing"

	"ringmain/internal/peers"
)

func TestLabelsAndBadgesShowOtherPatterns(t *testing.T) {
	const a, b = "aaaaaaaa", "bbbbbbbb"
	label := func(patterns string) peers.Label { return peers.Label{Group: a, Digest: a, Patterns: patterns} }
	for name, c := range map[string]struct {
		own, other, badge string
		want              int
	}{
		"same":                     {a, a, ":else:1", 0},
		"others":                   {a, b, ":same:1", 1},
		"only there":               {"", a, "", 1},
		"only here":                {a, "", ":else:1", 1},
		"0.6.0 with the same file": {a, "", ":same:1", 0},
		"0.6.0 that starts":        {a, "", "", 0},
	} {
		list := fmt.Sprintf("id=1 name=ringmain-2%s\nid=2 name=ringmain-2%s\n", label(c.other), c.badge)
		found := takeCensus(list, "ringmain-1", label(c.own))
		if found.addOtherPatterns(list, "ringmain-1", label(c.own), 0, "same"); len(found.byPatterns) != c.want || len(found.dissenters) != c.want {
			t.Errorf("%s: it finds %+v", name, found)
		}
	}
}

func TestSidecarFromURLsIsComparedWithAPoolOfAnyName(t *testing.T) {
	const a, b = "aaaaaaaa", "bbbbbbbb"
	own := peers.Label{Group: groupOf("cache", 0), Digest: a, Patterns: a}
	for name, c := range map[string]struct {
		other peers.Label
		want  int
	}{
		"same keys":      {peers.Label{Group: groupOf("main", 0), Digest: a}, 1},
		"same patterns":  {peers.Label{Group: groupOf("main", 0), Digest: a, Patterns: a}, 0},
		"other keys":     {peers.Label{Group: groupOf("main", 0), Digest: b}, 0},
		"other database": {peers.Label{Group: groupOf("main", 1), Digest: a}, 0},
	} {
		var found census
		list := fmt.Sprintf("id=1 name=ringmain-2%s\nid=2 name=ringmain-2:else:1\n", c.other)
		if found.addOtherPatterns(list, "ringmain-1", own, 0, "same"); len(found.byPatterns) != c.want {
			t.Errorf("%s: it finds %+v", name, found)
		}
	}
}
