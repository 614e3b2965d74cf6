package topology

// cleanRefuges flushes the dirty refuges of all servers in use. A fleet learns of them from a single plan, because each plan
// goes to the store and to every server.
func (c *Controller) cleanRefuges() {
	flushed := false
	for i := range c.servers {
		s := &c.servers[i]
		switch {
		case s.state != up || !s.dirty:
		case c.cleanRefuge(i):
			flushed = true
		case c.set.Shared:
			s.retry = c.world.Now().Add(c.set.Interval) // or settle would begin a round for each server that fails
		}
	}
	if flushed && c.set.Shared {
		c.serve()
	}
}

// cleanRefuge flushes the refuge of a server, and reports whether it has succeeded. A sole proxy uses the refuge again at once.
func (c *Controller) cleanRefuge(i int) bool {
	s := &c.servers[i]
	var err error
	if c.set.Shared { // close the connections of other proxies first, because a proxy that was suspended can still send commands to the refuge
		err = c.killConns(i, c.set.Refuge)
	}
	if err == nil {
		err = c.flushRefuge(i, c.markerOf(i, c.epoch))
	}
	if err != nil {
		c.log(i).Debug("the refuge of a server is not flushed yet", "cause", err)
		return false
	}
	c.log(i).Info("the refuge of a server is flushed", "reason", "its rerouted keys may have other servers now")
	s.dirty, s.refugeUsed = false, false
	if !c.set.Shared {
		c.serve()
	}
	return true
}
