package findings

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

func TestKeysAreOnlyGivenUpAfterLastingSilence(t *testing.T) {
	for name, c := range map[string]struct {
		condition state.Condition
		says      string
	}{
		"a lasting silence": {state.Condition{Code: state.NoAnswer}, "give up its keys"},
		"a short silence":   {state.Condition{Code: state.NoAnswer, MayReturn: true}, "read its log"},
		"a load":            {state.Condition{Code: state.Loading}, "do not restart it"},
		"a wrong password":  {state.Condition{Code: state.WrongPassword}, "`auth`"},
		"a certificate":     {state.Condition{Code: state.TLSFails}, "`tls`"},
	} {
		r := readingAt(10, durably, inState(1, "down", "is down"), func(r *Reading) { r.Pools[0].Servers[1].Condition = c.condition })
		action := Diagnose(readingAt(0), r)[0].Action
		if !strings.Contains(action, c.says) || strings.Contains(action, "--force") != (name == "a lasting silence") {
			t.Errorf("after %s, the advice is: %s", name, action)
		}
	}
}

func TestZeroBytesOfAnAwaitedReplicaComeBeforeAForcedFailover(t *testing.T) {
	r := readingAt(10, durably, inState(1, "down", "is down"), func(r *Reading) {
		s := &r.Pools[0].Servers[1]
		s.Condition = state.Condition{Code: state.AwaitsServer, Address: "r:1", Choice: s.Address}
		s.Reason = advice.Clause(advice.Subject{Pool: r.Pools[0].Name, Node: s.Node}, s.Condition)
		s.Replication = &api.Replication{Replicas: []api.Replica{{Address: "r:1", AppendOnlyFile: state.Condition{Code: state.RewriteFails}}}}
	})
	action := Diagnose(readingAt(0), r)[0].Action
	if safe, _, mayLose := strings.Cut(action, "--force"); !mayLose || !strings.Contains(safe, "r:1 had failed to write") || !strings.Contains(safe, zeroBytesRunbook) {
		t.Errorf("the advice is: %s", action)
	}
}

func TestCacheThatAwaitsAResetGetsNoOtherAdvice(t *testing.T) {
	r := readingAt(10, inState(1, "down", "is down"), func(r *Reading) {
		p := &r.Pools[0]
		p.View, p.Fleet = &api.View{AwaitsReset: true}, &api.FleetState{StoreAnswers: true}
		p.Trouble, p.Outlook = "run the reset", "the list will change in a moment"
	})
	if got := Diagnose(readingAt(0), r); len(got) != 2 || !strings.HasSuffix(got[0].Action, " is down.") || got[1].Action != "Run the reset." {
		t.Errorf("the findings are %+v", got)
	}
	r.Pools[0].Fleet.StoreAnswers = false
	if got := Diagnose(readingAt(0), r); !slices.ContainsFunc(got, func(f Finding) bool { return f.Kind == KindStoreSilent }) {
		t.Errorf("without the store, which a reset needs, the findings are %+v", got)
	}
}

func TestFollowerWithoutAPermitIsNotSentToThePlansServers(t *testing.T) {
	for permit, want := range []bool{false, true} {
		r := readingAt(10, func(r *Reading) {
			r.Pools[0].View, r.Pools[0].UnusedURLs = &api.View{PermitSeconds: float64(permit)}, []string{"new:6379"}
		})
		if got := Diagnose(readingAt(0), r); slices.ContainsFunc(got, func(f Finding) bool { return f.Kind == KindUnusedURLs }) != want {
			t.Errorf("with a permit of %d s, the findings are %+v", permit, got)
		}
	}
}
