package quorumkeys

import (
	"fmt"
	"slices"

	"ringmain/internal/dbkey"
	"ringmain/proxy/session"
)

// inListedDatabase reports whether the client's database has locks and counters. In any other one, their keys are refused, and never
// ordinary. So proxies need not agree on the databases, and one whose file lacks some can take them from a cache's plan.
func (c Client) inListedDatabase() bool {
	database := c.s.Client().Database
	return c.s.Loop.Databases.Has(database) || c.s.Servers().Snapshot().Reroutes(c.s.Scope(), database)
}

// unlistedDatabase returns the reason for an error if inListedDatabase is false.
func (c Client) unlistedDatabase() string {
	listed := "database 0"
	if c.s.Loop.Databases != 0 {
		listed = "the databases " + c.s.Loop.Databases.String()
	}
	return fmt.Sprintf("such keys exist in %s only, and the client has selected another one: add %d to Ringmain's setting `databases`, or to --databases",
		listed, c.s.Client().Database)
}

// withNames returns a call whose keys are replaced by their names in a database. It leaves the client's arguments as they are.
func withNames(call session.QuorumCall, database int) session.QuorumCall {
	if database == 0 {
		return call
	}
	args := slices.Clone(call.Args)
	for _, i := range call.Keys {
		args[i] = dbkey.Name(database, call.Args[i])
	}
	call.Args = args
	return call
}
