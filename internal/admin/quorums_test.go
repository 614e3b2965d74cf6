package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
)

func TestQuorumsOfAllLoopsAreListed(t *testing.T) {
	one, other := newFakeLoop(t), newFakeLoop(t)
	one.stats.Quorums = []api.QuorumStats{{Status: voting.Status{Name: "z", Repaired: 1, Servers: []voting.ServerStatus{
		{Name: "127.0.0.1:1", State: voting.StateVotes, InState: time.Hour},
		{Name: "127.0.0.1:2", State: voting.StateRepair, Reason: "is being repaired", Copied: 7},
		{Name: "127.0.0.1:3", State: voting.StateQuarantine, Reason: "was restarted"},
	}}}}
	other.stats.Quorums = []api.QuorumStats{{Status: voting.Status{Name: "a", Servers: []voting.ServerStatus{{Name: "s", State: voting.StateDown, Reason: "is unreachable"}}}}}
	opt := newAdmin(one, other).opt
	opt.Operator = &fakeOperator{}
	response := get(New(opt), "/api/quorums")
	var shown struct {
		Quorums []struct {
			Name             string
			Majority, Voting int
			Repaired         uint64
			Servers          []struct {
				Node, State, Reason string
				Since               time.Time
				Copied              int
			}
		}
	}
	if err := json.Unmarshal(response.Body.Bytes(), &shown); err != nil || response.Code != http.StatusOK {
		t.Fatalf("%d %s: %v", response.Code, response.Body, err)
	}
	if len(shown.Quorums) != 2 || shown.Quorums[0].Name != "a" || shown.Quorums[0].Voting != 0 || shown.Quorums[0].Majority != 1 {
		t.Fatalf("told %+v", shown)
	}
	z := shown.Quorums[1]
	if z.Name != "z" || z.Majority != 2 || z.Voting != 1 || z.Repaired != 1 || len(z.Servers) != 3 {
		t.Fatalf("told %+v", z)
	}
	if s := z.Servers[1]; s.Node != "127.0.0.1:2" || s.State != "repair" || s.Reason != "is being repaired" || s.Copied != 7 {
		t.Errorf("told %+v", s)
	}
	if since := time.Since(z.Servers[0].Since); since < time.Hour || since > time.Hour+time.Minute {
		t.Errorf("the first has been as it is for %v", since)
	}
}

func TestLackingLocksCountFromTheLatestReturn(t *testing.T) {
	loop := newFakeLoop(t)
	quorum := func(name, state string) api.QuorumStats {
		return api.QuorumStats{Status: voting.Status{Name: name, Servers: []voting.ServerStatus{
			{State: voting.StateVotes, InState: time.Hour}, {State: state, InState: time.Minute}, {State: voting.StateVotes, InState: time.Hour},
		}}}
	}
	loop.stats.Quorums = []api.QuorumStats{quorum("a", voting.StateVotes), quorum("b", voting.StateDown)}
	opt := newAdmin(loop).opt
	opt.Operator = &fakeOperator{}
	opt.LackingLocks = func(_ context.Context, name string, votingFor time.Duration) api.LackingLocks {
		return api.LackingLocks{Quorum: name, Seconds: int(votingFor.Seconds())}
	}
	const want = `{"quorums":[{"quorum":"a","locks":0,"seconds_left":60},{"quorum":"b","locks":0,"seconds_left":0}]}` + "\n"
	if got := get(New(opt), "/api/lacking-locks").Body.String(); got != want {
		t.Errorf("told %s", got)
	}
}
