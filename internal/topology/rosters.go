package topology

import (
	"errors"

	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
)

// hasRosters reports whether the pool is the cache of a fleet, see "Rosters" in DESIGN.md.
func (c *Controller) hasRosters() bool { return c.rosters != state.NoRosters }

// tendRosters completes state.RostersBegin. An announcement that moves no key outlasts the permits that have no entry in a roster.
func (c *Controller) tendRosters() {
	if c.rosters != state.RostersBegin || c.move != nil || c.countInUse() < coordination.Majority(c.count()) || c.agreement.findsBusy() {
		return
	}
	if c.announce() == nil { // otherwise, the next inspection tries again
		c.rosters = state.RostersUsed
	}
	c.serve()
}

// deleteRoster is safe at any time, because the loss of a roster only makes the coordinator wait.
func (c *Controller) deleteRoster(i int) error {
	return c.eraser(i, c.set.Refuge).Own(state.RosterKey)
}

// keysBesideRoster counts the keys in a server's main refuge, without the roster. That can come or go at any moment.
func (c *Controller) keysBesideRoster(server int) (int64, error) {
	var counts [3]int64
	for n, args := range [][]string{{"EXISTS", state.RosterKey}, {"DBSIZE"}, {"EXISTS", state.RosterKey}} {
		var err error
		if counts[n], err = c.callInteger(server, c.set.Refuge, args...); err != nil {
			return 0, err
		}
	}
	if counts[0] != counts[2] {
		return 0, errors.New("its keys have changed while they were counted")
	}
	return counts[1] - counts[0], nil
}
