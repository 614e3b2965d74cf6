package move

import "slices"

// copyDirty copies the keys that have changed so far, except for the latest keep ones of each giver, and those that it puts off.
func (c *Copier) copyDirty(keep int) {
	c.soilUnheard()
	c.readReports()
	c.checkSuspects()
	left := make([]int, len(c.givers))
	for n, g := range c.givers {
		left[n] = max(0, len(g.queue)-keep)
	}
	for c.failure() == nil && slices.ContainsFunc(left, func(keys int) bool { return keys > 0 }) {
		batch := c.dirtyBatch(left)
		var changes []changedKeys
		for n, g := range c.givers {
			taken := min(left[n], batch)
			left[n] -= taken
			if keys := c.takeDirty(g, taken); len(keys) > 0 { // first, so that a change during the read counts
				changes = append(changes, changedKeys{g, keys})
			}
		}
		if len(changes) > 0 {
			c.noteCopy()
			c.noteHeavy(c.copyKeys(c.inspectChanges(changes)))
		}
	}
	c.copyLarge()
}

// dirtyBatch returns how many names a step may take from each giver. left has how many wait. A name is a key in each database.
func (c *Copier) dirtyBatch(left []int) int {
	databases := 0
	for n, g := range c.givers {
		if left[n] > 0 {
			databases += max(1, len(g.databases))
		}
	}
	return min(c.stepKeys(1), MaxBatch, max(1, maxStep/databases))
}

// changedKeys has names that a giver has reported.
type changedKeys struct {
	from *party
	keys []string
}

// takeDirty marks the first n keys in the queue of a giver as clean, and returns them. Those that are put off go to its end instead.
func (c *Copier) takeDirty(g *party, n int) (keys []string) {
	first := g.queue[:n]
	g.queue = g.queue[n:]
	for _, key := range first {
		if c.putsOff(g, key) {
			g.queue = append(g.queue, key)
			continue
		}
		delete(g.dirty, key)
		c.dirtyBytes -= len(key) + nameCost
		keys = append(keys, key)
	}
	return keys
}

// inspectChanges is inspect for changed keys. Reports name no database, so it looks in all that have keys now. It must ask for these
// after takeDirty, because until then, further reports of these names were dropped as known.
func (c *Copier) inspectChanges(changes []changedKeys) (items []*item) {
	for _, changed := range changes {
		for _, database := range changed.from.databases {
			items = append(items, c.itemsOf(changed.from, database, changed.keys)...)
		}
	}
	c.askForTypes(items)
	for _, changed := range changes {
		changed.from.send("INFO", "keyspace")
	}
	c.flushAll()
	c.readTypes(items)
	var elsewhere []*item
	for _, changed := range changes {
		for _, database := range c.readDatabases(changed.from) {
			elsewhere = append(elsewhere, c.itemsOf(changed.from, database, changed.keys)...)
		}
	}
	c.inspect(elsewhere)
	return append(items, elsewhere...)
}
