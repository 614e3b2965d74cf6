package simtest

// adoptionMutants break the rules that keep a counter from starting over when it gets a pattern.
func adoptionMutants() []unitMutant {
	const (
		engine   = "consensus/counter/ordinary.go"
		proposer = "consensus/counter/proposer.go"
		adopt    = "quorums/counters_adopt.go"
		lookup   = "quorums/counters_lookup.go"
		search   = "quorums/counters_search.go"
		pools    = "pools/lookup_counters.go"
		settler  = "fleet/patterns/settler.go"

		refuses = "TestCounterThatWouldHideANumberIsRefusedUntilItIsAdopted"
		used    = "TestUsedCountersNeedNoLookupAndAreNotAdopted"
		unseen  = "TestCountersDoNotSettleWhileANumberMayBeUnseen"
		waits   = "app/TestAdoptionWaitsForProxiesWithoutThePattern"
		needs   = "app/TestNewCountersNeedTheirPoolUntilThePatternIsSettled"
		record  = "app/TestRecordOfASettledPatternOnlyCountsWithoutThePool"
		fleet   = "../proxy/simtest/TestCountersKeepTheirNumbersWhenAFleetGetsTheirPattern"
		plain   = "../proxy/simtest/TestCountersKeepTheirNumbersWhenPlainSidecarsGetTheirPattern"
		arrive  = "app/TestKeysThatArriveInAPoolUnsettleItsCounters"
		behind  = "app/TestCounterBehindItsOrdinaryKeyIsReportedUnlessItWasLowered"
		across  = "TestCountersDoNotSettleAcrossARestore"
		inPlan  = "TestRestoreAndAdoptionUnsettleOnlyCounters"

		isUsed = "value{exists: true}"

		startsOver, isSettled = "a counter starts over", "n:*=q settled], want"
	)
	return []unitMutant{
		// Only an unused counter is looked up, and no command gets past that.
		{"adoption: a change needs no lookup", proposer, "if p.looksUp(«s.value») {", isUsed, refuses, "incr old: got"},
		{"adoption: a read needs no lookup", "consensus/counter/round.go", "if p.looksUp(«s.value») {", isUsed, refuses, "get old: got"},
		{"adoption: a full quorum needs no lookup", "consensus/counter/outcome.go", "if p.looksUp(«value{}») {", isUsed, "TestFullQuorumDoesNotHideANumber", "get old: got"},
		{"adoption: a promise spares the lookup", proposer, "&& «p.needsLookup(p.state.value)» {", "false", "TestEachBatchOfAnUnusedCounterHasItsOwnLookup", "incr a: got"},
		{"adoption: a repair takes commands along", proposer, "if «!p.needsLookup(p.state.value)» {", "true", "TestRepairTakesNoCommandPastItsLookup", "got ["},
		{"adoption: a deleted counter is looked up", engine, "return «v == (value{})» &&", "!v.exists", used, "mget a b: got"},
		{"adoption: a deleted counter is revived", "consensus/counter/operation.go", "if «v != (value{})» {", "v.exists", used, "a used counter is adopted"},
		{"adoption: refusals write", engine, "return «p.wasRefused» &&", "false", "TestRefusedCommandsWriteOnlyOnce", "competes"},
		{"adoption: refusals starve it", proposer, "if «p.wasRefused» &&", "false", "TestBusyClientsDoNotHoldUpAnAdoption", "adopted: false"},

		// A pattern only settles when no number is left.
		{"adoption: a fleet settles before it", settler, "case «x.counters[k].hasUnadopted»:", "false",
			"TestCountersSettleSoonAfterTheirAdoptionAndCostNoSearchUntilThen", isSettled},
		{"adoption: a server that is out has no number", settler, "return «isWhole» && !s", "true", unseen, "server_is_out"},
		{"adoption: a failed comparison counts", settler, "case «x.counters[k].err != nil»:", "false", unseen, "quorum_fails"},
		{"adoption: a failed search counts", search, "if «err != nil» || mayGrow", "false", "app/TestSearchThatFailsSettlesNoCounters", "INCR n:old: got [1]"},
		{"adoption: a search ends the lookups before it", search, "|| «isOpen.Load()» ||", "false", needs, "INCR n:old: got [1]"},
		{"adoption: a search ignores other proxies", search, "|| «mayGrow» ||", "false", waits, "INCR n:a: got [1]"},
		{"adoption: a failed lookup counts", lookup, "case «n.Err != nil»:", "false", needs, "INCR n:old: got [1]"},
		{"adoption: a refuge speaks for its home", pools, "if «at.Rerouted» &&", "false", "app/TestReroutedCounterDoesNotStartOver", "got [1]"},
		{"adoption: the record outlasts a number", search, "if «c.isUnadopted()» && !slices", "false", record, `"{}" is missing`},
		{"adoption: a fleet's counters are never looked up", pools, "&& «all.patterns.IsCounterSettled(pool, key)»", "true", fleet, startsOver},
		{"adoption: nobody reads the record", lookup, "case «err == nil» &&", "false", plain, "fails needlessly"},

		// It waits until nobody writes the ordinary keys.
		{"adoption: other proxies do not count", adopt, "return a.overrule(«err», ", "nil", waits, "not refused"},
		{"adoption: a number may still change", adopt, "a.overrule(«changed», ", "nil", waits, "not refused"},

		// Numbers can come after a pattern has settled.
		{"adoption: keys arrive unnoticed", "pools/strays.go", "if «!order.Preview» {", "false", arrive, "INCR n:old: got [1]"},
		{"adoption: a fleet ignores a restore", "state/patterns.go", "getsKeys := «p.IsRestoring()»", "false", inPlan, "restore: the patterns"},
		{"adoption: a fleet ignores an adopted server", "state/patterns.go", "|| «before.Servers[i].Condition.AwaitsAdoption()» &&", "false", inPlan,
			"adoption: the patterns"},
		{"adoption: a fleet settles during a restore", settler, "&& «!plan.IsRestoring()»", "true", across, isSettled},
		{"adoption: a restore overtakes a search", settler, "case «!searched.IsLock()» &&", "false", across, isSettled},
		{"adoption: a slow pool counts as down", lookup, "case «n.IsSlow» &&", "false", "app/TestSlowPoolOverrulesTheRecordOfASettledPattern", "INCR n:old: got [1]"},
		{"adoption: the record outlasts the pattern", search, "if «errors.Is(others, patterns.ErrOtherPatterns)» {", "errors.Is(nil, others) && false",
			"app/TestProxyWithoutThePatternVoidsTheRecord", `"{}" is missing`},
		{"adoption: other nodes are not searched", "quorums/reload.go", "&& «c.all.pools.Placement() != c.placement» {", "false",
			"app/TestCountersSettleAgainOnOtherNodes", "is missing"},

		// What cannot be prevented is reported.
		{"adoption: a search ignores higher ordinary keys", search, "cmp.Or(doubt, «all.noteBehind»(ctx, list))",
			"func(context.Context, []*counterPair) error { return nil }", behind, `"counters_behind" is missing`},
		{"adoption: a lowered counter is behind", "quorums/counters_behind.go", "return «known[c.digest()]» }", "known[c.name]", behind, "these are behind"},
		{"adoption: max_keys passes by itself", adopt, "if «counter.IsAtMaxKeys(cause)» {", "counter.IsAtMaxKeys(cause) && false",
			"app/TestAdoptionAtMaxKeysSaysToRaiseIt", "not refused with"},
		{"adoption: a restored quorum looks new", "quorums/counters_record.go", "{Restored: «true»}", "false", "app/TestAdoptionKnowsARestoredQuorum", "goes unnoticed"},
	}
}
