package quorumkeys

import (
	"fmt"
	"math"
	"slices"

	"ringmain/internal/dbkey"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// inListedDatabase reports whether the client's database has locks and counters. In any other one, their keys are refused, and never
// ordinary. So proxies need not agree on the databases, and one whose file lacks some can take them from a cache's plan.
func (c Client) inListedDatabase() bool { return c.isListed(c.s.Client().Database) }

func (c Client) isListed(database int) bool {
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

// databaseOf returns the database of a call's keys: the client's, unless a lock script selects another listed one. The engine refuses
// a script that selects any other.
func (c Client) databaseOf(call session.QuorumCall) int {
	own := c.s.Client().Database
	first := 3 + len(call.Keys) // the first argument of a script: EVAL text numkeys key …
	if call.Name != "eval" && call.Name != "evalsha" || first >= len(call.Args) {
		return own
	}
	selected, ok := resp.ParseInteger(call.Args[first])
	if !ok || selected < 0 || selected > math.MaxInt32 || int(selected) == own || !c.isListed(int(selected)) || !scripts.LockSelects(call.Args[1], call.Text) {
		return own
	}
	return int(selected)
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
