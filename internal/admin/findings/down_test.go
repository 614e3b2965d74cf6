package findings

import (
	"strings"
	"testing"

	"ringmain/internal/admin/api"
	"ringmain/internal/pools/advice"
	"ringmain/internal/pools/state"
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
