package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
)

// ChangeList changes the list of servers. It returns when the new list is in use, and the keys have moved.
func (c *Controller) ChangeList(ctx context.Context, change state.ListChange) error {
	switch change.Action {
	case state.FailOver:
		return c.failOver(ctx, change.Name, change.Failover)
	case state.Rebuild:
		return c.rebuild(ctx, change.Name, change.Address)
	}
	return c.moveRequest(ctx, func(c *Controller) error { return c.changeList(change, false) })
}

// changeList takes one step in a fleet. If byFiles is not set, an operator has asked for it, and so gives up the keys of a leaving server
// that is out.
func (c *Controller) changeList(step state.ListChange, byFiles bool) error {
	if step.Action == state.SetReplicas {
		return c.setReplicas(step)
	}
	var intent *state.ListChange
	var abandoned map[string]bool
	if !byFiles {
		intent, abandoned = &step, c.serversOut()
	}
	err := c.carryOut(&plannedMove{what: step.String(), intent: intent, plan: func() (*change, error) {
		list := c.list()
		for i, s := range list {
			if s.Weight == 0 { // it is about to leave
				list[i].Address = ""
				list[i].Replicas = ""
			}
		}
		next := c.layout()
		servers, joins, leaves, err := step.Apply(list)
		if err != nil {
			return nil, err
		}
		if next.Servers = servers; step.Action == state.Rehash {
			next.Hashing = step.Hashing
		}
		next.Vacated = slices.DeleteFunc(next.Vacated, func(i int) bool { return i == leaves })
		ch := &change{next: next, replaced: -1}
		if joins >= 0 {
			ch.joins, ch.replaced = []int{joins}, leaves
		}
		if step.Action == state.RemoveServer {
			err = c.mayRemove(leaves)
		}
		return ch, cmp.Or(c.checkValid(next), err, c.checkInUse(next, abandoned))
	}})
	if err == nil {
		c.set.Log.Info("the list of servers has changed", "pool", c.set.Pool, "change", step.Action, "node", step.Name, "servers", c.count())
	}
	return err
}

// changeListAtOnce gives a fleet another layout in one move, like Reach. The servers still join and leave one plan at a time.
func (c *Controller) changeListAtOnce(to state.Layout) error {
	return c.carryOut(&plannedMove{what: state.Differences(c.layout(), to), plan: func() (*change, error) {
		ch, err := c.changeTo(to, nil)
		if err == nil {
			ch.next.Order = nil // a plan only has the order of the slots
		}
		return ch, err
	}})
}

func (c *Controller) checkValid(next state.Layout) error {
	if _, err := c.owners.of(next); err != nil {
		return state.Refused("the list would be invalid: " + err.Error())
	}
	return nil
}

// isDone reports whether err is a Refusal that says that there is nothing to do.
func isDone(err error) bool {
	r := state.Refusal{}
	return errors.As(err, &r) && r.Done
}

// mayRemove returns an error if server i cannot be removed, because too many of the other servers are out. There are
// two reasons why enough servers must remain: proxies only serve the pool while they reach a majority of its servers,
// and a Controller that starts later trusts a view only if more than MaxOut(n) of the n servers have its marker.
func (c *Controller) mayRemove(i int) error {
	n, used, elsewhere := 0, 0, 0
	for k := range c.servers {
		s := &c.servers[k]
		switch {
		case k == i || s.Weight == 0:
			continue
		case s.state == up:
			used++
		case s.state == rerouted:
			elsewhere++
		}
		n++
	}
	if elsewhere > c.set.MaxOut(n) || c.servers[i].state == up && used < coordination.Majority(n) {
		step := "try again when more of them are back"
		if c.servers[i].state == up {
			step = "remove those that are out first"
		}
		return state.Refused(fmt.Sprintf("too few of the other nodes are in use (%d of %d): %s", used, n, step))
	}
	return nil
}
