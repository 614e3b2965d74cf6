package topology

// dirtyRefuges returns the servers in use whose refuges are dirty.
func (c *Controller) dirtyRefuges() (slots []int) {
	for i := range c.servers {
		if s := &c.servers[i]; s.state == up && s.dirty {
			slots = append(slots, i)
		}
	}
	return slots
}

// cleanRefuge flushes the refuge of a server, and reports whether it has succeeded. The caller must commit that.
func (c *Controller) cleanRefuge(i int) bool {
	var err error
	if c.agreement.terms().stragglers {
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
	c.servers[i].dirty = false
	c.servers[i].refugeUsed = false
	return true
}
