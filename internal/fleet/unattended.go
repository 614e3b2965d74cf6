package fleet

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
)

// unattended has the reasons for which commands fail until a coordinator acts, although the plan has their servers in use. A follower
// cannot see the members, so this is how its operators learn that none is at work. No decision depends on it. Fleet.Run calls review,
// and any goroutine may read the fields.
type unattended struct {
	// restarts says since when another process than the plan's has answered, by server slot. The map is immutable.
	restarts atomic.Pointer[map[int]time.Time]
	// stuck is set if the plan has withheld keys for longer than a coordinator needs for its next step.
	stuck atomic.Bool
}

// review compares the plan in use with the latest answers. isOld is set if the plan's successor is overdue, provided that it needs one.
func (u *unattended) review(p *state.Plan, heard hearings, isOld bool, now time.Time) {
	restarts := map[int]time.Time{}
	for i, s := range p.Servers {
		h := heard[s.Address]
		isCurrent := h.runID != "" && len(h.open) <= 1 // an earlier answer may be older than the plan
		if s.Down == "" && s.RunID != "" && isCurrent && h.runID != s.RunID {
			restarts[i] = cmp.Or(u.restartOf(i), now)
		}
	}
	u.restarts.Store(&restarts)
	u.stuck.Store(isOld && withholdsKeys(p))
}

func (u *unattended) restartOf(slot int) time.Time {
	if restarts := u.restarts.Load(); restarts != nil {
		return (*restarts)[slot]
	}
	return time.Time{}
}

// RestartOf returns since when a server in use has been another process than the plan's, which gets no commands. Otherwise, it returns
// the zero time. Any goroutine may call it.
func (f *Fleet) RestartOf(slot int) time.Time { return f.unattended.restartOf(slot) }

// withholdsKeys reports whether some keys have no place until the next plan.
func withholdsKeys(p *state.Plan) bool {
	isRerouted := func(s state.Planned) bool { return s.Rerouted }
	lacksRefuge := func(s state.Planned) bool { return s.Down == "" && s.Dirty }
	return p.Change != nil || slices.ContainsFunc(p.Servers, isRerouted) && slices.ContainsFunc(p.Servers, lacksRefuge)
}

// haveLostPlan reports whether enough nodes answer for a permit, but too few of them have a notice.
func (all hearings) haveLostPlan(p *state.Plan, durable bool, now time.Duration) bool {
	nodes, answering, confirming := 0, 0, 0
	for _, s := range p.Servers {
		if s.Name == "" {
			continue
		}
		nodes++
		if h := all[s.Address]; h.answered > 0 && !all.isSilent(s.Address, now) {
			answering++
			if h.hasNotice {
				confirming++
			}
		}
	}
	needed := coordination.Quorum(nodes, durable)
	return answering >= needed && confirming < needed
}
