package topology

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"ringmain/internal/state"
)

// ErrSuperseded ends a call of Reach whose layout is no longer that of the configuration.
var ErrSuperseded = state.Refused("a reload has changed the servers again")

// Reach gives the pool of a sole proxy the layout in its configuration, in one move. The layout can differ from that in Settings, and
// from call to call. If abandons is set, the keys of leaving servers that are out are given up. If ctx ends with the cause
// ErrSuperseded, a move that has not begun its switch is cancelled.
func (c *Controller) Reach(ctx context.Context, file state.Layout, abandons bool) error {
	return c.moveRequest(ctx, func(c *Controller) error {
		c.setFile(file.Servers)
		superseded := func() bool { return errors.Is(context.Cause(ctx), ErrSuperseded) }
		if err := c.reachReplicas(file.Servers, superseded); err != nil {
			return err
		}
		if err := c.moveTo(file.WithDatabases(c.hashing.Databases), abandons, superseded); err != nil {
			return err
		}
		return c.setDatabases(file.Databases)
	})
}

// moveTo is the move of Reach, if one is needed.
func (c *Controller) moveTo(file state.Layout, abandons bool, superseded func() bool) error {
	if c.layout().Reaches(file) {
		return nil
	}
	var abandoned map[string]bool
	if abandons {
		abandoned = c.serversOut()
	}
	return c.carryOut(&plannedMove{
		what:       state.Differences(c.layout(), file),
		plan:       func() (*change, error) { return c.changeTo(file, abandoned) },
		insists:    true,
		superseded: superseded,
	})
}

// setFile notes the servers in the configuration.
func (c *Controller) setFile(servers []state.Listed) {
	if slices.Equal(servers, c.file) {
		return
	}
	c.dismissAllBut(servers)
	c.file = servers
	c.startup.followed = c.epoch + 1 // a server that loads the marker of an earlier process later has no better record
}

// changeTo plans the change to the layout in a configuration. abandoned is as in checkInUse.
func (c *Controller) changeTo(file state.Layout, abandoned map[string]bool) (*change, error) {
	next, err := file.InSlotsOf(c.list(), c.set.Slots)
	if err != nil {
		return nil, err
	}
	ch := &change{replaced: -1}
	for i, s := range next.Servers {
		switch {
		case s.Name == "":
		case i >= len(c.servers) || c.servers[i].Name == "":
			ch.joins = append(ch.joins, i)
		case c.servers[i].vacated:
			next.Vacated = append(next.Vacated, i)
		}
	}
	ch.next = next
	return ch, cmp.Or(c.checkValid(next), c.checkInUse(next, abandoned))
}

// AwaitStart waits until the Controller has tried to start. It returns a Refusal if that has failed, and keys still have to move
// to the layout in the configuration.
func (c *Controller) AwaitStart(ctx context.Context, file state.Layout) error {
	return c.earlyRequest(ctx, func(c *Controller) error {
		if c.started || c.layout().Reaches(file) {
			return nil
		}
		return state.Refused("no key moves while the pool is not in use: ringmain servers " + c.set.Pool + " shows what it waits for")
	})
}
