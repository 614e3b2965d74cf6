package topology

// mustWait reports whether requests must stay in the queue because a change is in progress, or a server is busy. This includes requests that arrive right
// after the call.
func (c *Controller) mustWait() bool {
	c.mu.Lock()
	none := len(c.requests) == 0
	c.mu.Unlock()
	return c.changing || c.set.Busy != nil && (none || c.findsBusy())
}

// findsBusy reports whether a server in use does not answer because it is busy, see Settings.Busy. It asks each server, so a slow
// command that has just begun is either over or known by then, and a proxy that is itself slow delays nothing.
func (c *Controller) findsBusy() bool {
	if c.set.Busy == nil {
		return false
	}
	for i := range c.servers {
		if c.servers[i].state != up {
			continue
		}
		if _, err := c.call(i, c.set.Refuge, "GET", MarkerKey); err != nil && c.set.Busy() {
			return true
		}
	}
	return false
}
