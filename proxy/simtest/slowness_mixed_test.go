package simtest

import (
	"math/rand/v2"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// mixedSlowCaseOf returns the kind of run for a seed: up to three kinds of slowness, and up to two events. Large fleets are rarer, because
// their runs take longer.
func mixedSlowCaseOf(seed uint64) slowCase {
	rng := rand.New(rand.NewPCG(seed, 67))
	pool := []progressCase{
		{nodes: 1}, {nodes: 1}, {nodes: 1}, {nodes: 2}, {nodes: 2},
		{members: 1, followers: 1, nodes: 1}, {members: 1, followers: 1, nodes: 1}, {members: 1, followers: 1, nodes: 2},
		{members: 3, nodes: 1, spread: 3}, slowFleet,
	}[rng.IntN(10)]
	pool.twoReplicas, pool.readsAny = rng.IntN(8) == 0, rng.IntN(4) == 0
	return slowCase{pool, (*slowRun).mixSlowness}
}

// mixSlowness plays random slowness and events.
func (r *slowRun) mixSlowness() {
	f := r.failoverRun
	oneOf[slowness](f, starveBriefly, starveBriefly, starveBriefly, hiccupOfAnother, hiccupOfCoordinator, starveLong, (*slowRun).stallAnyProcess,
		(*slowRun).slowDownSyncs)(r)
	if r.w.Rand().IntN(4) == 0 {
		oneOf[slowness](f, (*slowRun).slowDownSyncs, (*slowRun).slowDownHandshakes)(r)
	}
	events := []slowEvent{
		func(r *slowRun) { r.pause(r.between(3*time.Second, 8*time.Second)) },
		(*slowRun).planFailover, (*slowRun).addNode, readTakesTwoSeconds,
	}
	if r.w.Rand().IntN(3) == 0 { // something is under way as a machine dies
		oneOf[slowEvent](f, beCalm, (*slowRun).beginFailover, (*slowRun).addNode)(r)
		events = []slowEvent{anotherMachineDies}
		if r.members > 1 {
			events = append(events, coordinatorDies)
		}
	}
	r.pause(r.between(0, oneOf(f, 500*time.Millisecond, 3*time.Second)))
	oneOf(f, events...)(r)
}

func TestMixedSlownessLosesNothingAndEndsByItself(t *testing.T) {
	surveySlowness(t, costlySeeds(150, 5_000), mixedSlowCaseOf)
}

func TestRunsWithSlownessDependOnlyOnTheSeed(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(tier.Seeds(6, 100)) {
		outcome := func() string {
			figures, _ := runSlow(seed, nil, mixedSlowCaseOf(seed))
			return summaryOf([]slowFigures{figures}) + figures.longestWait.String()
		}
		if first, second := outcome(), outcome(); first != second {
			t.Errorf("seed %d: %s, and then %s", seed, first, second)
		}
	}
}
