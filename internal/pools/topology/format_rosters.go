package topology

import (
	"slices"

	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
)

// findRosters decides at a start whether the pool has rosters. Only a cache of a fleet can, and a new one does unless proxies of an earlier
// release are connected. The first view outlasts all permits, so it may rely on them at once. If findRosters returns false, the start must
// try again.
func (u *startup) findRosters(seen []*findings) bool {
	c := u.c
	if c.set.Fleet == nil || c.isDurable() {
		return true
	}
	resumed := c.set.Fleet.Coordinator.Resumed()
	isOfFleet := func(g *findings) bool { return g != nil && g.marked && g.marker.Layout == nil }
	switch {
	case resumed.Rosters == state.RostersBegin:
		c.rosters = state.RostersUsed
	case resumed.ID == "" && !slices.ContainsFunc(seen, isOfFleet):
		hosts, err := c.agreement.earlierProxies(reachedIn(seen), state.RosterFormat)
		if err != nil {
			return remote.IsRefusal(err) // without CLIENT LIST, nothing is rerouted anyway
		}
		c.rosters = state.RostersUsed
		if len(hosts) > 0 {
			c.rosters = state.NoRosters
			c.set.Log.Info("the pool begins with an earlier format, because proxies of an earlier release may use it: upgrade them, then run ringmain format",
				"pool", c.set.Pool, "proxies", hosts)
		}
	}
	return true
}

// reachedIn returns the slots that have findings.
func reachedIn(seen []*findings) (slots []int) {
	for i, g := range seen {
		if g != nil {
			slots = append(slots, i)
		}
	}
	return slots
}
