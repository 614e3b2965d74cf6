package move

import (
	"slices"
	"strconv"
	"time"
)

// position is how far the scan of a giver has got. The reply to its next SCAN is on its way.
type position struct {
	*party
	left   []int // databases
	cursor string
}

func (at *position) ask(count int) {
	at.enter(at.left[0])
	at.sendAhead("SCAN", at.cursor, "COUNT", strconv.Itoa(count))
}

// scan copies all moving keys once. Each step takes a page from as many givers as it needs, in turn. These look for their next keys
// during the steps of the others.
func (c *Copier) scan() {
	c.findDatabases(c.givers)
	var open []*position
	for _, g := range c.givers {
		if len(g.databases) > 0 {
			at := &position{g, slices.Clone(g.databases), "0"}
			at.ask(c.host.Board.Batch())
			open = append(open, at)
		}
	}
	checked := c.host.World.Clock()
	for cost := 1.0; len(open) > 0 && c.failure() == nil; {
		wanted := c.stepKeys(cost)
		page := c.share(wanted, len(open))
		turn := open[:min(len(open), (wanted+page-1)/page)]
		cost = c.copyPages(turn)
		open = open[len(turn):]
		for _, at := range turn {
			if len(at.left) > 0 {
				at.ask(page)
				open = append(open, at)
			}
		}
		c.weight = 0
		c.copyDirty(deferredKeys / len(c.givers))
		c.weight = 1
		if now := c.host.World.Clock(); now-checked > time.Second {
			checked = now
			c.checkEvictions()
		}
		c.tend()
	}
}

// copyPages copies the moving keys in the next page of each giver. It returns the work for each key that it has examined.
func (c *Copier) copyPages(turn []*position) (cost float64) {
	var items []*item
	examined := 0
	for _, at := range turn {
		cursor, keys := at.mustPage("SCAN", at.check("SCAN", at.takeAhead()))
		examined += len(keys)
		keys = slices.DeleteFunc(keys, func(key string) bool { return !c.moves(at.party, key) })
		items = append(items, c.itemsOf(at.party, at.left[0], keys)...)
		if at.cursor = cursor; cursor == "0" {
			at.left = at.left[1:]
		}
	}
	c.host.Board.Update(func(s *Status) { s.Examined += int64(examined) })
	cost = ExamineCost + float64(len(items))/float64(max(1, examined))
	c.inspect(items)
	c.copyKeys(items)
	c.copyLarge()
	c.spend(float64(examined) * ExamineCost)
	return cost
}

// findDatabases adds the databases that have keys now to those of some givers.
func (c *Copier) findDatabases(givers []*party) {
	sendAll(givers, "INFO", "keyspace")
	for _, g := range givers {
		c.readDatabases(g)
	}
}

// readDatabases takes the reply to INFO keyspace. It adds the databases that have keys to those of a giver, and returns the new ones.
func (c *Copier) readDatabases(g *party) (added []int) {
	numbers, _ := Databases(g.expectInfo(), c.job.Refuges...)
	added = slices.DeleteFunc(numbers, func(database int) bool { return slices.Contains(g.databases, database) })
	g.databases = append(g.databases, added...)
	return added
}
