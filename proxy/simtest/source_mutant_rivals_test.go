package simtest

// rivalMutants break the rules by which several proxies take turns on a counter. Those of the servers' scripts are broken in their model,
// which a test compares with the scripts.
func rivalMutants() []unitMutant {
	const (
		rivals = "consensus/counter/rivals.go"
		round  = "consensus/counter/round.go"
		model  = "testkit/registers/registers.go"

		inCounter = "consensus/counter/"
		inTurns   = "TestProxiesInTurnsTakeTwoRoundTrips"
		many      = "TestManySidecarsShareACounter"
		far       = "TestFarProxyGetsItsTurnBesideABusyNearOne"
		overtakes = "TestBusyProxyDoesNotOvertakeARivalsRequest"
		unused    = "TestUnusedPromiseDelaysNobody"
		different = "TestPromisesOfDifferentBallotsAreNoMajority"
		dead      = "TestDeadRivalIsDisplacedSoon"

		trips, inCrowd = "round trips", "for each round trip"
	)
	return []unitMutant{
		{"rivals: a lost reservation is tried first", rivals, "return «!p.rivals.isContested()» &&", "true", "TestProxiesInTurnsDoNotNoticeADeadServer", trips},
		{"rivals: an old reservation is risked", rivals, "!(«isOld» &&", "false", "TestMoreSidecarsThanAStateListsGetNoErrors", "commands fail"},
		{"rivals: a register stays shared", "consensus/counter/state.go", "«s.version-s.batches[len(s.batches)-proposers].version < latest»", "true", inTurns, trips},
		{"rivals: a refusal proves that nothing was accepted", round, "r.yes+«r.no»+r.unknown", "0", "TestRefusedRepetitionCountsOnce", "the replies are"},
		{"rivals: a reservation is never trusted again", rivals, "«max(v.distrust-1, 0)»", "v.distrust", inTurns, "after the others have stopped"},
		{"rivals: an earlier process is a rival", rivals, "&& «!isFirst»", "true", "TestRestartedProxyHasNoRivals", trips},
		{"rivals: a server keeps its open promise", "consensus/counter/thrifty.go", "|| «p.rivals.isContested()»)", "false", "TestProxiesInTurnsDoNotNoticeADeadServer", trips},
		{"rivals: a refusal asks the third server", round, "if «r.no >= r.p.e.majority || r.awaitsRefusals()» {", "false", "TestRefusingMajorityEndsTheRound", "requests"},
		{"rivals: a finished rival costs a pause", rivals, "&& «r.isLostToOneRival()» {", "false", "TestRefusingMajorityEndsTheRound", trips},
		{"rivals: an unused promise is not released", rivals, "if «!ok» {", "true", "TestUnchangedTextIsReadWithoutWrites", "is not replaced"},
		{"rivals: an unused promise is never reserved", "consensus/counter/proposer.go", "if «p.rivals.isContested()» {", "true", unused, "without a rival"},
		{"rivals: a reservation is open", model, "«promise != following(accepted, accepted)» &&", "true", inCounter + inTurns, trips},
		{"rivals: nobody's promise is open", model, "«promise[17:] != noBallot[17:]»", "true", inCounter + unused, trips},
		{"rivals: open promises are replaced", model, "if «isOpen» &&", "false", inCounter + many, inCrowd},
		{"rivals: pauses ignore the crowd", rivals, "«max(v.usualWait-(now-v.firstRefusal), 0)»", "time.Duration(0)", many, inCrowd},
		{"rivals: a dead one keeps the counter", rivals, "if «now >= v.respect» {", "false", dead, "another proxy"},
		{"rivals: patience does not grow", rivals, "else if «v.isTooShort» {", "false", far, "far proxy"},
		{"rivals: patience has no limit", rivals, "«min(4*v.patience, limit)»", "4 * v.patience", "TestPatienceWithRivalsIsLimited", "another proxy"},
		{"rivals: patience never shrinks", rivals, "if «now-v.displacedAt > rivalMemory» {", "false", dead, "costs"},
		{"rivals: a jump of the clock prolongs pauses", round, "«r.p.e.iterationTime().Monotonic - r.began.Monotonic»", "r.p.e.iterationTime().Since(r.began)",
			"TestJumpOfTheClockDoesNotProlongPauses", "costs"},
		{"rivals: a refused state lets the proposer displace", rivals, "= trustAfter, «ballot{}»", "p.highestMet", overtakes, `"down", the rival is overtaken`},
		{"rivals: a far one is overtaken", rivals, "; «r.no > 0» && !p.rivals", "false", overtakes, `"", the rival is overtaken`},
		{"rivals: old proxies starve a new one", rivals, "if «v.isWaiting» && now", "false", "TestProxyDoesNotStarveAmongRivalsThatTakeNoTurns", "commands fail"},
		{"rivals: all count as old proxies", rivals, "«highest.n-v.firstBallot >= leapsOfOldProxies*oldLeap»", "true", many, inCrowd},
		{"rivals: a crowd's leaps count as those of old proxies", round, "p.rivals.leap = «ballotLeap»", "uint64(2 * oldLeap)",
			"TestSidecarsOnBusyMachinesKeepTakingTurns", "commands fail"},
		{"rivals: a released promise counts as displaced", rivals, "&& «!v.replaceable.less(v.holder)» {", "true", unused, "displaced"},
		{"rivals: a reply leaves an earlier attempt in place", "consensus/counter/proposer.go", "&& «p.attempt.less(p.last)» &&", "true",
			"TestReplyWithoutEffectOutlastsAnEarlierAttempt", `got [":0" ":8"]`},
		{"rivals: a wait outlasts its round", "consensus/counter/proposer.go", "|| «p.rivals.isWaiting» {", "false", "TestRefusedRoundWithoutCommandsIsNoLongWait", "costs"},
		{"rivals: a read renews a reservation", rivals, "-«p.reservedAt» >", "p.batchWait.roundEnded.Monotonic", "TestMoreSidecarsThanAStateListsGetNoErrors", "commands fail"},
		{"rivals: one refusal ends the round", round, "&& «!r.awaitsRefusals()»:", "true", far, "far proxy"},
		{"rivals: a far one does not leap", round, "if «r.outbid > 0» {", "false", far, "far proxy"},
		{"rivals: a lower promise counts", round, "if «b != r.promise» {", "false", different, trips},
		{"rivals: an outbid promise still counts", round, "r.outbid+r.yes, «0»,", "r.yes", different, trips},
		{"rivals: a ballot is raised into the next epoch", model, "if «(n+1)>>48 != n>>48» {", "false", inCounter + "TestBallotIsNeverRaisedIntoTheNextEpoch", "has"},

		{"each counter has its own request", round, "IsLarge: «r.p.hasText»,", "true", "consensus/lock/TestCountersOfOneIterationShareARequest", "no batch"},
		{"texts share a request", "consensus/voting/call.go", "&& «!c.IsLarge» &&", "true", "consensus/lock/TestTextsShareNoRequest", "batches"},
	}
}
