package fleet

import (
	"maps"
	"slices"
	"time"

	"ringmain/internal/state/advice"
)

// firstPlanPatience is for how many rounds a follower asks for its first plan before it says what it waits for.
const firstPlanPatience = int(time.Second / askInterval)

// explainWait is called after each round in which this proxy has no plan. A member can make one, so only followers explain.
func (f *Fleet) explainWait() {
	if f.planless++; f.plans != nil || f.planless < firstPlanPatience || f.mistaken != nil || f.follower.Foreign() != nil {
		return
	}
	if !slices.ContainsFunc(slices.Collect(maps.Values(f.heard)), func(h hearing) bool { return h.answered > 0 }) {
		addresses := slices.Sorted(maps.Keys(f.addresses()))
		f.report("none of its servers answers ("+some(addresses)+"): bring them back, or correct the addresses", advice.EditNodes)
		return
	}
	f.report("no server has a plan: start a member of the fleet, with the same on_node_down and refuge_database as this follower", advice.NoSteps)
}
