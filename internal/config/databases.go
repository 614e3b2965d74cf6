package config

import (
	"fmt"
	"maps"
	"slices"

	"ringmain/router"
)

// DatabaseSet returns Databases as a set.
func (c *Config) DatabaseSet() router.Databases { return router.NewDatabases(c.Databases...) }

// Refuges returns the refuges on each server of the pool. It is zero unless the pool reroutes.
func (p *Pool) Refuges() router.Refuges {
	if !p.Reroutes() {
		return router.Refuges{}
	}
	return router.Refuges{Main: p.RefugeDatabase, Databases: p.Databases}
}

// databases checks the setting databases, and that each cache has room for their refuges.
func (v *validator) databases(c *Config) {
	if len(c.Databases) == 0 {
		return
	}
	before := len(v.problems)
	for i, database := range c.Databases {
		path := fmt.Sprintf("databases[%d]", i)
		inRange(v, path, database, 0, router.MaxDatabase)
		if slices.Index(c.Databases, database) < i {
			v.problem(path, "database %d is listed twice", database)
		}
		if len(v.problems) > before {
			return
		}
	}
	if !slices.Contains(c.Databases, 0) {
		v.problem("databases", "must include 0, in which each connection begins, as in [0, %d]", c.Databases[0])
		return
	}
	highest := slices.Max(c.Databases)
	least := highest + len(c.Databases)
	for _, name := range slices.Sorted(maps.Keys(c.Pools)) {
		if p := c.Pools[name]; p != nil && p.Reroutes() && highest > 0 && p.RefugeDatabase < least {
			v.problem("databases", "need %d refuges above database %d, but pools.%s.refuge_database is %d: list fewer or lower databases, "+
				"or set it to %d and give the servers at least %d databases", len(c.Databases), highest, name, p.RefugeDatabase, least, least+1)
		}
	}
}
