package topology

import (
	"fmt"
	"slices"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
	"ringmain/router"
)

// A cache has a refuge for each database that it reroutes. This file claims and releases the further ones, see "Further databases" in
// DESIGN.md.

// refuges returns the refuges of the present layout.
func (c *Controller) refuges() router.Refuges { return c.refugesFor(c.hashing.Databases) }

func (c *Controller) refugesFor(d router.Databases) router.Refuges {
	return router.Refuges{Main: c.set.Refuge, Databases: d}
}

// furtherRefuges returns all refuges but the main one.
func (c *Controller) furtherRefuges() []int {
	return slices.DeleteFunc(c.refuges().List(), c.refugesFor(0).Has)
}

// claimedOn returns the refuges that a server's marker claims, or else only the main one.
func (c *Controller) claimedOn(g *findings) router.Refuges {
	if claimed := c.refugesFor(g.marker.Databases); claimed.Fit() {
		return claimed
	}
	return c.refugesFor(0)
}

// flushFormerRefuges flushes the refuges that only the marker of an arriving server claims, because clients can select them now.
func (c *Controller) flushFormerRefuges(i int, g *findings) error {
	for _, refuge := range slices.DeleteFunc(c.claimedOn(g).List(), c.refuges().Has) {
		if err := c.flushFurtherRefuge(i, refuge); err != nil {
			return err
		}
	}
	return nil
}

// databasesOf returns the databases with which a start serves a recorded layout. Its own only hold with the same main refuge.
func (u *startup) databasesOf(recorded state.Layout) router.Databases {
	c := u.c
	if c.set.Previous != nil && c.set.Previous.unmarked || !c.refugesFor(recorded.Databases).Fit() {
		return c.set.Hashing.Databases
	}
	return recorded.Databases
}

// setDatabases changes which databases the cache reroutes, in a task's turn. No key moves. After an error, they stay as they are.
func (c *Controller) setDatabases(next router.Databases) error {
	was := c.refuges()
	if next == was.Databases {
		return nil
	}
	added := slices.DeleteFunc(c.refugesFor(next).List(), was.Has)
	err := c.maySetDatabases(next)
	if err == nil {
		err = c.checkEmpty(added) // so that a refusal disconnects no client
	}
	if err == nil {
		err = c.switchDatabases(next, added)
	}
	if err != nil {
		return fmt.Errorf("the rerouted databases cannot change to %v: %w", next, err)
	}
	c.set.Log.Info("the pool reroutes other databases", "pool", c.set.Pool, "databases", next.String(), "refuges", c.refuges().List())
	return nil
}

// maySetDatabases returns an error unless all refuges are empty, and all proxies can follow.
func (c *Controller) maySetDatabases(next router.Databases) error {
	switch {
	case !c.refugesFor(next).Fit():
		return state.Refused("their refuges need a higher refuge_database")
	case c.frozen:
		return state.Refused(frozenReason)
	}
	c.agreement.flushRefuges(c.dirtyRefuges())
	for i := range c.servers {
		if s := &c.servers[i]; s.Name != "" && (s.state != up || s.dirty) {
			return state.Refused(fmt.Sprintf("all nodes must be in use, but node %q is not: bring it back, or remove it", s.Name))
		}
	}
	if c.hashing.Databases != 0 {
		return nil
	}
	found, err := c.agreement.findOutsiders()
	if len(found) > 0 { // their clients could select a refuge
		return state.Refused(advice.DescribeOutsiders(found) + ". " + advice.OutsiderAdvice)
	}
	return err
}

// checkEmpty returns an error unless some future refuges are empty on all servers.
func (c *Controller) checkEmpty(refuges []int) error {
	for _, i := range c.inUse() {
		for _, refuge := range refuges {
			keys, err := c.callInteger(i, refuge, "DBSIZE")
			if err != nil {
				return c.aboutNode(i, err)
			}
			if keys > 0 {
				return state.Refused(fmt.Sprintf("database %d would become a refuge, but has %s on node %q: move or delete its keys",
					refuge, wording.Count(int(keys), "key"), c.servers[i].Name))
			}
		}
	}
	return nil
}

// switchDatabases announces the databases, claims the added refuges, and serves the result. The epoch stays, so a start trusts each
// server whether or not it has got its new marker.
func (c *Controller) switchDatabases(next router.Databases, added []int) error {
	was := c.hashing.Databases
	c.hashing.Databases = next
	err := c.claim(added)
	if err != nil {
		c.hashing.Databases = was
		_ = c.markAll() // inspect tries again
	}
	c.serve()
	return err
}

// claim keeps clients from the added refuges, and writes the markers if these are still empty then.
func (c *Controller) claim(added []int) error {
	if err := c.announce(); err != nil {
		return err
	}
	for _, i := range c.inUse() {
		if err := c.world.CloseOlder(i); err != nil {
			return c.aboutNode(i, err)
		}
	}
	if err := c.checkEmpty(added); err != nil {
		return err
	}
	return c.markAll()
}
