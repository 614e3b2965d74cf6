package replset

import (
	"slices"
	"testing"

	"ringmain/internal/state"
)

// In these tests, host names have come to lead to other servers.

func TestReplicaOfAnotherNodeIsOnlyOverwrittenIfThatNodeHasDroppedIt(t *testing.T) {
	own := state.Listed{Name: "b", Address: "b1", Replicas: state.NewAddresses("b2"), Weight: 1}
	other := state.Listed{Name: "a", Address: "a1", Replicas: state.NewAddresses("a2"), Weight: 1}
	for what, test := range map[string]struct {
		edit func(*Status)
		want state.Code
	}{
		"it is dropped, and still follows": {func(*Status) {}, ""},
		"it is in sync":                    {func(s *Status) { s.record().Replicas[0].RunID = s.RunID }, state.OfOtherNode},
		"its primary may be gone":          {func(s *Status) { s.Linked = false }, state.OfOtherNode},
		"it follows another stream":        {func(s *Status) { s.ReplID = "other" }, state.OfOtherNode},
		"it is the primary":                {func(s *Status) { s.IsReplica = false }, state.OfOtherNode},
		"it is in another pool":            {func(s *Status) { s.Marker.Pool = "staging" }, state.OfOtherNode},
	} {
		record := &state.Replication{Term: 1, Primary: "theirs", ReplID: "h", Replicas: []state.Replica{{Address: "a2", State: state.ReplicaOut}}}
		m := &state.Marker{Pool: "main", RunID: "theirs", Layout: &state.Layout{Servers: []state.Listed{other, own}}, Replication: record}
		n := New(own)
		n.view = View{Pool: "main", Name: "b", Identity: m.Identity()}
		n.use(FirstRecord(1, "primary", own.Replicas, n.view))
		found := &Status{Address: "b2", RunID: "spare", IsReplica: true, Linked: true, ReplID: "h", Marker: m, Keys: 5}
		test.edit(found)
		if got := n.objectionToOverwriting(n.record.Replica("b2"), found, &Status{Address: "b1", RunID: "primary"}); got.Code != test.want {
			t.Errorf("%s: %+v, want %q", what, got, test.want)
		}
	}
}

func TestReplicaGetsTheAddressThatItsPrimaryHasLeft(t *testing.T) {
	n := New(state.Listed{Name: "a", Address: "a", Replicas: state.NewAddresses("b", "c"), Weight: 1})
	n.use(recordWith(state.ReplicaInSync, state.ReplicaOut))
	n.followPrimary("b")
	want := []state.Replica{{Address: "a", State: state.ReplicaInSync, RunID: "b1"}, {Address: "c", State: state.ReplicaOut, RunID: "c1"}}
	if n.entry.Address != "b" || !slices.Equal(n.record.Replicas, want) {
		t.Errorf("the primary is at %s, with the replicas %+v", n.entry.Address, n.record.Replicas)
	}
}

func TestOnlyTheChosenProcessIsPromoted(t *testing.T) {
	n := New(state.Listed{Name: "a", Address: "a", Replicas: state.NewAddresses("b", "c"), Weight: 1})
	n.use(recordWith(state.ReplicaInSync, state.ReplicaInSync))
	n.elected = &Status{Address: "c", RunID: "c2"}
	if planned, elected := n.chosenAt("b"), n.chosenAt("c"); planned != "b1" || elected != "c2" {
		t.Errorf("the run ids are %q and %q", planned, elected)
	}
}

func TestReplicaDropsANameWhileItJoinsAndKeepsItIfTheAddressFails(t *testing.T) {
	n := New(state.Listed{Name: "a", Address: "a", Replicas: state.NewAddresses("b"), Weight: 1})
	for _, step := range []struct {
		what, primary     string
		state             state.ReplicaState
		followsName, want bool
	}{
		{"replies wait for it", "a1", state.ReplicaInSync, true, false},
		{"it joins by name", "a1", state.ReplicaJoining, true, true},
		{"it has the name again, without a link by address", "a1", state.ReplicaJoining, true, false},
		{"it joins another primary", "a2", state.ReplicaJoining, true, true},
		{"the address works", "a2", state.ReplicaJoining, false, false},
		{"it has the name after a later failure", "a2", state.ReplicaJoining, true, true},
	} {
		e := &evidence{
			entry: state.Replica{Address: "b", State: step.state}, since: n.now,
			found: &Status{Address: "b", FollowsName: step.followsName}, primary: &Status{Address: "a", RunID: step.primary},
		}
		if got := n.dropsName(e); got != step.want {
			t.Errorf("%s: got %v", step.what, got)
		}
	}
}
