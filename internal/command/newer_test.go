package command

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// newerServers are the servers that the tests run besides Redis 7.0. Rows of the table with the given product must have
// exactly the same COMMAND INFO as the server. For valkey-9, no rows are compared exactly, because the pinned
// version may be raised before the table follows.
var newerServers = []struct {
	name    string
	product string
}{
	{"redis-8", ""},
	{"valkey-8", "Valkey"},
	{"valkey-9", "none"},
}

// newerThan70 reports whether Redis 7.0 does not have the command.
func newerThan70(c *Command) bool {
	return c.Product != "" || versionNumber(c.Since) >= versionNumber("7.1.0")
}

// arities70 has the arities of Redis 7.0 for commands that accept more arguments in newer
// versions. The table has the newer arity, since servers check the arguments themselves.
var arities70 = map[string]int{"zrank": 3, "zrevrank": 3, "sismember": 3, "move": 3}

// describedLoosely reports whether servers describe the command less exactly than their
// documentation. All commands on vector sets have the same flags for their key, and no arity.
func describedLoosely(c *Command) bool { return c.Group == "vector-set" }

func TestRowsAgreeWithNewerServers(t *testing.T) {
	tier.All(t, "needs newer servers")
	tested := map[string]bool{}
	for _, newer := range newerServers {
		t.Setenv(redistest.Variable, newer.name)
		server := startRealServer(t)
		for _, name := range server.commands() {
			name = strings.ToLower(name)
			c := ByName([]byte(name))
			if c == nil {
				if newer.name != "valkey-9" {
					t.Errorf("%s: %s is missing from the table", newer.name, name)
				}
				continue
			}
			tested[name] = true
			if newerThan70(c) && c.Product == newer.product && !describedLoosely(c) {
				compareInfo(t, server, c, false)
			}
			theirs := Learn(name, []byte(server.do("COMMAND", "INFO", name)))
			if theirs == nil {
				t.Errorf("%s: Learn does not understand the description of %s", newer.name, name)
				continue
			}
			compareRouting(t, newer.name, c, theirs)
		}
	}
	for i := range table {
		if c := &table[i]; newerThan70(c) && c.Product != Own && c.Untested == tested[c.Name] {
			t.Errorf("%s: Untested is %v, but one of the servers has the command: %v", c.Name, c.Untested, tested[c.Name])
		}
	}
}

// compareRouting compares the fields that decide where a command goes and who can use it.
func compareRouting(t *testing.T, server string, c, theirs *Command) {
	t.Helper()
	if c.Policy == Refused || c.Policy == Local {
		return
	}
	if got, want := c.Flags&(Write|ReadOnly), theirs.Flags&(Write|ReadOnly); got != want {
		t.Errorf("%s: %s has the flags %b, want %b", server, c.Name, got, want)
	}
	// The table may accept more arguments than the server, which checks them itself, but not fewer.
	acceptsAll := c.Arity == theirs.Arity || c.Arity < 0 && -c.Arity <= abs(theirs.Arity)
	if !describedLoosely(c) && !acceptsAll {
		t.Errorf("%s: %s has arity %d, want %d", server, c.Name, c.Arity, theirs.Arity)
	}
	special := func(s KeySpec) bool {
		return s.Find == FindUnknown || s.Keyword != "" || s.Flags&(KeyNot|KeyIncomplete) != 0
	}
	if slices.ContainsFunc(c.Keys, special) { // the table is more exact than Learn
		return
	}
	same := slices.EqualFunc(c.Keys, theirs.Keys, func(a, b KeySpec) bool {
		return a.Begin == b.Begin && a.Find == b.Find && a.Last == b.Last && a.Step == b.Step && a.Count == b.Count && a.First == b.First
	})
	if !same {
		t.Errorf("%s: %s has the keys %+v, want %+v", server, c.Name, c.Keys, theirs.Keys)
	}
}
