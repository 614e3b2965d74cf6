package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ringmain/router"
)

// Lists has the methods that a Controller needs to change the list of servers. Only a Controller that decides for several
// proxies can change the list. The World of such a Controller is a Coordinator, which also implements Lists.
type Lists interface {
	// Connect puts a new server into a server slot, so that later calls for this slot go to the new server. If to.Name is
	// "", the slot is empty from now on.
	Connect(server int, to Listed)
	// Announce tells all proxies which servers and which view will be used next, so that they stop using the places that
	// keys will leave. It returns when no proxy uses these places any more. World.Serve then completes the change, or
	// cancels it.
	Announce(servers []Use, view router.View)
	// CloseOlder closes old connections to a server: all connections for clients' commands that may have been opened before the
	// last change that gave keys to other servers.
	CloseOlder(server int) error
}

// ChangeList changes the list of servers. It returns when the new list is in use. A call of wake must make World.Wait
// return.
func (c *Controller) ChangeList(ctx context.Context, change ListChange, wake func()) error {
	return c.request(ctx, wake, func(c *Controller) error { return c.changeList(change) })
}

// changeList has up to three steps: a new server joins without keys, keys move to other servers, and a server without
// keys leaves. So at most one server joins or leaves in each step. This ensures that each majority before the step and
// each majority after it have at least one server in common.
func (c *Controller) changeList(change ListChange) error {
	if _, _, _, err := change.Apply(c.list()); isDone(err) {
		return err
	}
	lists, err := c.mayChangeList()
	if err != nil {
		return err
	}
	next, joins, leaves, err := change.Apply(c.list()) // again, because mayChangeList has completed earlier removals
	if err != nil {
		return err
	}
	if _, err := c.set.Owner(next); err != nil {
		return refusal("the list would be invalid: " + err.Error())
	}
	if change.Action == RemoveServer {
		if err := c.mayRemove(leaves); err != nil {
			return err
		}
	}
	if joins >= 0 {
		if err := c.join(lists, joins, next[joins], leaves); err != nil {
			return err
		}
	}
	if err := c.giveKeys(lists, next, joins, leaves); err != nil {
		if joins >= 0 {
			c.removeServer(joins)
		}
		return fmt.Errorf("the list was not changed: %w", err)
	}
	if leaves >= 0 {
		c.removeServer(leaves)
	}
	c.set.Log.Info("the list of servers has changed", "pool", c.set.Pool, "change", change.Action, "node", change.Name, "servers", c.count())
	if joins >= 0 && c.servers[joins].unknownData {
		return fmt.Errorf("the list has changed, but node %q is not in use yet: it %s", change.Name, c.servers[joins].reason)
	}
	return nil
}

// isDone reports whether err is a Refusal that says that there is nothing to do.
func isDone(err error) bool {
	r := Refusal{}
	return errors.As(err, &r) && r.Done
}

// mayChangeList returns an error if the list cannot be changed now. It first removes servers without keys. They are still
// in the list if an earlier change was not completed.
func (c *Controller) mayChangeList() (Lists, error) {
	lists, ok := c.world.(Lists)
	if !ok {
		return nil, refusal("the list of servers is in the configuration of this proxy")
	}
	if c.ended != "" {
		return nil, refusal("the list cannot be changed, because rerouting has ended: " + c.ended + "; correct this, then restart Ringmain")
	}
	for i := range c.servers {
		if s := &c.servers[i]; s.mustLeave() {
			c.removeServer(i)
		} else if s.state == up && s.leftovers {
			return nil, refusal(fmt.Sprintf("server %q still has copies of keys that an earlier change gave to other servers. Ringmain is deleting them: try again later", s.Name))
		}
	}
	return lists, nil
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
	if elsewhere > c.set.MaxOut(n) || c.servers[i].state == up && used < majority(n) {
		step := "try again when more of them are back"
		if c.servers[i].state == up {
			step = "remove those that are out first"
		}
		return refusal(fmt.Sprintf("too few of the other servers are in use (%d of %d): %s", used, n, step))
	}
	return nil
}

// list returns all servers. The index of a server is its slot.
func (c *Controller) list() (list []Listed) {
	for i := range c.servers {
		list = append(list, c.servers[i].Listed)
	}
	return list
}

// mustLeave reports whether the server must leave the list, because it has no keys. This happens if a change of the list
// was not completed.
func (s *server) mustLeave() bool { return s.Name != "" && s.Weight == 0 }

// join puts a new server into the list, without keys. replaced is the slot of the server that it replaces, or -1. The new server
// is emptied, unless it replaces a server and has a copy of the pool's data: see joinWithData.
func (c *Controller) join(lists Lists, i int, new Listed, replaced int) error {
	if i == len(c.servers) {
		c.mu.Lock()
		c.servers, c.latest, c.reports = append(c.servers, server{}), append(c.latest, report{}), append(c.reports, report{})
		c.mu.Unlock()
	}
	new.Weight = 0
	c.latest[i] = report{}
	c.servers[i] = server{state: unserved}
	lists.Connect(i, new)
	g, err := c.mayJoin(i, new, replaced)
	if err != nil {
		lists.Connect(i, Listed{})
		return err
	}
	c.servers[i] = server{Listed: new, state: unserved, reason: unused, since: c.world.Now()}
	lists.Announce(c.serverUses(), c.view())
	if replaced >= 0 && c.joinWithData(i, g, replaced) {
		c.serve()
		return nil
	}
	c.serve()
	if c.bringBack(i) {
		return nil
	}
	reason := c.servers[i].trouble
	c.removeServer(i)
	return fmt.Errorf("the server at %s cannot be used: %s. Check it with ringmain check --servers", new.Address, reason)
}

