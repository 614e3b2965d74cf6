package pools

import (
	"context"
	"slices"
	"time"

	"ringmain/health"
	"ringmain/internal/api"
	"ringmain/internal/fleet"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// A server counts as up because the plan says so, or because it has not failed health.fall probes yet. This file finds those whose
// commands fail nevertheless. No decision depends on it.

// unusable returns api.ServerState.Unusable for a server that counts as up.
func (p *pool) unusable(slot int) *api.Unusable {
	because := func(c state.Condition, since time.Time) *api.Unusable {
		return &api.Unusable{Reason: advice.Clause(advice.Subject{Pool: p.name}, c), Condition: c, Since: since.UTC()}
	}
	if f, inFleet := p.rerouter.(*fleet.Fleet); inFleet {
		if since := f.RestartOf(slot); !since.IsZero() {
			return because(state.Condition{Code: state.Restarted}, since)
		}
		if refused := f.Unusable(slot); refused != nil {
			return refused
		}
	}
	if prober := p.unprovenProber(slot); prober != nil {
		if last := prober.lastProbe.Load(); last != nil && last.condition.Code != state.AnswersAgain {
			return because(last.condition, prober.made)
		}
	}
	return nil
}

// unprovenProber returns the prober of a server that counts as up, although this proxy may never have reached it. Otherwise, it
// returns nil.
func (p *pool) unprovenProber(slot int) *prober {
	_, inFleet := p.rerouter.(*fleet.Fleet)
	isTakenOver := p.rerouter != nil && !inFleet
	prober := p.checks.probers[slot].Load()
	if prober == nil || prober.hasSucceeded.Load() || isTakenOver || p.checks.status(slot).State != health.Up {
		return nil
	}
	return prober
}

// AwaitFirstProbes looks after each firstProbePoll, for up to firstProbeTimeout.
const firstProbePoll, firstProbeTimeout = 10 * time.Millisecond, 2 * time.Second

// AwaitFirstProbes brings the first probes of new servers forward, and waits for them, so that a status vouches for no server that
// nobody has asked. One that takes longer than firstProbeTimeout is reported as silent until its probe ends. It also waits for the
// sample of leftovers that follows a change.
func (all *Pools) AwaitFirstProbes(ctx context.Context) {
	isOpen := func(p *prober) bool { return p != nil && p.lastProbe.Load() == nil }
	var awaited []*prober
	var unread []*pool
	for _, p := range inOrder(all.current.Load().pools) {
		if p.hurryFirstLooks() {
			unread = append(unread, p)
		}
		for slot := range p.checks.probers {
			if prober := p.unprovenProber(slot); isOpen(prober) {
				p.checks.monitor.Suspect(slot, false)
				awaited = append(awaited, prober)
			}
		}
	}
	end, tick := all.world.Clock()+firstProbeTimeout, pace.Every(all.world, firstProbePoll)
	for (slices.ContainsFunc(awaited, isOpen) || slices.ContainsFunc(unread, (*pool).lacksFirstLooks) || all.guard.IsSampleDue()) && all.world.Clock() < end {
		if !tick.Wait(ctx, nil) {
			return
		}
	}
	for _, prober := range awaited {
		prober.lastProbe.CompareAndSwap(nil, &lastProbe{condition: state.Condition{Code: state.NoAnswer}, silentSince: prober.made})
	}
}
