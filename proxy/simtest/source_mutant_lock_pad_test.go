package simtest

// lockPadMutants break the rules by which a lock ends on time, but never early.
func lockPadMutants() []unitMutant {
	const (
		settings = "consensus/lock/settings.go"
		prolong  = "consensus/lock/prolong.go"
		extend   = "consensus/lock/extend.go"
		command  = "consensus/lock/command.go"
		renew    = "consensus/lock/renew.go"
		paused   = "TestPausedProxyGrantsTheWholeTTL"
		changed  = "TestLateReplyGrantsNoLockThatHasChangedHands"
		onTime   = "TestJobThatLocksFor59SecondsRunsEachMinute"
		wholeTTL = "TestLateMajorityLeavesTheWholeTTL"
	)
	return []unitMutant{
		{"each lock gets the longest pad", settings, "max(«shortBudget»,", "time.Second", onTime, "the next run gets"},
		{"a slow majority is never forgotten", prolong, "if «e.clock.Now().Since(e.pace.at) > paceMemory» {", "false", onTime, "slow until a moment ago"},
		{"a pad outlasts the quarantine", settings, "replyMargin), «2*t.timeout»)", "max(2*t.timeout, 4*expected)", wholeTTL, "longer than quarantines"},
		{"a late acquisition is not prolonged", prolong, "if «!t.terms.isLate(t.e.clock.Now().Since(t.began))» {", "true", wholeTTL, "SET, slow by"},
		{"a late extension is not repeated", extend, "if «x.terms.isLate(elapsed)» {", "false", wholeTTL, "an extension, slow by"},
		{"a minority prolongs a lock", prolong, "case «stored >= e.majority» && t.terms", "stored > 0", "TestLockThatCannotBeProlongedIsGivenBack", "the reply is"},
		{"a lock is prolonged after its end", prolong, "&& «t.terms.validity(e.clock.Now().Since(t.began)) > 0»:", "true", "TestLockIsNotProlongedAfterItsEnd", "-NOQUORUM"},
		{"a shortened lock counts as unchanged", extend, "if «result.Verdict == Failed» {", "false", "TestRepeatedExtensionThatFailsIsUncertain", "has been shortened"},
		{"a late reply does not go back", "quorums/mailbox.go", "«renew != nil» && m.to.Post(renew)", "false", "TestLateReplyGoesBackToBeRenewed", "the client gets"},
		{"a late reply is not renewed", command, "if «r.Verdict != Yes» {", "true", paused, "too slow"},
		{"a reply is renewed for ever", command, "if «r.lease.terms.canGrow()» {", "true", "TestRenewalsEndWithTheLongestBudget", "is not answered"},
		{"a renewal gets the longest pad", renew, "took: «e.clock.Now().Since(l.began)»,", "l.terms.timeout", paused, "outlasts the minute"},
		{"a refused renewal is repeated", renew, "if «prolonged.Verdict != Yes» {", "false", changed, "is not answered"},
		{"a refused renewal grants the lock", prolong, "case «a.Values[0].Int == statusDone»:", "true", changed, "a second holder"},
	}
}