// joinWithData prepares a server that has the data of the server in the slot replaced. If it has every write, it is in use from
// now on. Otherwise, it waits for an operator. The result is false if the server is empty, or has data from an earlier time in the pool.
func (c *Controller) joinWithData(i int, g *findings, replaced int) bool {
	s, old := &c.servers[i], &c.servers[replaced]
	switch {
	case old.state == up && c.continues(s.Address, g.runID, old.Address, old.runID):
		s.state, s.reason, s.runID, s.marker = up, "is in use", g.runID, unknownMarker
		s.dirty = true // it has the refuge of the replaced server
	case g.runID != old.runID && (!g.data || !g.marked || g.wasAt(s.Address)):
		return false
	case old.state == up:
		_ = c.doubtValues(i, unprovenCopy) // changeList reports it
	default:
		_ = c.doubtValues(i, "replaces a server that was out of use, and clients may have written its keys elsewhere")
	}
	delete(c.known, c.member(i))
	return true
}

// mayJoin examines a new server before any proxy knows it. It returns an error if the server cannot join. replaced has the same
// meaning as in join.
func (c *Controller) mayJoin(i int, new Listed, replaced int) (*findings, error) {
	g, err := c.examine(i)
	if err != nil {
		return nil, refusal(fmt.Sprintf("the server at %s cannot be used: %v. Check that it runs and accepts Ringmain's login", new.Address, err))
	}
	for k := range c.servers {
		if s := &c.servers[k]; s.Name != "" && s.runID == g.runID {
			if k == replaced {
				return g, nil
			}
			return nil, refusal(fmt.Sprintf("the server at %s is server %q: correct the address", new.Address, s.Name))
		}
	}
	switch {
	case c.set.Ask != nil && c.set.Ask(new.Address).Replica:
		return nil, refusal(fmt.Sprintf("the server at %s is a replica: promote it first, with FAILOVER on its primary", new.Address))
	case !g.data, c.known[memberOf(new)], g.wasAt(new.Address), g.marked && replaced >= 0:
		return g, nil
	}
	return nil, refusal(fmt.Sprintf("the server at %s holds data that is not known to be this pool's. If nobody needs it, delete it first (FLUSHALL)", new.Address))
}

// giveKeys brings a new list into force, which decides on which server each key is. It copies no data. Servers that are not
// in the new list keep their slots, but have no keys any more. After an error, the previous list is in force again.
// joins and leaves are the slots of the servers that join and leave, or -1.
func (c *Controller) giveKeys(lists Lists, next []Listed, joins, leaves int) error {
	before := slices.Clone(c.servers)
	c.epoch++
	for i := range c.servers {
		s := &c.servers[i]
		s.leftovers = s.leftovers || s.Weight > 0 && s.state == up
		s.cleaning = nil // with the new list, different keys are leftovers
		// With the new list, some rerouted keys belong in the refuge of another server. So the refuges that were used
		// until now may keep old copies of these keys.
		s.dirty = s.dirty || s.refugeUsed
		s.Weight = next[i].Weight
		if s.Weight > 0 {
			s.Name = next[i].Name
		}
	}
	lists.Announce(c.serverUses(), c.view())
	var err error
	if joins >= 0 && !c.known[c.member(joins)] {
		err = c.handOver(lists, joins, leaves)
	} else {
		err = c.markOthers(-1, c.epoch)
	}
	if err != nil {
		c.cancelGiveKeys(before)
		return err
	}
	c.serve()
	c.cleanRefuges()
	return nil
}

// handOver writes the markers for a move to a server that joinWithData has prepared. No proxy uses the replaced server any more.
// This server gets no marker, because it may be a replica by now.
func (c *Controller) handOver(lists Lists, i, replaced int) error {
	s, old := &c.servers[i], &c.servers[replaced]
	if s.state != up {
		return c.markOthers(replaced, c.epoch)
	}
	if err := lists.CloseOlder(i); err != nil { // writes to the old address may still be on their way to the same process
		return err
	}
	if !c.continues(s.Address, s.runID, old.Address, old.runID) {
		return fmt.Errorf("the server at %s %s", s.Address, unprovenCopy)
	}
	if err := c.markOthers(replaced, c.epoch); err != nil {
		return err
	}
	c.known[c.member(i)] = true             // not earlier: after a failure, its marker must not show it as a former server, which is emptied
	old.leftovers, old.dirty = false, false // it can be the same process
	c.log(i).Info("server has a new address, and keeps its data")
	return nil
}

// cancelGiveKeys brings the previous list into force again. before has the servers with their previous names and weights.
func (c *Controller) cancelGiveKeys(before []server) {
	for i := range c.servers {
		s, old := &c.servers[i], &before[i]
		s.Listed, s.leftovers, s.dirty = old.Listed, old.leftovers, old.dirty
	}
	c.epoch++
	c.serve()
}

// removeServer removes a server without keys from the list.
func (c *Controller) removeServer(i int) {
	gone := c.servers[i]
	c.servers[i] = server{state: unserved}
	lists := c.world.(Lists)
	lists.Announce(c.serverUses(), c.view())
	c.serve()
	lists.Connect(i, Listed{})
	c.set.Log.Info("server has left the list", "pool", c.set.Pool, "node", gone.Name, "address", gone.Address)
}
