package coordination

import (
	"testing"

	"ringmain/internal/pools/state"
)

// The servers can have a later plan than the last that this proxy has read. PutNotice only replaces it by that of another fleet.
func TestFleetThatItsFounderBeginsAgainGetsAnotherName(t *testing.T) {
	set := CoordinatorSettings{Last: &state.Plan{Fleet: "founder", Epoch: 28}}
	for range 2 {
		next := set.newFleet(&state.Plan{}, "founder")
		if next.Fleet == set.Last.Fleet {
			t.Fatalf("both fleets are called %q", next.Fleet)
		}
		set.Last = &next
	}
}
