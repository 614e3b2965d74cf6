package simtest

// quorumMutants break the rules by which locks and counters outlast reboots, slow servers and changes.
func quorumMutants() []unitMutant {
	const (
		acquire = "consensus/lock/acquire.go"
		extend  = "consensus/lock/extend.go"
		regain  = "consensus/lock/regain.go"
		call    = "consensus/voting/call.go"
		change  = "consensus/voting/change.go"
		check   = "consensus/voting/change_check.go"
		prepare = "consensus/voting/change_plan.go"
		seats   = "consensus/voting/seats.go"
		stored  = "consensus/voting/stored.go"
		repairs = "consensus/voting/superseded.go"
		longer  = "consensus/voting/longer_ttl.go"
		rules   = "consensus/terms/terms.go"

		outlasts = "consensus/lock/TestQuarantineOutlastsTheLongerLocksOfOtherProxies"
		goesOn   = "consensus/lock/TestProxyGoesOnWithItsOwnLimitIfTheServersHaveALongerOne"
		covers   = "TestClockWatchCoversTheLongerMaxTTL"
		reboot   = "TestExtendedLockOutlastsARollingReboot"
		inLock   = "consensus/lock/"
		onlyKeys = inLock + "TestChangeOnlyCostsTheKeysThatItConcerns"
		replaced = inLock + "TestReplacedServerIsNeverCountedAgain"
		twoEras  = inLock + "TestVotesOfTwoErasAreNotCounted"
		itself   = inLock + "TestServerThatInitialisesItselfWaitsForTheLocksOfTheReplacedOne"
		spares   = "cli/TestQuorumChangeSparesAServerThatLocksStillNeed"
		pauses   = "cli/TestQuorumChangeOnlyPausesLocksThatCanOutlastTheNewQuarantine"
	)
	return []unitMutant{
		// A held lock regains its votes.
		{"a lock is not copied", regain, "case «g.lacks[server]»:", "false", reboot, "after its reboot"},
		{"a copy gets no label", regain, "&& «g.differs(server)»:", "false", reboot, "want the grant and the number"},
		{"a failed extension is copied", regain, "if «!g.isExtended» {", "false", "TestOnlyAnExtensionByAMajorityIsCopied", "the servers have"},
		{"a late copy stays", regain, "case «e.isReleased(r.Keys, r.Token)»:", "false", "TestLateCopyIsRemoved", "the servers have"},
		{"a label needs no second read", regain, "found[key] = «v.fenceState(key, r.Token)»;",
			"fenceState{grant: g.companions[(server+1)%3][key].grant}", "TestLateCopyGetsNeitherGrantNorNumber", "like the released lock"},
		{"the number of a minority is copied", "consensus/lock/fence.go", "«numbers[id] >= majority» {", "true",
			"TestNumberOfAMinorityIsNotCopied", "without a number"},
		{"a copy is younger than its lock", regain, `if «c.grant != ""» &&`, "false", "TestCopyDoesNotEvadeMaxHold", "which is younger"},
		{"a new vote hides an extension", acquire, "; «before == 0» ||", "true", reboot, "is not extended"},
		{"an extension does not wait for a majority", extend, "if «e.gate.capacity.awaitsMajority()» {", "false",
			"TestExtensionWaitsForAMajorityThatIsJustBeingExamined", "a new proxy:"},
		{"an extension does without a server that has returned", extend, "&& «slices.ContainsFunc(x.unasked, x.e.mayVote)»:", "false",
			"TestExtensionTurnsToAServerThatHasJustReturned", "while C returns"},
		{"a new proxy's extension does without a slow server", extend, "&& «x.e.isStarting()»:", "false",
			"TestExtensionOfANewProxyWaitsForTheSlowServerThatHasTheLock", "only examined"},
		{"a server votes although it has dropped writes", "consensus/voting/examine.go", "if «f.hasDroppedWrites» {", "false",
			"TestServerThatHasDroppedWritesFromItsFileWaitsForTheirLocks", "is barred because"},

		// A slow quorum is only slow.
		{"split votes wait for a hanging server", acquire, "if «t.isLimited» ||", "true", "TestSplitVotesDoNotWaitForAHangingServer", "takes"},
		{"a slow server counts as hanging", "consensus/voting/set.go", "«2*s.replyTime»", "0", inLock + "TestSplitVotesWaitForASlowServer", "want"},
		{"a round waits for a hanging server", "consensus/counter/round.go", "if «r.isLimited» {", "true",
			inLock + "TestCountersDoNotWaitForAHangingServer", "takes"},
		{"a refused proposer takes slow servers for fast ones", "consensus/counter/rivals.go", "«cmp.Or(e.thrifty.first[accepting], initialAverage)»", "cmp.Or(time.Duration(0))",
			"TestManySidecarsShareACounter", "for each round trip"},

		// A change only costs the keys that it concerns.
		{"a changed server is given up", call, "|| «!s.follow(stored{values[0].Text, values[1].Text, values[2].Text, values[3].Text, values[4].Text})» {", "true",
			onlyKeys, "at once after it:"},
		{"a changed server gets all keys", call, "case «s.disputes(keys)»:", "false", onlyKeys, "a removed counter:"},
		{"a disputed key gets no clear error", stored, "if «disputing <= q.Len()-q.majority()» {", "true", onlyKeys, "before the change:"},
		{"nobody stores the terms", stored, "if «found.terms != q.Terms» ||", "false", onlyKeys, "before the change:"},
		{"any proxy repairs", seats, "&& «s.agrees()» &&", `s.whyBarred(Register) == ""`,
			inLock + "TestOnlyAProxyWithTheSettingsOfTheMajorityRepairs", "has repaired the server"},
		{"a repair outlasts a change", "consensus/voting/repair.go", "r.turns) || «!q.isVacated(s.index)»:", "false",
			inLock + "TestRepairEndsIfTheSettingsChangeMeanwhile", "has got the old settings"},
		{"any proxy initialises", "consensus/voting/examine.go", "«!q.isOutvoted()»", "true",
			inLock + "TestOutvotedProxyInitialisesNoServer", "has got the old settings"},
		{"a shorter max_ttl needs no pause", change, "if «c.From.LockLife > c.To.LockLife» &&", "false",
			inLock + "TestShorterMaxTTLWaitsForTheLongerLocks", "the rival:"},
		{"a removed pattern pauses the others", change, "&& «terms.MayOverlap(p.Keys, next.Keys)»", "true", pauses, "it is removed:"},
		{"a removed pattern is forgotten", change, "if «earlier > c.To.LockLife» &&", "false", pauses, "with a shorter TTL:"},

		// A proxy goes on if the servers have a longer max_ttl.
		{"a shorter max_ttl of the servers is no difference", rules, "&& «stored.MaxTTL > own.MaxTTL» {", "true", goesOn, "a longer limit than the servers:"},
		{"a longer max_ttl needs no persistence", rules, "if «t.Persistent» &&", "true", inLock + "TestLongerMaxTTLIsADifferenceWithoutPersistence", "the old file:"},
		{"a quarantine only covers the proxy's own locks", "consensus/voting/set.go", "}\n\treturn «q.bound.life»", "Quarantine(q.MaxTTL, q.Drift)",
			outlasts, "a rival after it has read the change:"},
		{"an earlier quarantine stays short", longer, `if «s.loss.reason != ""» {`, "false", outlasts, "a rival before it has read the change:"},
		{"a quarantine that has ended stays so", longer, "s.quarantine(«now-s.loss.at», s.loss.reason)", "now - min(s.loss.at, s.quarantineEnd)",
			"TestNewProxyWaitsForTheLongerLocksThatARestartHasLost", "is barred because"},
		{"longer locks are forgotten with their terms", longer, "if «now < q.boundUntil» {", "false", outlasts, "a rival after the change was taken back:"},
		{"a clock watch only covers the proxy's own locks", longer, "cover(«next.ttl»)", "q.MaxTTL", covers, "a longer limit:"},
		{"a bound only covers one pattern", longer, "range «theirs.Locks()» {", "theirs.Locks()[:1]", covers, "beside a longer pattern"},
		{"a proxy with a shorter max_ttl repairs", stored, "return «s.differs != nil» || s.identity.Nodes", "s.differs != nil && !s.isOnlyLonger",
			inLock + "TestProxyWithAShorterMaxTTLRepairsNoServer", "has repaired the server"},

		{"ballots are compared in the server's language", "consensus/counter/scripts.go", `"counter accept", voting.Register, «voting.LuaAbove»`,
			`"local function above(a, b) return a > b end"`, "TestScriptsIgnoreTheLanguageOfTheServer", "counter accept"},

		// A repair supersedes the earlier server of its seat.
		{"a superseded server counts", seats, "«s.repairedBy < q.repairs.at(s.index)»", "false",
			inLock + "TestNewProxyDoesNotCountASupersededServer", "A and C:"},
		{"a repair begins no era", repairs, "«q.era+1»", "q.era", inLock + "TestVoteOfASupersededServerIsNotCounted", "A and C:"},
		{"a repair copies before it has told the others", repairs, "q.repairs.raised(server, «number»)", "0",
			inLock + "TestRepairShutsOutTheEarlierServerBeforeItCopies", "after the copy:"},
		{"a repair resumes after a later one", repairs, "if «q.repairs.at(server) > number» {", "false",
			inLock + "TestRepairBeginsAnewAfterAnotherServerHadTheSeat", "A and D:"},
		{"nobody spreads the repair of an earlier release", repairs, "; «!known.covers(s.q.repairs)» {", "known == nil",
			inLock + "TestRepairByAnEarlierReleaseCounts", "A and D:"},
		{"a repaired server forgets the other repairs", "consensus/voting/repair.go", "«q.repairs.String()»", `""`,
			inLock + "TestRepairedServerKnowsOfEarlierRepairs", "A and C:"},
		{"a change counts a superseded server", check, "«slices.ContainsFunc(servers, s.IsSuperseded)»", "false",
			"cli/TestCheckAndChangeDoNotCountASupersededServer", "another server is replaced:"},
		{"a change accepts another application's server", check, "if «p.hasUnknownData(next.Inspection)» {", "false",
			"cli/TestQuorumChangeRefusesAServerWithUnknownData", "another application's server:"},

		// A replaced server never counts again.
		{"a replaced server counts", seats, "case «s.seats.turns.at(s.index) >= q.seats.turns.at(s.index)»:", "true", replaced, "A and C:"},
		{"a server counts if it is listed again", seats, "case «isBehind && !q.initialisesItself()»:", "false", replaced, "listed again:"},
		{"votes of two eras count", call, "case «era != 0 && era != s.q.era»:", "false", twoEras, "A and C:"},
		{"a round of a counter has no era", "consensus/counter/round.go", "Era: «r.era»}", "0", inLock + "TestReadOfACounterStaysInItsEra", "A and C:"},
		{"a list that is changed back restores the identity", "consensus/voting/identity.go", `nodes, «i.origin()+"."+strconv.Itoa(changes+1)»`,
			"i.origin()", twoEras, "A and C:"},
		{"an acquisition fails in a new era", acquire, "case «t.era != t.e.servers.Era()»:", "false", replaced, "the old file, at once:"},
		{"an extension fails in a new era", "consensus/lock/engine.go", "&& «era != e.servers.Era()» {", "false",
			"TestHeldLockOutlastsTheNewsOfAReplacedServer", "RINGMAIN.EXTEND"},
		{"a read fails in a new era", "consensus/lock/query.go", "case «era != e.servers.Era()»:", "false",
			"TestHeldLockOutlastsTheNewsOfAReplacedServer", "GET"},
		{"a minority vacates a seat", seats, "return «knowing >= q.majority()»", "knowing > 0",
			inLock + "TestNewServerWaitsUntilAMajorityKnowsItsTurn", "too early"},
		{"a new server takes its seat at once", stored, "|| «q.isVacated(s.index)»)", "true", itself, "B and D:"},
		{"a new server takes its seat without a quarantine", stored, "&& «q.initialisesItself()» {", "false", itself, "without a quarantine"},
		{"a change may lose the majority", prepare, "; «members <= len(p.servers)/2» {", "false",
			"cli/TestQuorumChangeKeepsAMajorityWithTheData", "two servers at once:"},
		{"a wrong address replaces a server", check, "nil && «options.StartsServers»:", "true", "cli/TestQuorumChangeKeepsAMajorityWithTheData", "a wrong address:"},
		{"a copy replaces its running original", check, "case «former.Inspection != nil» && former.identity().Set", "false", "cli/TestQuorumChangeRefusesACopyWhoseOriginalAnswers", "a copy:"},
		{"a server that cannot vote replaces another", check, `; «problem != ""» {`, "false", "cli/TestQuorumChangeRefusesAServerThatCouldNotVote", "with everysec:"},
		{"a replaced server is listed with its data", check, "case «c.isOutdated(p.servers, seat)»:", "false",
			"cli/TestQuorumChangeListsAReplacedServerOnlyIfItIsEmpty", "the way back:"},
		{"a server is replaced during a quarantine", prepare, "case «voters <= len(p.servers)/2»:", "false", spares, "during a quarantine:"},
		{"a server is replaced while another lacks locks", prepare, "&& «n > 0» {", "false", spares, "with a lacking lock:"},
		{"a replaced server without persistence runs on", prepare, "if «p.persistence != FsyncAlways» {", "false",
			"cli/TestQuorumChangeWithoutPersistenceNeedsTheReplacedServerStopped", "while it runs:"},
		{"a lagging server misses a pause", check, "«s.Quarantine()»", "0", "cli/TestQuorumChangeBringsUpAServerThatHasMissedEarlierOnes", "outlast the quarantine"},
		{"new addresses bar a majority", seats, "if «len(replaced) > servers/2» {", "false", "TestTurnsOnlyGrowIfAMajorityKeepsItsAddresses", "xyz"},
	}
}
