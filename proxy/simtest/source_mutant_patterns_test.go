package simtest

// patternMutants break the rules by which a fleet agrees on its locks and counters.
func patternMutants() []unitMutant {
	const (
		admit    = "fleet/patterns/admit.go"
		binding  = "topology/coordination/patterns.go"
		census   = "fleet/patterns/census.go"
		file     = "fleet/patterns/file.go"
		record   = "fleet/patterns/record.go"
		settler  = "fleet/patterns/settler.go"
		steward  = "fleet/patterns/steward.go"
		table    = "fleet/patterns/table.go"
		delegate = "fleet/patterns/delegate.go"

		refuses    = "TestProxyRefusesExactlyTheKeysThatItWouldMisplace"
		waits      = "TestMemberRefusesANewPatternUntilItIsBinding"
		goesOn     = "TestPatternsInUseAreNotInterrupted"
		alone      = "app/TestNewCounterWaitsForTheFleetHoweverLongThatTakes"
		upgrades   = "TestPlanOfAnEarlierReleaseKnowsPatternsOnceThoseInUseAreBinding"
		binds      = "TestPatternsBindOnlyAPermitAfterMostServersHaveThem"
		settles    = "TestPatternSettlesWithOneSearchAfterEarlierPermitsAndCommands"
		misses     = "TestSearchThatCanMissAHolderSettlesNothing"
		unknown    = "TestHolderOfUnknownDurationCountsForTheLifeOfALock"
		ignores    = "TestProxyThatIgnoresThePatternsUnsettlesThemUntilItsHoldersEnd"
		stragglers = "TestStragglersNeverRemoveAPattern"
		outlives   = "TestMemberThatOutlivesTheOthersRemovesNoPattern"
		removes    = "TestDeliberateRemovalEndsAPatternAfterItsLocks"
		stays      = "TestPatternStaysWhileAnyProxyMayHaveIt"
		pools      = "TestEachPoolSettlesByItsPlanOrElseByItsRecord"
		records    = "TestRecordOnTheQuorumFollowsThePlanOfItsOwnPool"
		missed     = "TestSidecarFollowsAPlanThatDoesNotServeOnlyIfItHasMissedItsPatterns"

		lacks   = "../proxy/simtest/TestFollowerWithoutPatternsNeverServesTheirKeys"
		free    = "../proxy/simtest/TestNewSidecarsNeedNoCacheForSettledLocks"
		resumes = "../proxy/simtest/TestSidecarsLookLocksUpAgainBesideAnEarlierRelease"

		isSettled, isGone, notSettled = "the plan has [lock:*=q settled]", "the plan has []", "want [lock:*=q settled]"
	)
	return []unitMutant{
		// A proxy refuses the keys that it would misplace.
		{"patterns: any quorum will do", file, "covers(own, p) && «own.Quorum.IsSame(p.Quorum)»", "true", refuses, "other_quorum"},
		{"patterns: mode owner takes no keys", file, "&& «other.MayOverlap(p)» {", "false", refuses, "owner_here"},
		{"patterns: the newer one decides", table, "slices.Concat(«planned[:i]», onQuorum)", "nil", refuses, "older_has_some_keys"},
		{"patterns: a follower runs ahead", admit, "return «p.Quorum.IsSame(own.Quorum)» }", "false", refuses, "ahead_of_the_members"},
		{"patterns: only a followed plan counts", table, "v.addRefusals(file, «found.Patterns»)", "nil", "TestPlanThatIsNotFollowedStillBinds", "it refuses []"},
		{"patterns: a URL's database may use the quorum", table, "if «!found.InOtherDatabase» {", "true", "TestPlanThatIsNotFollowedStillBinds", "it refuses [lock:a]"},
		{"patterns: a reload forgets the earlier file", table, "append(«t.files», next)", "nil", "TestReloadRefusesWhatEitherFileLacks", "it refuses [n:a]"},
		{"patterns: a plan of 0.6.0 removes them", table, "k.planned = «unconfirmed(k.planned)»", "nil",
			"TestPlanOfAnEarlierReleaseUnsettlesButRemovesNothing", "it refuses []"},
		{"patterns: dropped ones stay away", steward, "if «s.Fleet.Plan().Patterns == nil» {", "false",
			"TestPatternsThatAnEarlierReleaseHasDroppedReturnUnsettled", isGone},
		{"patterns: they end with the store", "topology/coordination/role.go", "next.Patterns = «latest.Patterns»", "nil", "TestPatternsOutlastTheStore", "are lost"},
		{"patterns: the servers' longer max_ttl is ignored", file, "«known[p.Quorum].LongerTTLs[p.Keys]»", "0", "TestPlanGetsTheLongerTTLOfTheServers", "the plan has"},
		{"patterns: a mistaken file adds some", delegate, "return «file.isAcceptedBy(p.Quorum)» &&", "true", "TestPatternThatItsQuorumRefusesIsNotAdded", notSettled},
		{"patterns: a renamed quorum is another", "state/patterns.go", "&& «q.ID == other.ID»", "false",
			"fleet/patterns/TestPatternStaysSettledWithOtherServersAndALongerTTL", notSettled},
		{"patterns: labels hide them", "pools/dissenters_patterns.go", "if «shown == label.Patterns» ||", "true", "TestLabelsAndBadgesShowOtherPatterns", "others: "},

		// They settle only without ordinary holders.
		{"patterns: a minority binds", binding, "return «c.spreadChange(ctx, epoch, isHeard)» &&", "true", binds, "a minority is enough"},
		{"patterns: they bind at once", binding, "«c.permitsExpired()»", "c.clock()", binds, "still valid"},
		{"patterns: earlier permits do not count", steward, "&& «s.Fleet.OutlastEarlierPlans(ctx)» {", "true", settles, isSettled},
		{"patterns: the search overtakes commands", settler, "«s.fleet.RequestTimeout()»", "0", settles, isSettled},
		{"patterns: a holder does not count", settler, "case «held > 0»:", "false", "TestOrdinaryHolderDelaysOnlyItsOwnPattern", "the plan has [lock:*=q settled, job:*=q settled"},
		{"patterns: a key without a TTL is free", settler, "if «x.hasEndless[k]» {", "false", unknown, "no_TTL"},
		{"patterns: a server that is out is empty", settler, "return «isWhole» || now", "true", unknown, "server_is_out"},
		{"patterns: a failed search counts", settler, ":= «x.err == nil»", "true", misses, "search_fails"},
		{"patterns: keys move during the search", settler, "«samePlaces(x.plan, s.fleet.Plan())»", "true", misses, "keys_move"},
		{"patterns: a failed census counts", census, "return «c.isComplete» &&", "true", misses, "census_fails"},
		{"patterns: no census follows the search", settler, "if «!c.isClean()» {", "false", misses, "outsider_connects"},
		{"patterns: an ignorer unsettles nothing", settler, "case «len(c.ignorers) > 0»:", "false", ignores, isSettled},
		{"patterns: an ignorer is forgotten", steward, "if «s.isUnstored» {", "false", "TestIgnorerDuringAChangeOfThePlanIsRemembered", isSettled},
		{"patterns: each start unsettles", census, "earlier.suspects[key]; «ok» {", "true", "TestStartingProxiesUnsettleNothing", notSettled},
		{"patterns: the record overrules the plan", table, "if «k.hasPlan» {\n\t\treturn", "false", pools, "overrules the plan"},
		{"patterns: embedded locks are left to the fleet", table, "|| «!next.file.hasEmbeddedLocks» &&", "true", pools, "job:*=toy"},
		{"patterns: any record counts", record, "if «found.sharesServer(own)» {", "true", records, "other pool: "},
		{"patterns: the record has unsettled ones", record, "«filter(plan.Patterns.All(), isSettled)»", "plan.Patterns.All()", records, "unsettled: "},

		// Whole sidecars use these rules.
		{"patterns: event loops refuse nothing", "fleet/patterns.go", "if «p.Patterns != nil» ||", "false", lacks, "counts by itself"},
		{"patterns: the first plan has none", steward, "if «len(list) > 0» {", "false", lacks, "counts by itself"},
		{"patterns: each start scans", "pools/lookup.go", "case «all.patterns.FleetSearches(name)»:", "false", free, "asked for locks"},
		{"patterns: nobody reads the record", "pools/patterns.go", "UseRecord(p.name, «settled»)", "nil", free, "want +OK"},
		{"patterns: lookups never resume", "pools/patterns.go", "return «all.patterns.AwaitsSettling()»", "false", resumes, "want -NOQUORUM"},
		{"patterns: a member serves new ones at once", admit, "if «file.hasStore» ||", "false", alone, "counts before"},
		{"patterns: no coordinator knows them", "fleet/patterns.go", "«f.patterns.host.PatternTable().File().IsBoundBy(planned)»", "false", alone, "counts before"},
		{"patterns: an upgraded plan knows them at once", binding, "«set.HasBound(p.Patterns)»", "true", upgrades, "would refuse"},
		{"patterns: a new store forgets that it knows them", "topology/coordination/role.go", "= «latest.KnowsPatterns»", "false", upgrades, "served at once"},
		{"patterns: announced ones are served", file, "«p.Stage >= state.StageBinding»", "true", waits, "it refuses []"},
		{"patterns: a follower serves announced ones", admit, "«isCovered(own, planned)»", "false", "TestFollowerRefusesAnAnnouncedPattern", "does not wait"},
		{"patterns: the plan in the store does not count", admit, "«k.unfollowed.CanBind»", "false", "TestMemberWithoutAPlanGoesByThatInTheStore", "it refuses []"},
		{"patterns: they wait for any pool", file, "«f.mayRouteTo(pool, p.Keys)»", "true", "TestPatternWaitsForNoPoolThatCannotGetItsKeys", "it refuses [n:a]"},
		{"patterns: they wait for 0.6.0", admit, "if «!canBind» ||", "false", goesOn, "upgrade"},
		{"patterns: an upgrade interrupts them", admit, "|| «isCovered(own, served)»", "false", goesOn, "upgrade"},
		{"patterns: a wider one interrupts them", admit, "if «len(waiting) > 0» {", "false", goesOn, "wider_pattern"},
		{"patterns: a new pool interrupts them", table, "= true, «t.inUse»", "nil", goesOn, "new_pool"},
		{"patterns: a new pool admits waiting ones", table, "missingIn(«k.waiting», t.inUse)", "k.waiting[:0]", goesOn, "new_pool"},
		{"patterns: only a coordinator sees ignorers", "pools/patterns.go", "«members == nil || !members.StoreAnswers»", "false",
			"app/TestFollowerWithoutAMemberWarnsOfAnEarlierRelease", `"may ignore the locks" is missing`},
		{"patterns: looks grow with the fleet", "fleet/patterns/lookout.go", "«l.census.proxies»", "1",
			"TestLookoutsShareOnePaceAndYieldToACoordinator", "100 proxies look"},
		{"patterns: a sidecar waits until a lost plan serves", "pools/sidecar.go", "«s.hasMissed(&found)»", "false", missed, "a lost plan: "},
		{"patterns: a later fleet stops a sidecar", "pools/sidecar.go", "«p.Added < s.began.Unix()»", "true", missed, "a later fleet: "},

		// They only end on purpose.
		{"patterns: one new member removes", steward, "«n[arrived] >= 2»", "n[arrived] >= 1", stragglers, isGone},
		{"patterns: a few of many remove", steward, "«s.Fleet.IsMostOfFleet(s.census.proxies)»", "true", stragglers, isGone},
		{"patterns: restarted stragglers remove", delegate, "case «earlier[p.ID] == straggles»,", "false", stragglers, isGone},
		{"patterns: first members count as arrivals", delegate, "«v.Started.After(time.Unix(p.Added, 0).Add(startedTogether))»", "true", stragglers, isGone},
		{"patterns: a survivor removes", delegate, "&& «isKept(id)» {", "false", outlives, isGone},
		{"patterns: the first to return removes", delegate, "«before[id] != has»", "false", outlives, "returns_alone"},
		{"patterns: one edit removes", steward, `&& «n[has]+n[""] == 0»`, "true", stays, notSettled},
		{"patterns: followers cannot object", census, "&& «f.has(p)» {", "false", stays, isGone},
		{"patterns: they end beside 0.6.0", steward, "&& «len(s.census.ignorers)»+", "0", stays, isGone},
		{"patterns: they end without a census", steward, "p.Leaving && «s.census.isComplete»", "true", stays, isGone},
		{"patterns: they end before their locks", steward, "GoneAfter, «lockLife(p)»)", "0", removes, isGone},
	}
}
