package move

import "slices"

// While a taker saves its copies, the Copier *rests*: it only notes which keys change. Otherwise, a snapshot could catch a key between
// the deletion of its earlier copy and its last piece.

// crowdedBytes is how much of maxDirty a rest may use. The remainder is for the changes while the Copier catches up.
const crowdedBytes = maxDirty / 4

// rest is the state of a Copier's rests.
type rest struct {
	// wanted is set from Rest until Resume. begun and crowded are State.Resting and State.Crowded.
	wanted, begun, crowded bool
	// torn has the indexes of the takers for which IsWhole returns false.
	torn []int
	// hasRested is set from the first rest on, and outdated once a key is copied again after that.
	hasRested, outdated bool
}

// Rest makes the Copier stop writing as soon as it is ready, see State.Resting.
func (c *Copier) Rest() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rest.wanted = true
}

// Resume ends a rest. The Copier is ready again once it has caught up.
func (c *Copier) Resume() {
	c.mu.Lock()
	c.rest.wanted, c.rest.begun, c.rest.crowded = false, false, false
	c.ready = false
	c.mu.Unlock()
	c.wakeUp()
}

// IsWhole reports whether each copy on a taker is a value that its key has had. The Copier must be resting.
func (c *Copier) IsWhole(server int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !slices.Contains(c.rest.torn, server)
}

// HasCopiedSinceRest reports whether a snapshot from a rest may lack changes that the Copier has brought since.
func (c *Copier) HasCopiedSinceRest() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rest.outdated
}

// noteCopy is called before changed keys are copied again.
func (c *Copier) noteCopy() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rest.outdated = c.rest.hasRested
}

// takeRest spends a moment of a rest, and reports false if none is due.
func (c *Copier) takeRest() bool {
	c.mu.Lock()
	due, begun := c.rest.wanted && c.ready, c.rest.begun
	c.rest.crowded = begun && c.dirtyBytes > crowdedBytes
	c.mu.Unlock()
	if !due {
		return false
	}
	if !begun {
		torn := c.findTorn()
		c.mu.Lock()
		c.rest.begun, c.rest.hasRested, c.rest.torn = c.failure() == nil, true, torn
		c.mu.Unlock()
	}
	c.tend()
	c.readReports()
	c.checkSuspects()
	c.host.World.Wait(c.ctx, c.host.World.Clock()+shortRound, c.wake)
	return true
}

// findTorn returns the takers of the keys that may have changed between two of their pieces.
func (c *Copier) findTorn() (takers []int) {
	c.barrier()
	for _, g := range c.givers {
		for key := range g.pieced {
			if to := c.destination(g, key); g.isDirty(key) && !slices.Contains(takers, to) {
				takers = append(takers, to)
			}
		}
	}
	return takers
}
