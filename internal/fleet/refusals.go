package fleet

import (
	"cmp"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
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
	hold   hold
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

// holdsTooLong reports whether a cache's commands have waited long enough for one drain or return. Each new coordinator begins that
// anew, with another plan. Call it with each plan, and in each round.
func (f *Fleet) holdsTooLong(p *state.Plan, now time.Duration) bool {
	limit := max(maxHold, time.Duration(f.file().MaxWait())) + 4*f.slack(now)
	return f.refusals.hold.length(p, now) > limit && !f.isDurable()
}

// hold is a series of plans that hold the server in one slot. It ends when its keys have a place, or after a pause of maxHold.
type hold struct {
	slot        int
	first, last time.Duration // 0 if there is none
}

// length returns for how long plans have held the server that p holds, or 0.
func (h *hold) length(p *state.Plan, now time.Duration) time.Duration {
	slot := p.Held()
	if slot < 0 {
		if h.slot >= len(p.Servers) || p.Servers[h.slot].Down == "" || p.Servers[h.slot].Rerouted {
			*h = hold{}
		}
		return 0
	}
	if h.first == 0 || slot != h.slot || now-h.last > maxHold {
		*h = hold{slot: slot, first: now}
	}
	h.last = now
	return now - h.first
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
		case reason.IsZero() && p.Change != nil && p.Change.Down != "" && p.Change.Server == i:
			continue // the loops have left the server, so its commands would only wait for their deadlines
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
