package coordination

import (
	"testing"
	"testing/synctest"

	"ringmain/internal/state"
)

func TestPatternsBindOnlyAPermitAfterMostServersHaveThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newFakeWorld(t), durablePlan("abc")
		c := w.coordinate(p)
		w.serve(c, p)
		w.deaf = map[int]bool{0: true, 1: true}
		c.StorePatterns(&state.Patterns{})
		binds := false
		outlast := func() { binds = c.OutlastEarlierPlans(t.Context()) }
		w.begin(outlast)
		if w.Advance(5 * testPermit); binds {
			t.Error("a minority is enough")
		}
		w.mu.Lock()
		w.deaf = nil
		w.mu.Unlock()
		w.begin(outlast)
		if w.Advance(testPermit); binds {
			t.Error("earlier permits are still valid")
		}
		if w.Advance(testPermit); !binds {
			t.Error("the patterns do not bind")
		}
	})
}

func TestPatternsOutlastTheStore(t *testing.T) {
	last := durablePlan("abc")
	last.Patterns = &state.Patterns{List: []state.Pattern{{ID: "1", Keys: "lock:*"}}}
	next := (&CoordinatorSettings{Last: &last}).newFleet(&state.Plan{}, "next")
	if p, err := state.DecodePlan(next.Encode()); err != nil || len(p.Patterns.All()) != 1 {
		t.Errorf("the patterns are lost: %v", err)
	}
}

func TestPlanOfAnEarlierReleaseKnowsPatternsOnceThoseInUseAreBinding(t *testing.T) {
	plan, isBound := durablePlan("abc"), false
	set := &CoordinatorSettings{Last: &plan, HasBound: func(*state.Patterns) bool { return isBound }}
	if set.markPatterns(&plan); plan.KnowsPatterns {
		t.Error("a proxy that starts would refuse the patterns in use")
	}
	isBound = true
	set.markPatterns(&plan)
	isBound = false // a later coordinator brings a new pattern
	next := set.newFleet(&state.Plan{}, "next")
	if set.markPatterns(&next); !next.KnowsPatterns {
		t.Error("a new pattern would be served at once")
	}
}
