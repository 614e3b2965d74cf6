package scripts

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/metric"
)

func TestPairsBeyondTheLimitsCountAsUnknownKeys(t *testing.T) {
	var p Pairs
	add := func(first string) { p.add("main", []byte(first), []byte("b"), metric.MixedCommand, []byte("rename")) }
	add("a")
	if n := testing.AllocsPerRun(10, func() { add("a") }); n > 0 {
		t.Errorf("a known pair takes %v allocations", n)
	}
	if got := p.Take(); len(got) != 1 || got[Pair{"main", "a", "b"}].Name != "rename" {
		t.Errorf("%v", got)
	}
	add(strings.Repeat("a", maxPairKey+1))
	if got := p.Take(); len(got) != 1 || got[Pair{Pool: "main"}].Name != "rename" {
		t.Errorf("after a long key: %v", got)
	}
	for i := range 2 * maxPairs {
		add(fmt.Sprint(i))
	}
	if got := p.Take(); len(got) != maxPairs+1 || got[Pair{Pool: "main"}].Name != "rename" {
		t.Errorf("%d pairs", len(got))
	}
}
