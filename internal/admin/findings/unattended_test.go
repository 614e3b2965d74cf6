package findings

import (
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

func withPermit(r *Reading) { r.Pools[0].View = &api.View{Epoch: 1, PermitSeconds: 1} }

func stuckPlan(r *Reading) { r.Pools[0].View.Stuck = true }

func unusableFor(code state.Code) func(*Reading) {
	return func(r *Reading) {
		c := state.Condition{Code: code}
		r.Pools[0].Servers[0].Unusable = &api.Unusable{Reason: advice.Clause(advice.Subject{}, c), Condition: c, Since: r.At}
	}
}

func barredQuorum(cause voting.Cause) func(*Reading) {
	return all(withQuorum("barred", "barred", "down"), func(r *Reading) {
		r.Quorums[0].Servers[0].Cause, r.Quorums[0].Servers[1].Cause = cause, cause
	})
}

func TestSidecarIsToldWhatEndsItsFailures(t *testing.T) {
	following := inPool(func(p *api.PoolState) { p.Setup, p.View = api.SetupCache, &api.View{Epoch: 1, PermitSeconds: 1} })
	fromFlags := func(r *Reading) { r.FromFlags = true }
	planless := inPool(func(p *api.PoolState) {
		p.View, p.Servers[0].State, p.Servers[0].Condition.Code = &api.View{}, "down", state.NotInUseYet
	})
	for name, c := range map[string]struct {
		trouble   func(*Reading)
		kind      Kind
		says, not string
	}{
		"restarted server": {unusableFor(state.Restarted), KindDown, "start a member", "connection"},
		"dead server":      {unusableFor(state.RefusesConnections), KindDown, "start a member", "Bring it back"},
		"no plan":          {planless, KindDown, "start a member", "Bring it back"},
		"stuck plan":       {stuckPlan, KindPlanStuck, "start a member", "log"},
		"login in a file":  {unusableFor(state.WrongPassword), KindDown, "`auth`", "--node"},
		"login in a URL":   {all(fromFlags, unusableFor(state.WrongPassword)), KindDown, "`--node`", "member"},
		"new quorum":       {barredQuorum(voting.NoIdentity), KindQuorumNew, "`ringmain quorum init safe`", "Bring back"},
		"other settings":   {barredQuorum(voting.OtherConfig), KindQuorumLost, "same `quorums`", "Bring back"},
		"other flags":      {all(fromFlags, barredQuorum(voting.OtherConfig)), KindQuorumLost, "`--max-ttl` that the servers store", "docs/quorums.md"},
		"full quorum":      {refusingQuorum(voting.OutOfMemory), KindQuorumRefuses, "`maxmemory`", "Bring back"},
		"silent quorum":    {all(fromFlags, withQuorum("down")), KindQuorumLost, "`RINGMAIN_QUORUM`", "init"},
		"one empty server": {all(barredQuorum(voting.NoIdentity), func(r *Reading) { r.Quorums[0].Servers[1].Cause = "" }),
			KindQuorumLost, "Bring back", "init"},
		"quarantine": {all(withQuorum("quarantine", "votes", "votes"), func(r *Reading) { r.Quorums[0].Servers[0].QuarantineSeconds = 90 }),
			KindQuorumDegraded, "again in 90 s", "log"},
		"store on a quorum": {inPool(func(p *api.PoolState) { p.Fleet = &api.FleetState{Store: "quorum"} }), KindStoreSilent, "quorum's", "empty"},
	} {
		f := Diagnose(readingAt(0), readingAt(10, following, c.trouble))[0]
		if f.Kind != c.kind || !strings.Contains(f.Action, c.says) || strings.Contains(f.Action, c.not) {
			t.Errorf("%s: %s: %s %s", name, f.Kind, f.Text, f.Action)
		}
	}
}
