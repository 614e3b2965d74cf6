package rerouting

import (
	"slices"
	"testing"

	"ringmain/internal/state"
)

func TestOnlyPlannedStepsWaitForTransactions(t *testing.T) {
	type uses = []state.Use
	up := state.Use{Listed: state.Listed{Name: "a"}}
	down, held := up, up
	down.Down = "does not answer"
	held.Replication = &state.Replication{Held: true}
	for name, c := range map[string]struct {
		before, next uses
		all          bool
		want         []int
	}{
		"nothing changes":           {uses{up, up}, uses{up, up}, false, nil},
		"a planned failover begins": {uses{up, up}, uses{up, held}, false, []int{1}},
		"it goes on":                {uses{up, held}, uses{up, held}, false, nil},
		"a server fails meanwhile":  {uses{up, up}, uses{held, down}, true, nil},
		"the list changes":          {uses{up, down, up}, uses{up, down}, true, []int{0, 2}},
	} {
		if got := Disturbed(c.before, c.next, c.all); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
