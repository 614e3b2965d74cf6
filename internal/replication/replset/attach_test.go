package replset

import (
	"testing"

	"ringmain/internal/state"
)

// Advice for a diverged replica offers its data in place of the primary's. That must not happen with the keys of another node.
func TestFormerReplicaOfAnotherNodeIsNoAlternativeToThePrimary(t *testing.T) {
	own := state.Listed{Name: "b", Address: "b1", Replicas: state.NewAddresses("moved"), Weight: 1}
	for what, test := range map[string]struct {
		marked state.Listed
		want   state.Code
	}{
		"another node":        {state.Listed{Name: "a", Address: "a1", Replicas: own.Replicas, Weight: 1}, state.OfOtherNode},
		"this node, renamed":  {state.Listed{Name: "a", Address: "b1", Replicas: own.Replicas, Weight: 1}, state.Diverged},
		"this node, long ago": {state.Listed{Name: "b", Address: "b0", Replicas: own.Replicas, Weight: 1}, state.Diverged},
	} {
		m := &state.Marker{Pool: "main", RunID: "earlier", Layout: &state.Layout{Servers: []state.Listed{test.marked}}}
		n := New(own)
		n.view = View{Pool: "main", Name: "b", Identity: m.Identity()}
		n.use(FirstRecord(1, "primary", own.Replicas, n.view))
		found, primary := &Status{Address: "moved", RunID: "other", Marker: m, Keys: 5}, &Status{Address: "b1", RunID: "primary"}
		if got := n.objectionToOverwriting(n.record.Replica("moved"), found, primary); got.Code != test.want {
			t.Errorf("%s: %+v, want %s", what, got, test.want)
		}
	}
}
