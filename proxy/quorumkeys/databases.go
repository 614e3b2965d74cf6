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

// databaseOf returns the database in which a command works: the client's, unless a lock script selects another one.
func (c Client) databaseOf(name string, args [][]byte) int {
	own := c.s.Client().Database
	if name != "eval" && name != "evalsha" {
		return own
	}
	keys, ok := resp.ParseInteger(args[2]) // EVAL text numkeys key … argument …
	if !ok || keys < 0 || keys >= int64(len(args)-3) {
		return own
	}
	selected, ok := resp.ParseInteger(args[3+keys])
	if !ok || selected < 0 || selected > math.MaxInt32 || int(selected) == own {
		return own
	}
	var text []byte
	if name == "evalsha" {
		text = c.textOf(args[1])
	}
	if !scripts.LockSelects(args[1], text) {
		return own
	}
	return int(selected)
}

// namingDatabase returns the database whose names the keys get, for a result of databaseOf. The engine refuses a script that selects
// another one.
func (c Client) namingDatabase(selected int) int {
	if own := c.s.Client().Database; selected == own || !c.isListed(selected) {
		return own
	}
	return selected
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
