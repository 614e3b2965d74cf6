package pools

import (
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/fleet"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/state"
)

// patternStates returns the value for api.PoolState.Patterns.
func (p *pool) patternStates() *api.Patterns {
	if p.all.patternWatch == nil {
		return nil
	}
	table, states := p.all.patterns, &api.Patterns{}
	planned, hasPlan := table.Planned(p.name)
	var found patterns.Unfollowed
	if !hasPlan {
		found, _ = table.Unfollowed(p.name)
		planned, states.Unfollowed = found.Patterns, p.sidecar != nil
	}
	for i, one := range planned {
		described := describePattern(one, found.InOtherDatabase || table.File().Lacks(planned, i))
		switch {
		case one.Leaving:
			described.Part = patterns.Part(one, planned)
		case !found.InOtherDatabase:
			described.Part = patterns.Part(one, table.File().Patterns)
		}
		states.Planned = append(states.Planned, described)
	}
	waiting := table.Waiting(p.name)
	for _, one := range waiting {
		states.Unshared = append(states.Unshared, describePattern(one, true))
	}
	if f, inFleet := p.rerouter.(*fleet.Fleet); inFleet && f.Plan() != nil {
		plan := f.Plan()
		if plan.Patterns != nil {
			states.Ignorers, states.Objectors = p.lookout.Ignorers(plan), plan.Patterns.Objectors
		}
		if p.all.store == nil || p.all.world.Clock() > time.Duration(p.all.patternWatch.since.Load())+bindPatience {
			for _, one := range table.File().MissingIn(slices.Concat(plan.Patterns.All(), waiting)) {
				states.Unshared = append(states.Unshared, describePattern(one, false))
			}
		}
	}
	if len(states.Planned)+len(states.Unshared) == 0 {
		return nil
	}
	return states
}

func describePattern(p state.Pattern, isRefused bool) api.Pattern {
	return api.Pattern{Kind: patterns.KindOf(p), Keys: p.Keys, Except: p.Except, Quorum: p.Quorum.Name, Nodes: p.Quorum.Nodes, Initialised: p.Quorum.ID != "",
		Settled: p.Stage == state.StageSettled, Leaving: p.Leaving, Refused: isRefused}
}
