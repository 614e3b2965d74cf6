package simtest

// lockScriptMutants break the rules by which a lock script is recognised, and gets its database.
func lockScriptMutants() []unitMutant {
	const (
		names     = "consensus/lock/scripts/names.go"
		scope     = "consensus/lock/scripts/scope.go"
		databases = "../proxy/quorumkeys/databases.go"
		accepted  = "TestVariablesMayNameKeysAndArguments"
		refused   = "TestVariablesThatChangeTheMeaningAreRefused"
		scopes    = "TestNormalFormFollowsTheScopesOfLua"
		selects   = "../proxy/TestLockScriptThatSelectsAListedDatabaseGetsItsKeys"
	)
	return []unitMutant{
		{"an alias may be assigned", names, "case «d.variables[i].assigned»:", "false", scopes, "an assigned variable: "},
		{"an alias may stand beside other variables", names, "if «len(d.values) != len(d.variables)» {", "len(d.values) > len(d.variables)",
			scopes, "a variable without a value: "},
		{"an alias may name a local table", names, "case «local == nil» &&", "true", refused, "of a hidden table: "},
		{"an alias may name any table", names, `«(value[0].is("KEYS") || value[0].is("ARGV"))»`, "true", refused, "of another table: "},
		{"an alias may begin an expression", names, "return «len(value) == 4» &&", "len(value) >= 4", refused, "more than an element: "},
		{"an alias may have any index", names, `«strings.Trim(value[2].text, "0123456789") == ""»`, "true", refused, "a malformed index: "},
		{"an alias has no second name", names, "case «len(value) == 1» &&", "false", accepted, "a second name: "},
		{"all variables have one number", names, "strconv.Itoa(«numbered»)", "0", scopes, "two variables: "},
		{"a variable outlasts its block", scope, "b.visible = «outer»\n", "append(outer, b.visible[len(outer):]...)", scopes, "the end of a block: "},
		{"a loop does not declare its variables", scope, "b.visible = «append(b.visible, own...)»", "outer", scopes, "a loop variable: "},
		{"an outer variable hides an inner one", scope, "b.visible = «append(b.visible, variables...)»", "append(variables[:len(variables):len(variables)], b.visible...)",
			accepted, "a hidden one: "},
		{"the key of a table is a variable", scope, `if «b.peek(1).is("=")» {`, "false", scopes, "the key of a table: "},
		{"a script may have any number of variables", scope, "«b.declared > maxVariables»", "false", refused, "more than Lua permits: "},
		{"a script may go on after its end", scope, "if b.failed || «b.at < len(tokens)» {", "false", "TestTextAfterTheLastStatementIsNoScript", "has a normal form"},
		{"a command may have foreign letters", "consensus/lock/scripts/normal.go", "if «len(upper) != len(s)» {", "false",
			"TestSimilarScriptsAreNotRecognised", "is recognised as extend"},

		{"a script gets the locks of another database", "consensus/lock/script.go", "«int64(database) != selected»", "database < 0",
			"TestScriptThatSelectsADatabaseOnlyGetsItsLocks", "lock:b in database 7"},
		{"a script selects an unlisted database", databases, "«!c.isListed(selected)»", "false", selects, "db2:lock:x"},
		{"any script selects a database", databases, "«!scripts.LockSelects(args[1], text)»", "false", selects, "6c4a 1 __ringmain:db1"},
		{"a tenant's script selects a database", "../proxy/scripts/locks.go", "&& «!entry.Selects»", "true",
			"../proxy/TestTenantRunsNoLockScriptThatSelectsADatabaseOnAPool", "NOSCRIPT"},
		{"a known digest waits for the pool", "../proxy/recall.go", "«scripts.IsListedLock(digest)»", "false",
			"../proxy/TestKnownDigestOnALockDoesNotWaitForThePool", "lock:x: waits is true"},
	}
}
