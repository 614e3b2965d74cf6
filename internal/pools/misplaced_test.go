package pools

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"ringmain/internal/pools/cost"
)

func TestOnlyTheLatestMisplacedScriptsWithTheSameSpreadAreShown(t *testing.T) {
	var m misplacedMemory
	start := time.Unix(1e9, 0)
	for i := range 20 {
		m.add("main", misplacedUse{script: strconv.Itoa(i % 10), at: start})
	}
	m.add("main", misplacedUse{script: "5", at: start.Add(time.Hour)})
	if got := m.scripts("main", nil, start.Add(time.Hour)); !slices.Equal(got, []string{"2", "3", "4", "5", "6", "7", "8", "9"}) {
		t.Errorf("got %v", got)
	}
	if got := m.scripts("main", nil, start.Add(cost.Recent+time.Minute)); !slices.Equal(got, []string{"5"}) {
		t.Errorf("a day later: got %v", got)
	}
	if got := append(m.scripts("main", []string{}, start), m.scripts("other", nil, start)...); got != nil {
		t.Errorf("with another spread or pool: got %v", got)
	}
}
