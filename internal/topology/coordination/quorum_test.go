package coordination

import (
	"slices"
	"testing"
	"time"

	"ringmain/internal/state"
)

// durablePlan returns a plan with a node in use for each letter. Its name is also its address and its run id.
func durablePlan(names string) state.Plan {
	p := state.Plan{Fleet: "f", ID: "pool", Epoch: 4, Hashing: &state.Hashing{}}
	for _, letter := range names {
		name := string(letter)
		p.Servers = append(p.Servers, state.Planned{Listed: state.Listed{Name: name, Address: name, Weight: 1}, RunID: name})
	}
	return p
}

// withReplica gives the first node the replica r.
func withReplica(p state.Plan, trust state.ReplicaState) state.Plan {
	p.Servers[0].Replicas = state.NewAddresses("r")
	p.Servers[0].Replication = &state.Replication{Primary: "a", Replicas: []state.Replica{{Address: "r", State: trust, RunID: "r"}}}
	return p
}

func announcing(p state.Plan, next string) state.Plan {
	p.Change = &state.Change{Server: state.AllServers, Next: durablePlan(next).Servers}
	return p
}

// permitted returns the names of the nodes that have a permit.
func permitted(f *Follower) (names string) {
	_, nodes := f.Permits()
	for slot, until := range nodes {
		if until > 0 {
			names += f.Plan().Servers[slot].Name
		}
	}
	return names
}

func TestNodesGetTheirPermits(t *testing.T) {
	for _, test := range []struct {
		what      string
		plan      state.Plan
		answering string
		want      string
	}{
		{"one of two", durablePlan("ab"), "b", "b"},
		{"one of three", durablePlan("abc"), "b", ""},
		{"two of three", durablePlan("abc"), "bc", "abc"},
		{"one of two, before a third joins", announcing(durablePlan("ab"), "abc"), "b", ""},
		{"two of three, before one leaves", announcing(durablePlan("abc"), "ab"), "bc", "bc"},
		{"primary and replica", withReplica(durablePlan("a"), state.ReplicaInSync), "ar", "a"},
		{"only the primary", withReplica(durablePlan("a"), state.ReplicaInSync), "a", ""},
		{"only the replica", withReplica(durablePlan("a"), state.ReplicaInSync), "r", ""},
		{"a replica that is merely awaited is silent", withReplica(durablePlan("a"), state.ReplicaAwaited), "a", ""},
		{"a joining replica is silent", withReplica(durablePlan("a"), state.ReplicaJoining), "a", "a"},
		{"a majority without the node with replicas", withReplica(durablePlan("abc"), state.ReplicaInSync), "abc", "bc"},
		{"the node with replicas without a majority", withReplica(durablePlan("abc"), state.ReplicaInSync), "ar", ""},
		{"a node without its replica is no vote", withReplica(durablePlan("abc"), state.ReplicaInSync), "ab", ""},
	} {
		f := NewFollower(state.Hashing{}, 0, time.Second)
		for _, letter := range test.answering {
			address, writtenTo := string(letter), string(letter)
			if address == "r" {
				writtenTo = "a"
			}
			f.Observe(address, time.Second, address, notice(writtenTo, test.plan))
		}
		if got := permitted(f); got != test.want {
			t.Errorf("%s: the nodes %q have a permit, want %q", test.what, got, test.want)
		}
	}
}

func TestPermitOfANodeEndsWithItsOldestAnswer(t *testing.T) {
	f, plan := NewFollower(state.Hashing{}, 0, time.Second), withReplica(durablePlan("a"), state.ReplicaInSync)
	f.Observe("r", 2*time.Second, "r", notice("a", plan))
	f.Observe("a", 3*time.Second, "a", notice("a", plan))
	for _, step := range []struct{ what, runID, notice string }{
		{"has no notice", "r", ""},
		{"has loaded a dump", "restarted", notice("a", plan)},
		{"follows another primary", "r", notice("stranger", plan)},
	} {
		f.Observe("r", 3*time.Second, step.runID, step.notice)
		if _, nodes := f.Permits(); !slices.Equal(nodes, []time.Duration{3 * time.Second}) {
			t.Errorf("the replica %s, and the permits end at %v", step.what, nodes)
		}
	}
	f.Observe("r", 3*time.Second, "restarted", notice("restarted", plan))
	if permitted(f) != "" {
		t.Error("another process confirms the plan in place of the replica")
	}
}

func TestOneOfTwoNodesOnlyLeadsToTheSuccessorOfItsFleet(t *testing.T) {
	for _, test := range []struct {
		what, id string
		epoch    uint64
		want     string
	}{
		{"the successor", "pool", 5, "g"},
		{"a predecessor", "pool", 3, "f"},
		{"the fleet of another pool", "other", 5, "f"},
	} {
		f, other := NewFollower(state.Hashing{}, 0, time.Second), durablePlan("ab")
		f.Observe("a", time.Second, "a", notice("a", other))
		other.Fleet, other.ID, other.Epoch = "g", test.id, test.epoch
		f.Observe("b", time.Second, "b", notice("b", other))
		if got := f.Plan().Fleet; got != test.want {
			t.Errorf("%s: the plan is from the fleet %s, want %s", test.what, got, test.want)
		}
	}
}

func TestPlanFromTheStoreExtendsNoPermit(t *testing.T) {
	f, plan := NewFollower(state.Hashing{}, 0, time.Second), durablePlan("a")
	f.Observe("a", time.Second, "a", notice("a", plan))
	for _, stored := range []struct {
		fleet       string
		epoch, want uint64
	}{{"f", 3, 4}, {"g", 9, 4}, {"f", 5, 5}} {
		plan.Fleet, plan.Epoch = stored.fleet, stored.epoch
		f.Learn(plan.Encode())
		if f.Plan().Epoch != stored.want || f.Until() != 2*time.Second {
			t.Errorf("after %+v: plan %d until %v", stored, f.Plan().Epoch, f.Until())
		}
	}
}
