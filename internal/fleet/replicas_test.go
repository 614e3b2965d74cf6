package fleet

import (
	"slices"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
)

func TestNewReplicaIsOnlySilentAfterItHasMissedRequests(t *testing.T) {
	const primary, replica = "10.0.0.1:6379", "10.0.0.2:6379"
	plan := state.FirstPlan([]state.Listed{{Name: "a", Address: primary, Weight: 1, Replicas: state.NewAddresses(replica)}})
	plan.Fleet, plan.Epoch = "fleet", 1
	plan.Declare(state.Declaration{Layout: state.Layout{Servers: plan.List()}}, 0)
	f := &Fleet{
		follower: coordination.NewFollower(state.Hashing{}, 0, fleetPermit), options: []*backend.Options{{Facts: &backend.Facts{}}},
		heard: hearings{},
	}
	if f.follower.Observe(primary, time.Hour, "run", "run fleet 1 "+plan.Encode()); f.follower.Plan() == nil {
		t.Fatal("the plan is not accepted")
	}
	for _, round := range []struct {
		what                       string
		after                      time.Duration
		isAsked, answers, isSilent bool
	}{
		{"the plan has just listed it", 0, false, false, false},
		{"its first answer is late", askInterval, true, false, false},
		{"it has missed all requests for a permit's time", askInterval + fleetPermit, true, false, true},
		{"it answers", 2 * fleetPermit, true, true, false},
		{"this process has stood still, and has only now asked again", 5 * fleetPermit, true, false, false},
		{"it has stopped answering", 6 * fleetPermit, true, false, true},
	} {
		asked, addresses := time.Hour+round.after, map[string]bool{primary: true}
		if round.isAsked {
			addresses[replica] = true
		}
		if f.heard.ask(addresses, asked); round.answers {
			f.heard.answer(notice{address: replica, asked: asked})
		}
		f.findSilentReplicas(asked + askInterval)
		if got := slices.Contains(f.silentReplicas(), replica); got != round.isSilent {
			t.Errorf("%s: silent is %v, want %v", round.what, got, round.isSilent)
		}
	}
}
