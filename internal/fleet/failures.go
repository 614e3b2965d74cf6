package fleet

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
)

// This file shortens the steps from the failure of a cache's server to the votes, and keeps old votes from undoing its return. It relies on
// the requests for the plan, so that a member without clients is as quick as any other.

// verdictSilence is the silence from which the verdict of the members' probes can come at any moment.
const verdictSilence = 5 * askInterval

// failures is what a cache's proxy knows about the servers in use besides the results of its health checks.
type failures struct {
	// isUndecided is set for voteTime while seesFailure holds.
	isUndecided atomic.Bool
	// returned says when this proxy has learnt of the latest return to each slot, or is 0. membership.mu guards it.
	returned [state.MaxSlots]time.Duration
}

// processIn returns the run id of the process that a plan uses in a slot, or is bringing back there. It is "" if the server is out or going out.
func processIn(p *state.Plan, slot int) string {
	servers := p.Servers
	switch {
	case p.Held() == slot:
		servers = p.Change.Next
	case p.Change != nil && p.Change.Down != "" && p.Change.Server == slot:
		return ""
	}
	if slot >= len(servers) || servers[slot].Down != "" {
		return ""
	}
	return servers[slot].RunID
}

func isOtherProcess(p *state.Plan, slot int, runID string) bool {
	planned := processIn(p, slot)
	return planned != "" && runID != "" && runID != planned
}

// seesFailure reports whether this proxy has reason to expect that a server in use is taken out now.
func (f *Fleet) seesFailure(p *state.Plan, now time.Duration) bool {
	if rebuffed := time.Duration(f.polls.rebuffed.Load()); rebuffed > f.since && now-rebuffed < 2*askInterval {
		return true
	}
	own := f.ownFindings()
	for slot, s := range p.Servers {
		isFailing := !own[slot].IsZero() || f.heard.silenceOf(s.Address, now) >= verdictSilence || isOtherProcess(p, slot, f.heard[s.Address].runID)
		if (isFailing || f.nearsLimit(slot, now)) && processIn(p, slot) != "" {
			return true
		}
	}
	return false
}

// trustReturns withdraws this proxy's findings about the servers that the plan p brings back. before is the previous plan, or nil. If the
// findings were right, the next probes repeat them.
func (f *Fleet) trustReturns(before, p *state.Plan) {
	if before == nil {
		return
	}
	for slot := range p.Servers {
		if process := processIn(p, slot); process == "" || process == processIn(before, slot) {
			continue
		}
		if f.isDurable() {
			f.trustRestart(before, p, slot)
			continue
		}
		f.vigilance.lookout.Forgive(p.Servers[slot].Address, f.world.Clock())
		f.heard.excuse(p.Servers[slot].Address)
		f.mu.Lock()
		f.failures.returned[slot] = f.world.Clock()
		f.vigilance.overdue = slices.DeleteFunc(f.vigilance.overdue, func(overdue int) bool { return overdue == slot })
		f.mu.Unlock()
		f.HealthChanged(context.Background(), slot, state.Condition{})
		f.host.Trust(slot)
	}
}

// trustRestart withdraws the finding that a durable pool's server refuses connections, if p brings it back at the same address. A refusal
// would otherwise cut off the commands that have waited for it.
func (f *Fleet) trustRestart(before, p *state.Plan, slot int) {
	isInPlace := slot < len(before.Servers) && before.Servers[slot].Address == p.Servers[slot].Address
	if isInPlace && f.ownFindings()[slot].Code == state.RefusesConnections {
		f.HealthChanged(context.Background(), slot, state.Condition{})
		f.host.Trust(slot)
	}
}

// verdicts returns the servers that the controller must consider down. For a permit's time after a return, the votes in the store may be
// older than that, so the coordinator must share them. mu must be locked.
func (f *Fleet) verdicts() map[int]state.Condition {
	down, now := f.withoutSilent(f.unexcused(f.agreed), f.isPremature), f.world.Clock()
	maps.DeleteFunc(down, func(slot int, _ state.Condition) bool {
		if slot < 0 || slot >= state.MaxSlots {
			return false
		}
		returned := f.failures.returned[slot]
		return returned > 0 && now-returned < fleetPermit && f.down[slot].IsZero()
	})
	return down
}

// isPremature reports whether no command waits for a silent server, and its probes cannot have failed often enough yet. The members cannot
// know the former, because only the coordinator reads the claims.
func (f *Fleet) isPremature(slot int, now time.Duration) bool {
	checks := f.file().Health
	probing := time.Duration(checks.Fall)*time.Duration(max(checks.Interval, checks.Timeout)) + time.Duration(checks.Timeout)
	return rerouting.RerouteAfter(f.file()) > 0 && f.vigil.HarmsNobody(slot, probing, now)
}

// abandonCalls ends the controller's calls to the servers that have been found down since the verdicts before. It could not take one out that
// is silent or pauses writes until they had timed out, which takes seconds after earlier stalls. mu must be locked.
func (f *Fleet) abandonCalls(before map[int]state.Condition) {
	control := f.leading.Load()
	if control == nil || f.isDurable() {
		return
	}
	for slot := range state.MaxSlots {
		if !f.told[slot].IsZero() && before[slot].IsZero() {
			control.Abandon(slot, "does not answer")
		}
	}
}
