package admin

import (
	"slices"
	"strings"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/consensus/voting"
)

// quorums returns the states of the quorums of all event loops, sorted by name.
func (a *Admin) quorums(now time.Time) []findings.Quorum {
	list := []findings.Quorum{}
	readings, _ := a.reader.read()
	for _, r := range readings {
		if r == nil {
			continue
		}
		for _, q := range r.Quorums {
			state := findings.Quorum{Name: q.Name, Majority: len(q.Servers)/2 + 1, Repaired: q.Repaired,
				Initialised: q.Initialised, FirstQuarantine: q.FirstQuarantine, Epochs: q.Counters.Epochs, MaxKeys: int64(q.Counters.MaxKeys),
				Difference: q.Difference, Lagging: q.Lagging, Dissenter: q.Dissenter, Restoring: q.Restoring, HasNumbers: q.Counters.HasNumbers}
			for _, s := range q.Servers {
				if s.State == voting.StateVotes {
					state.Voting++
				}
				state.Servers = append(state.Servers, findings.QuorumServer{
					Node: s.Name, State: s.State, Since: now.Add(-s.InState).UTC(), Reason: s.Reason, Copied: s.Copied, Cause: s.Cause,
					QuarantineSeconds: int((s.QuarantineLeft + time.Second - 1) / time.Second), Obstacle: s.Obstacle, LagSeconds: s.Lag.Seconds(),
					Memory: s.Usage.Memory, MaxMemory: s.Usage.MaxMemory, Clients: s.Usage.Clients, MaxClients: s.Usage.MaxClients,
					Keys: s.Usage.Keys, Unsaved: s.Usage.Unsaved, TimesOut: s.TimesOut, ClockAheadSeconds: int64(s.Usage.ClockError / time.Second),
				})
			}
			list = append(list, state)
		}
	}
	slices.SortFunc(list, func(a, b findings.Quorum) int { return strings.Compare(a.Name, b.Name) })
	return list
}
