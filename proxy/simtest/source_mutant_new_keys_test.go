package simtest

// newKeyMutants break the rules for the keys of a new pattern without a fleet, and for the numbers on a server that moves in.
func newKeyMutants() []unitMutant {
	const (
		voting    = "consensus/voting/newkeys.go"
		quorums   = "quorums/newkeys.go"
		newcomers = "pools/newcomers.go"
		lookup    = "quorums/counters_lookup.go"
		search    = "quorums/counters_search.go"

		here    = "../proxy/simtest/"
		oneOnly = here + "TestNewPatternHasOneHolderWithoutAFleet"
		waits   = here + "TestOnlyNewKeysWaitAndOnlyWhileOthersMayReadThem"
		found   = here + "TestKeysThatWereWrittenBeforeOthersReadTheirPatternAreFound"
		removal = here + "TestServerThatMissesTheRemovalOfAPatternStopsNoKeys"
		slow    = here + "TestOutdatedSidecarReadsASlowQuorumBeforeItListens"
		warm    = here + "TestCountersOfAWarmServerGoOnWhereverTheirKeysBelong"
	)
	return []unitMutant{
		{"new keys: a proxy serves a pattern that it lacks", quorums, "if «len(c.Theirs) > 0» {", "false", oneOnly, "has two holders"},
		{"new keys: a minority stops them for good", voting, "«q.count(hasOwn) >= q.majority()» {", "false", removal, "want +OK"},
		{"new keys: a start does not wait for a slow quorum", quorums, "Background(), «usableLimit»)", "time.Second/10", slow, "want -LOCKSET"},
		{"new keys: a slow quorum counts as dead", voting, "&& «examined >= min(alive, q.majority())»", "true", slow, "want -LOCKSET"},
		{"new keys: an initialisation stores no terms", "consensus/voting/init.go", "10), «f.Terms»))", `""`,
			here + "TestSidecarReadsThePatternsOfAQuorumThatNobodyHasUsed", "want -LOCKSET"},
		{"new keys: a new proxy does not wait", "consensus/voting/change.go", "10), «c.former()», ", `""`, waits, "want -LOCKSET this key is new"},
		{"new keys: a running proxy does not wait", "consensus/voting/stored.go", "if «wasOther» {", "false",
			"consensus/lock/TestChangeOnlyCostsTheKeysThatItConcerns", "while the others read it:"},
		{"new keys: all keys wait", voting, "return «!keeps(key)» }", "true", waits, "LOCKSET this key is new"},
		{"new keys: an early search ends the lookups of locks", "quorums/ordinary.go", "&& «news.wereReadAt(began)»;", "true", found, "a client may hold"},
		{"new keys: an early search settles counters", search, "|| «!wereRead»", "false", found, "has not adopted"},
		{"new keys: the lookups do not resume", quorums, "«o».resume(readBy)", "newOrdinaryHolders(o.rules, nil, readBy)", found, "a client may hold"},

		{"newcomer: counters start beside it", lookup, `if «pool == ""» {`, "true", warm, "want -"},
		{"newcomer: its numbers are deleted", newcomers, "if «len(list) == 0» {", "true", warm, "a counter starts over"},
		{"newcomer: its numbers are not read", search, "list[i].number.With(«n»)", "patterns.Number{Err: n.Err}", warm, "a counter starts over"},
		{"newcomer: a refuge with keys makes none", "topology/verdicts.go", "|| «why.Code == state.ForeignRefuge» ||", "false",
			"app/TestAdoptDeletesNoNumberThatIsAheadOfItsCounter", "want has not adopted yet"},
		{"newcomer: a search settles beside it", newcomers, "|| «len(sole.Newcomers()) > 0»)", "false",
			"app/TestNoSearchSettlesCountersWhileANewcomerWaits", "counts as complete"},
		{"newcomer: a start forgets it", "topology/newcomers.go", "s.newcomer = «true»", "false",
			"topology/TestNewcomerThatIsDownStaysOneUntilItIsUsed", "has forgotten"},
		{"newcomer: a later number is deleted", search, "if «len(behind) > 0» {", "false", "app/TestAdoptDeletesNoNumberThatIsAheadOfItsCounter", "is not refused"},
	}
}
