package fleet

import (
	"testing"
	"time"

	"ringmain/internal/state"
)

func TestFirstPlanWaitsOnlyForWhatACoordinatorWillDo(t *testing.T) {
	const never = time.Minute
	here := state.Routes{{Pool: "main", Cache: true, Own: true}}
	away := state.Routes{{Pool: "other"}}
	for name, c := range map[string]struct {
		recorded, own                            state.Routes
		follows, attended, deletes, lacksWitness bool
		want                                     time.Duration
	}{
		"the same routes":             {recorded: here, own: here},
		"a plan of 0.6.0":             {own: here},
		"a silent witness":            {recorded: here, own: here, lacksWitness: true, want: witnessPatience},
		"old values":                  {recorded: away, own: here, want: never},
		"a rolling deployment":        {recorded: away, own: here, attended: true, want: coordinatorPatience},
		"a long deletion":             {recorded: away, own: here, attended: true, deletes: true, want: never},
		"a follower with fewer pools": {recorded: away, own: here, follows: true},
		"keys leave the cache":        {recorded: here, own: away, want: recordPatience},
	} {
		g := routeGate{routing: func() *state.Routing {
			return &state.Routing{Pool: here[0], Routes: c.own, LacksWitness: c.lacksWitness}
		}}
		p := planOfProcesses()
		p.DeletesOutdated = c.deletes
		if c.recorded != nil {
			p.Routes = state.RouteHistory{{Since: 1, Routes: c.recorded}}
		}
		var waited time.Duration
		for waited < never && g.holds(p, !c.follows, time.Hour+waited, func() bool { return c.attended }) {
			waited += askInterval
		}
		if waited != c.want || g.isJudged.Load() != (c.want < never && !c.lacksWitness) {
			t.Errorf("%s: it waits for %v, and is judged: %t", name, waited, g.isJudged.Load())
		}
	}
}

func TestFollowerHeedsAWitnessAgainstThePlanOfAnEarlierRelease(t *testing.T) {
	fast := state.Route{Prefix: "k", Pool: "fast", Cache: true}
	without := state.Routes{{Pool: "main", Own: true}}
	with := state.Routes{without[0], fast}
	fast.Own = true
	for want, witnessed := range map[bool]state.Routes{true: without, false: with} {
		g := routeGate{routing: func() *state.Routing {
			return &state.Routing{Pool: fast, Routes: state.Routes{{Pool: "main"}, fast}, Witnesses: []state.RouteHistory{{{Since: 1, Routes: witnessed}}}}
		}}
		if got := g.holds(planOfProcesses(), false, time.Hour, func() bool { return false }); got != want {
			t.Errorf("after the routes %v, it waits: %t", witnessed, got)
		}
	}
}
