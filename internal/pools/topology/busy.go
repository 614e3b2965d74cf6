package topology

// mustWait reports whether requests must stay in the queue because a server is busy. This includes requests that arrive right
// after the call.
func (c *Controller) mustWait() bool {
	c.mu.Lock()
	none := len(c.requests) == 0
	c.mu.Unlock()
	return c.set.Busy != nil && (none || c.findsBusy())
}

// findsBusy reports whether a server is busy, see Settings.Busy. It first waits for an answer from each server in use, so that a
// slow command that has just begun is either over or known.
func (c *Controller) findsBusy() bool {
	if c.set.Busy == nil {
		return false
	}
	for i := range c.servers {
		if c.servers[i].state == up && !c.set.Busy() {
			_, _ = c.runID(i) // an error is a matter for the health checks
		}
	}
	return c.set.Busy()
}
