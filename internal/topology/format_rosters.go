package topology

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/remote"
	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
)

// This file takes a cache of a fleet into state.RosterFormat and out of it, see "Format 6" in DESIGN.md.

// findRosters decides at a start whether the pool has rosters. A new cache of a fleet does, unless proxies of an earlier release are
// connected. The first view outlasts all permits, so it may rely on them at once. If findRosters returns false, the start must try again.
func (u *startup) findRosters(seen []*findings) bool {
	c := u.c
	if !c.mayHaveRosters() {
		return true
	}
	resumed := c.set.Fleet.Coordinator.Resumed()
	isOfFleet := func(g *findings) bool { return g != nil && g.marked && g.marker.Layout == nil }
	switch {
	case resumed.Rosters == state.RostersBegin:
		c.rosters = state.RostersUsed
	case resumed.ID == "" && (u.choosesRosters || !slices.ContainsFunc(seen, isOfFleet)): // a failed attempt can leave markers
		u.choosesRosters, c.rosters = true, state.NoRosters
		found, err := u.findsEarlierProxies(reachedIn(seen))
		if err != nil {
			return remote.IsRefusal(err) // without CLIENT LIST, nothing is rerouted anyway
		}
		if !found {
			c.rosters = state.RostersUsed
		}
	}
	return true
}

// reviewRosters is called after the first view. It takes back the choice of findRosters if a proxy of an earlier release has connected
// meanwhile: a sidecar that has started during the announcement would go on without any plan.
func (u *startup) reviewRosters() {
	c := u.c
	if !u.choosesRosters || c.rosters != state.RostersUsed {
		return
	}
	if found, _ := u.findsEarlierProxies(c.inUse()); found { // after an error, the choice stays
		c.rosters = state.RostersEnd
		c.serve()
		_ = c.endRosters() // tendRosters tries again
	}
}

// findsEarlierProxies reports whether a new fleet must do without rosters, and logs that.
func (u *startup) findsEarlierProxies(slots []int) (bool, error) {
	c := u.c
	hosts, err := c.agreement.earlierProxies(slots, state.RosterFormat)
	if len(hosts) > 0 {
		c.set.Log.Info("the pool does not begin with format 6, because proxies of an earlier release may use it: upgrade them, then run ringmain format",
			"pool", c.set.Pool, "proxies", hosts)
	}
	return len(hosts) > 0, err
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

func (c *Controller) mayHaveRosters() bool { return c.set.Fleet != nil && !c.isDurable() }

// setCacheFormat is setFormat for a cache of a fleet. Without rosters, its format follows from its settings.
func (c *Controller) setCacheFormat(format int, forced bool) error {
	switch {
	case format == state.RosterFormat && c.rosters != state.RostersUsed:
		if err := c.mayBeginRosters(forced); err != nil {
			return err
		}
		c.rosters = state.RostersBegin
		c.serve()
		return c.beginRosters()
	case format == state.DatabasesFormat && c.rosters != state.NoRosters:
		c.rosters = state.RostersEnd
		c.serve()
		if err := c.endRosters(); err != nil {
			return fmt.Errorf("%w. The pool leaves format %d by itself when that node answers or is out: see ringmain format", err, state.RosterFormat)
		}
	case format != state.RosterFormat && format != state.DatabasesFormat:
		return state.Refused(fmt.Sprintf("a cache has no format %d to choose: use %d or %d", format, state.DatabasesFormat, state.RosterFormat))
	}
	return nil
}

// mayBeginRosters returns an error unless all proxies can follow. If forced is set, it only checks that they can hear of it.
func (c *Controller) mayBeginRosters(forced bool) error {
	if !c.usesMajority() {
		return state.Refused("the format stays while most nodes are out: bring them back")
	}
	if forced {
		return nil
	}
	hosts, err := c.agreement.earlierProxies(c.inUse(), state.RosterFormat)
	if len(hosts) > 0 {
		return state.Refused(fmt.Sprintf("proxies of an earlier release, or without the plan, are connected from %.300s, and would not follow "+
			"the fleet: upgrade or stop them, or add --force", strings.Join(hosts, ", ")))
	}
	return err
}

func (c *Controller) usesMajority() bool { return c.countInUse() >= coordination.Majority(c.count()) }

// tendRosters completes a change of the format that has failed, or that an earlier coordinator has begun.
func (c *Controller) tendRosters() {
	switch {
	case c.rosters == state.RostersBegin && c.move == nil && c.usesMajority() && !c.agreement.findsBusy():
		_ = c.beginRosters() // the next inspection tries again
	case c.rosters == state.RostersEnd:
		_ = c.endRosters() // likewise
	}
}

// beginRosters completes state.RostersBegin, which the plan must have. An announcement that moves no key outlasts the permits of the
// proxies that enter no roster.
func (c *Controller) beginRosters() error {
	err := c.announce()
	if err == nil {
		c.rosters = state.RostersUsed
	}
	if c.serve(); err == nil && !c.isStopping() {
		c.set.Log.Info("the pool has another format", "pool", c.set.Pool, "format", state.RosterFormat)
	}
	return err
}

// endRosters completes state.RostersEnd, which the plan must have. A server that is out can keep its roster, or load one from a dump:
// every release flushes its refuge when it returns.
func (c *Controller) endRosters() error {
	var failed error
	for i := range c.servers {
		switch s := &c.servers[i]; {
		case s.state == up:
			if err := c.deleteRoster(i); err != nil {
				failed = cmp.Or(failed, c.aboutNode(i, err))
			}
		case s.Name != "" && !s.foreign && !s.unknownData && c.down(i).IsZero():
			_ = c.deleteRoster(i)
		}
	}
	if failed != nil {
		return failed
	}
	c.rosters = state.NoRosters
	if c.serve(); !c.isStopping() {
		c.set.Log.Info("the pool has another format", "pool", c.set.Pool, "format", c.set.Fleet.Coordinator.Plan().NeededFormat())
	}
	return nil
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
