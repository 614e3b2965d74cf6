package move

import (
	"errors"
	"maps"
	"slices"
)

// ErrStrays means that a giver of a lossless job has a key that belongs there in neither layout. It would be deleted with the leftovers.
var ErrStrays = errors.New("a giver has strays")

// maxSuspects limits the names that wait for checkSuspects.
const maxSuspects = 1000

// suspect notes a key that a giver has listed or reported, if it would be a stray. Those of a server that is out do not count, because
// an operator has given that server up, and knows of them.
func (c *Copier) suspect(g *party, key string) {
	if !c.job.Lossless || Belongs(key, g.index, c.job.From) || Belongs(key, g.index, c.job.To) {
		return
	}
	if home := c.job.From([]byte(key)); home >= 0 && c.job.Servers[home].Out {
		return
	}
	if len(g.suspects) == maxSuspects {
		c.stopForStray(g, key)
		return
	}
	if g.suspects == nil {
		g.suspects = map[string]struct{}{}
	}
	g.suspects[key] = struct{}{}
}

// checkSuspects fails the job if one of these keys exists. A report can also be about a deletion. No reply may be pending.
func (c *Copier) checkSuspects() {
	var givers []*party
	keys := map[*party][]string{}
	for _, g := range c.givers {
		if len(g.suspects) > 0 {
			givers = append(givers, g)
			keys[g] = slices.Sorted(maps.Keys(g.suspects))
			clear(g.suspects)
		}
	}
	c.findDatabases(givers)
	for _, g := range givers {
		for _, database := range g.databases {
			for _, key := range keys[g] {
				g.sendIn(database, "TYPE", key)
			}
		}
		g.flush()
	}
	for _, g := range givers {
		for range g.databases {
			for _, key := range keys[g] {
				if g.expect("TYPE").text() != "none" {
					c.stopForStray(g, key)
				}
			}
		}
	}
}

func (c *Copier) stopForStray(g *party, key string) {
	g.stop(fail(ErrStrays, "node %q has strays, such as %s, which belong to other servers: see ringmain rehome", g.Name, named(key)))
}
