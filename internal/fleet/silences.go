package fleet

import (
	"context"
	"maps"
	"slices"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
)

// This file turns what a cache's rerouting.Lookout finds into claims, polls and votes.

// vigilance is the state for that. Only Fleet.Run uses it, except as noted.
type vigilance struct {
	// lookout gets the requests of rounds and polls, also from the event loop.
	lookout rerouting.Lookout
	// latest is the result of the latest look, and due the time of an extra one, or 0.
	latest []rerouting.Silence
	due    time.Duration
	// overdue has the slots of the servers that count as down for their silence. membership.mu guards it.
	overdue []int
}

// reviewSilences is called after each answer that Fleet.Run takes, and when one is late.
func (f *Fleet) reviewSilences(ctx context.Context) {
	p := f.applied.Load()
	if p == nil || f.isDurable() {
		return
	}
	before := f.vigilance.latest
	f.vigilance.latest = f.vigilance.lookout.Look(f.world, f.file(), len(p.Servers), func(slot int) rerouting.Watched {
		return rerouting.Watched{Address: p.Servers[slot].Address, IsOut: processIn(p, slot) == "", Facts: f.options[slot].Facts}
	})
	if len(before) == 0 && len(f.vigilance.latest) == 0 {
		return
	}
	f.shareClaims(ctx)
	var overdue []int
	for _, s := range f.vigilance.latest {
		if !s.IsOverdue {
			continue
		}
		if overdue = append(overdue, s.Slot); processIn(p, s.Slot) == "" {
			f.host.Distrust(s.Slot) // only a reroute counts as a fall, and then health.hold and health.rise decide on the return
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.vigilance.overdue = overdue
	if f.countFindings(); !maps.Equal(f.told, f.verdicts()) {
		f.tellController()
	}
}

// shareClaims shows at once what the coordinator needs to judge a silence. If this proxy is the coordinator, it also reads that.
func (f *Fleet) shareClaims(ctx context.Context) {
	now, late := f.world.Clock(), map[int]coordination.Late{}
	for _, s := range f.vigilance.latest {
		late[s.Slot] = coordination.Late{Since: s.Began, IsClaimed: s.IsExcused && now-s.Began < fleetPermit}
	}
	f.vigil.SetLate(late)
	f.vigil.SetWaiting(f.polls.commands.GoesOn(f.file(), now), now)
	f.planConns.showName(ctx, f.refuge)
	if !f.vigil.LacksClaims(now) || !f.decides() {
		return
	}
	if address := f.vigil.Witness(true, true, now); address != "" {
		f.planConns.readClaims(ctx, f.refuge, address, true)
	}
}

// nearsLimit reports whether the server in a slot can become overdue before the next round ends.
func (f *Fleet) nearsLimit(slot int, now time.Duration) bool {
	return slices.ContainsFunc(f.vigilance.latest, func(s rerouting.Silence) bool {
		return s.Slot == slot && now-s.Began >= max(rerouting.RerouteAfter(f.file())-askInterval, askInterval*3/4)
	})
}

// votes returns the servers that this proxy considers down, and why. mu must be locked. Unlike the findings of its health checks, a
// silence does not make it refuse a server, because another proxy's slow command may be the cause.
func (f *Fleet) votes() map[int]state.Condition {
	votes := map[int]state.Condition{}
	for _, slot := range f.vigilance.overdue {
		votes[slot] = state.Condition{Code: state.NoAnswer}
	}
	maps.Copy(votes, f.unrefuted())
	return votes
}

// ownVotes is votes while mu is not locked.
func (f *Fleet) ownVotes() map[int]state.Condition {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.votes()
}
