package fleet

import (
	"cmp"
	"time"

	"ringmain/internal/admin/api"
	"ringmain/internal/pools/advice"
	"ringmain/internal/pools/state"
)

// refusals are the servers that this proxy refuses to use, although they are in use according to the plan.
type refusals struct {
	// reasons has the reason for each server, or none if this proxy uses the server. The last element is for keys that are about
	// to move.
	reasons [state.MaxSlots + 1]state.Condition
	// Some commands must wait for the end of a change: a drain, the return of a server to service, or a new list of
	// servers. gaveUp is set if these commands no longer wait, because the change takes too long, or because the proxy
	// has no permit.
	gaveUp bool
	// heldSince is when a plan first held the server in the slot held. It is 0 once that server's keys have a place again.
	held      int
	heldSince time.Duration
	// silentSince has, by slot, when this proxy's health checks found a server silent.
	silentSince map[int]time.Duration
}

// silenceGrace is how long a cache whose commands wait goes on using a server that only this proxy may find silent.
const silenceGrace = 2 * fleetPermit

// withoutNewSilences returns the findings for which servers are refused. A refusal ends pending writes, and these stay UNCERTAIN if
// the server answers again before the fleet has taken it out.
func (f *Fleet) withoutNewSilences(own map[int]state.Condition, now time.Duration) map[int]state.Condition {
	if f.isDurable() || f.file().MaxWait() == 0 {
		return own
	}
	before, since := f.refusals.silentSince, map[int]time.Duration{}
	f.refusals.silentSince = since
	return f.withoutSilent(own, func(slot int, _ time.Duration) bool {
		since[slot] = cmp.Or(before[slot], now)
		return now-since[slot] < silenceGrace
	})
}

// noteHold is called with each new plan.
func (r *refusals) noteHold(p *state.Plan, now time.Duration) {
	switch held := p.Held(); {
	case held >= 0 && (held != r.held || r.heldSince == 0):
		r.held, r.heldSince = held, now
	case held < 0 && (r.held >= len(p.Servers) || p.Servers[r.held].Down == "" || p.Servers[r.held].Rerouted):
		r.heldSince = 0
	}
}

// holdsTooLong reports whether a cache's commands have waited long enough for one change. Each new coordinator begins it anew, with
// another plan.
func (f *Fleet) holdsTooLong(p *state.Plan, now time.Duration) bool {
	limit := max(maxHold, time.Duration(f.file().MaxWait())) + 4*f.slack(now)
	return !f.isDurable() && p.Held() >= 0 && now-f.refusals.heldSince > limit
}

// begin is called when event loops begin to use a new plan. It clears the reasons that no longer apply.
func (r *refusals) begin(p *state.Plan) {
	r.gaveUp = false
	r.reasons[state.MaxSlots] = state.Condition{}
	for i, s := range p.Servers {
		if s.Down != "" {
			r.reasons[i] = state.Condition{} // event loops now use the reason in the plan, and clear it themselves when the server returns
		}
	}
}

// update finds out the current reasons, and returns the servers whose reasons have changed. general is a reason to refuse
// all servers, or none. unreachable has the reasons for the servers that this proxy cannot reach. late is set if commands
// have waited too long for the end of a change.
func (r *refusals) update(p *state.Plan, general state.Condition, unreachable map[int]state.Condition, late bool) (changed []int) {
	r.gaveUp = r.gaveUp || late || !general.IsZero()
	for i, s := range p.Servers {
		reason := cmp.Or(general, unreachable[i])
		switch held := i == p.Held(); {
		case held && r.gaveUp:
			reason = state.Condition{Code: state.ChangeUnfinished} // the server is refused until the next plan, because other servers possibly serve its keys by now
		case held, s.Down != "":
			continue
		}
		if reason != r.reasons[i] {
			r.reasons[i] = reason
			changed = append(changed, i)
		}
	}
	if moving := state.MaxSlots; r.gaveUp && p.Moves() && r.reasons[moving].IsZero() {
		r.reasons[moving] = state.Condition{Code: state.ListUnfinished}
		changed = append(changed, moving)
	}
	return changed
}

// publishRefusals updates the results of Unusable. A server's reason in own, from the health checks, tells more than a general one.
func (f *Fleet) publishRefusals(own map[int]state.Condition) {
	for i := range f.refused {
		was := f.refused[i].Load()
		if was == nil && f.refusals.reasons[i].IsZero() { // nearly all slots, four times a second
			continue
		}
		switch reason := cmp.Or(own[i], f.refusals.reasons[i]); {
		case f.refusals.reasons[i].IsZero():
			f.refused[i].Store(nil)
		case was == nil || was.Condition != reason:
			clause := advice.Clause(advice.Subject{Pool: f.pool}, reason)
			f.refused[i].Store(&api.Unusable{Reason: clause, Condition: reason, Since: f.world.Now().UTC()})
		}
	}
}

// Unusable says why this proxy refuses a server that the plan uses, or is nil. Any goroutine may call it, and must not change the result.
func (f *Fleet) Unusable(slot int) *api.Unusable {
	if slot >= len(f.refused) {
		return nil
	}
	return f.refused[slot].Load()
}
