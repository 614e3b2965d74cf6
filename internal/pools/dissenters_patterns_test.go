package pools

import (
	"fmt"
	"testing"

	"ringmain/internal/peers"
)

func TestLabelsShowOtherPatterns(t *testing.T) {
	const a, b = "aaaaaaaa", "bbbbbbbb"
	label := func(patterns string) peers.Label { return peers.Label{Group: a, Digest: a, Patterns: patterns} }
	for name, c := range map[string]struct {
		own, other string
		want       int
	}{
		"same":       {a, a, 0},
		"others":     {a, b, 1},
		"only there": {"", a, 1},
		"only here":  {a, "", 1},
	} {
		list := fmt.Sprintf("id=1 name=ringmain-2%s\n", label(c.other))
		found := takeCensus(list, "ringmain-1", label(c.own))
		if found.addOtherPatterns(list, "ringmain-1", label(c.own), 0); len(found.byPatterns) != c.want || len(found.dissenters) != c.want {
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
		list := fmt.Sprintf("id=1 name=ringmain-2%s\n", c.other)
		if found.addOtherPatterns(list, "ringmain-1", own, 0); len(found.byPatterns) != c.want {
			t.Errorf("%s: it finds %+v", name, found)
		}
	}
}
