package topology

import (
	"testing"

	"ringmain/internal/peers"
	"ringmain/internal/state"
)

func TestOnlyACoordinatorsMarkerSinceThePlanIsThePredecessors(t *testing.T) {
	record := &state.Replication{Term: 1}
	a := &fleet{planned: []state.Planned{{Replication: record}}, resumed: state.Declaration{Epoch: 7}}
	for name, c := range map[string]struct {
		marker state.Marker
		want   bool
	}{
		"in the plan's epoch": {state.Marker{Incarnation: peers.ControlName(3), Epoch: 7}, true},
		"in a later epoch":    {state.Marker{Incarnation: peers.ControlName(3), Epoch: 8}, true},
		"in an earlier epoch": {state.Marker{Incarnation: peers.ControlName(2), Epoch: 6}, false},
		"of a sole proxy":     {state.Marker{Incarnation: "1a2b3c4d", Epoch: 8}, false},
	} {
		if got := a.predecessorOf(record)(&c.marker); got != c.want {
			t.Errorf("a marker %s: %v, want %v", name, got, c.want)
		}
	}
	if a.predecessorOf(record.Clone()) != nil {
		t.Error("a record that is not from the plan has a predecessor")
	}
}
