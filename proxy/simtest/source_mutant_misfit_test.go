package simtest

// misfitMutants break the rules by which operators learn of refused commands, and of locks in a cache.
func misfitMutants() []unitMutant {
	const (
		list     = "consensus/misfit/list.go"
		suggest  = "consensus/misfit/suggest.go"
		findings = "admin/findings/misfits.go"
		cached   = "../proxy/quorumkeys/cached_locks.go"
		patterns = "TestSuggestedPatternTakesLocksButNoCachedValues"
		levels   = "TestRefusalsAreOnlyAWarningWhileTheyGoOn"
		noticed  = "../proxy/TestOnlyLockScriptsInACacheBesideAQuorumSuggestAPattern"
	)
	return []unitMutant{
		{"each refusal is logged", list, "«age-reported < int64(ReportInterval)» ||", "false", "TestSourceIsReportedOncePerIntervalWithItsLatestExample", "the reports"},
		{"a misfit never ends", list, "return «now.Sub(e.latest()) >= Memory»", "false", "TestSourceEndsAfterItsLatestCommandAndThenBeginsAnew", "another time"},
		{"misfits have no limit", list, "«others < MaxSources»", "others >= 0", "TestFullListIgnoresNewSourcesUntilOneEnds", "is reported"},
		{"a new refusal goes unnoticed", "consensus/misfit/error.go", "return «Other»", "None", "TestOnlyRefusalsHaveACause", "something new"},
		{"an application named lock loses its cache", suggest, "|| «namesApplication(rest)» {", "false", patterns, "my_lock_database"},
		{"a suggestion keeps the stars of a key", suggest, `«"[" + text[:size] + "]"»`, "text[:size]", patterns, "a*[b]"},
		{"typos are a warning", findings, "«s.Count >= minRefusals»", "true", levels, "two typos"},
		{"past refusals are a warning", findings, "«now.Sub(s.Last) < refusalPause»", "true", levels, "over"},
		{"anybody sees the prefix of a rate limit", findings, "f.todo = cureRefusals(r, shown, «false»)", "true",
			"TestMisfitsNameKeysOnlyToThoseWhoMaySeeThem", "anybody can read"},
		{"locks with mode owner get a suggestion", cached, "«loop.QuorumKeys[i].Matches(key)»", "i < 0", noticed, "with mode: owner"},
		{"locks in a durable pool get a suggestion", cached, "«!loop.Caches[pool.Name]»", "false", noticed, "in a durable pool"},
		{"a cached value counts as a lock", "../proxy/scripts/locks.go", "«!entry.Misleads»", "true", noticed, "a cached value"},
		{"the key of each lock script is examined", cached, "«b.used >= looksPerSecond»", "false", "../proxy/TestLoopExaminesFewLockScriptsEachSecond", "the examined keys"},
		{"any added value counts as a lock", cached, "«s.Glob == \"\" && !isProven»", "false",
			"../proxy/TestOnlySETWithNXAndATTLOnTheNameOfALockSuggestsAPattern", "smart_lock"},
		{"Redisson's probe is reported", "../proxy/scripts/misfits.go", "«!isRedissonProbe(cmd, args)»", "true",
			"../proxy/TestRefusedTransactionsAndScriptsAreNotedOnceWithTheirCauses", "test1"},
		{"an expiry in a transaction gets no pattern", "../proxy/quorumkeys/match.go", "case «limitsRate(quorumKeys, cmd)»:", "false",
			"../proxy/TestSessionsOwnRefusalsHaveTheirCauses", "EXPIRE count:a"},
		{"a tenant gets the text of any script", "../proxy/quorumkeys/client.go", "(digest); «!isLock» {", "isLock && false",
			"../proxy/TestAccountWithKeyPrefixCanRunScriptsOnLocks", "another client sent"},
		{"a new exception removes its whole pattern", "fleet/patterns/file.go", "«!next.Leaving»", "false", "TestNewExceptionIsNotCalledTheRemovalOfItsPattern", "the log lacks"},
		{"a wrong increment is a misfit", "consensus/counter/commands.go", "case «o.op == opSet»:", "true", "TestOnlyAValueThatRedisWouldStoreIsAMisfit", "incrby"},
		{"locks of users crowd out the others", list, "«alike >= maxAlike»", "alike < 0", "TestLocksWithOneBeginningLeaveRoomForOthers", "the sources"},
		{"bursts hide refusals that go on", findings, "case «goesOn == persists(b, r.At)»:", "goesOn || true", "TestWarningNamesTheRefusalsThatGoOn", "the finding"},
		{"any script leaves an unlisted database", "../proxy/quorumkeys/match.go", "«c.databaseOf(cmd.Name, args) == c.s.Client().Database»", "false",
			"../proxy/TestUnlistedDatabaseHasNoLocksForAScriptThatStaysInIt", "EVALSHA"},
		{"locks in a cache are logged again and again", cached, "«count == 1»", "count > 0", "../proxy/TestLocksInACacheAreLoggedOnceForEachSource", "the log is"},
		{"a refused script runs through another proxy", "../proxy/scripts/notes.go", "if «set&noteRefused != 0» {", "false",
			"../proxy/TestUnknownScriptWaitsForItsNotesOnceUnlessItSearches", "a command as an argument:"},
		{"the notes of a search are read once", "../proxy/scripts/notes.go", "«last.notes&^noteLeavesDatabase == 0»", "true",
			"../proxy/TestUnknownScriptWaitsForItsNotesOnceUnlessItSearches", "after a refusal:"},
		{"a removed pattern is a missing majority", "consensus/lock/engine.go", "Dispute(&c); «text != \"\"» {", "false",
			"TestFirstCommandOnARemovedPatternGetsTheReason", "NOQUORUM"},
	}
}
