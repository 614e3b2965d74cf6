package lock

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.Locks, Name: "a script gets the locks of another database",
		File: "script.go", Code: "«int64(database) != selected»", Wrong: "database < 0",
		Test: "TestScriptThatSelectsADatabaseOnlyGetsItsLocks", Says: "lock:b in database 7",
	}, {
		Promise: mutant.Locks, Name: "a failed extension is copied",
		File: "regain.go", Code: "if «!g.isExtended» {", Wrong: "false",
		Test: "TestOnlyAnExtensionByAMajorityIsCopied", Says: "the servers have",
	}, {
		Promise: mutant.Locks, Name: "a late copy stays",
		File: "regain.go", Code: "case «e.isReleased(r.Keys, r.Token)»:", Wrong: "false",
		Test: "TestLateCopyIsRemoved", Says: "the servers have",
	}, {
		Promise: mutant.Locks, Name: "the number of a minority is copied",
		File: "fence.go", Code: "«numbers[id] >= majority» {", Wrong: "true",
		Test: "TestNumberOfAMinorityIsNotCopied", Says: "without a number",
	}, {
		Promise: mutant.Locks, Name: "a changed server gets all keys",
		File: "../voting/call.go", Code: "case «s.disputes(keys)»:", Wrong: "false",
		Test: "TestChangeOnlyCostsTheKeysThatItConcerns", Says: "a removed counter:",
	}, {
		Promise: mutant.Locks, Name: "a shorter max_ttl needs no pause",
		File: "../voting/change.go", Code: "if «c.From.LockLife > c.To.LockLife» &&", Wrong: "false",
		Test: "TestShorterMaxTTLWaitsForTheLongerLocks", Says: "the rival:",
	}, {
		Promise: mutant.Locks, Name: "a quarantine only covers the proxy's own locks",
		File: "../voting/set.go", Code: "}\n\treturn «q.bound.life»", Wrong: "Quarantine(q.MaxTTL, q.Drift)",
		Test: "TestQuarantineOutlastsTheLongerLocksOfOtherProxies", Says: "a rival after it has read the change:",
	}, {
		Promise: mutant.Locks, Name: "a superseded server counts",
		File: "../voting/seats.go", Code: "«s.repairedBy < q.repairs.at(s.index)»", Wrong: "false",
		Test: "TestNewProxyDoesNotCountASupersededServer", Says: "A and C:",
	}, {
		Promise: mutant.Locks, Name: "a repair copies before it has told the others",
		File: "../voting/superseded.go", Code: "q.repairs.raised(server, «number»)", Wrong: "0",
		Test: "TestRepairShutsOutTheEarlierServerBeforeItCopies", Says: "after the copy:",
	}, {
		Promise: mutant.Locks, Name: "a replaced server counts",
		File: "../voting/seats.go", Code: "case «s.seats.turns.at(s.index) >= q.seats.turns.at(s.index)»:", Wrong: "true",
		Test: "TestReplacedServerIsNeverCountedAgain", Says: "A and C:",
	}, {
		Promise: mutant.Locks, Name: "votes of two eras count",
		File: "../voting/call.go", Code: "case «era != 0 && era != s.q.era»:", Wrong: "false",
		Test: "TestVotesOfTwoErasAreNotCounted", Says: "A and C:",
	}, {
		Promise: mutant.Locks, Name: "a new server takes its seat at once",
		File: "../voting/stored.go", Code: "|| «q.isVacated(s.index)»)", Wrong: "true",
		Test: "TestServerThatInitialisesItselfWaitsForTheLocksOfTheReplacedOne", Says: "B and D:",
	}, {
		Promise: mutant.Locks, Name: "a queued call is not checked again",
		File: "../voting/batch.go", Code: "if s.admit(«c.Call», c.done) {", Wrong: "Call{Script: c.Script}",
		Test: "TestQueuedCallHeedsAChangeOfItsIteration", Says: `begin with "+:"`,
	}, {
		Promise: mutant.Locks, Name: "a pad outlasts the quarantine",
		File: "settings.go", Code: "replyMargin), «2*t.timeout»)", Wrong: "max(2*t.timeout, 4*expected)",
		Test: "TestLateMajorityLeavesTheWholeTTL", Says: "longer than quarantines",
	}, {
		Promise: mutant.Locks, Name: "a late acquisition is not prolonged",
		File: "prolong.go", Code: "if «!t.terms.isLate(t.e.clock.Now().Since(t.began))» {", Wrong: "true",
		Test: "TestLateMajorityLeavesTheWholeTTL", Says: "SET, slow by",
	}, {
		Promise: mutant.Locks, Name: "a minority prolongs a lock",
		File: "prolong.go", Code: "case «stored >= e.majority» && t.terms", Wrong: "stored > 0",
		Test: "TestLockThatCannotBeProlongedIsGivenBack", Says: "the reply is",
	}, {
		Promise: mutant.Locks, Name: "a lock is prolonged after its end",
		File: "prolong.go", Code: "&& «t.terms.validity(e.clock.Now().Since(t.began)) > 0»:", Wrong: "true",
		Test: "TestLockIsNotProlongedAfterItsEnd", Says: "-NOQUORUM",
	}, {
		Promise: mutant.Locks, Name: "a late reply is not renewed",
		File: "command.go", Code: "if «r.Verdict != Yes» {", Wrong: "true",
		Test: "TestPausedProxyGrantsTheWholeTTL", Says: "too slow",
	}, {
		Promise: mutant.Locks, Name: "a refused renewal grants the lock",
		File: "prolong.go", Code: "case «a.Values[0].Int == statusDone»:", Wrong: "true",
		Test: "TestLateReplyGrantsNoLockThatHasChangedHands", Says: "a second holder",
	}, {
		Promise: mutant.Locks, Name: "new keys: a running proxy does not wait",
		File: "../voting/stored.go", Code: "if «wasOther» {", Wrong: "false",
		Test: "TestChangeOnlyCostsTheKeysThatItConcerns", Says: "while the others read it:",
	}, {
		Promise: mutant.Counters, Name: "a repair outlasts a change",
		File: "../voting/repair.go", Code: "r.turns) || «!q.isVacated(s.index)»:", Wrong: "false",
		Test: "TestRepairEndsIfTheSettingsChangeMeanwhile", Says: "has got the old settings",
	}, {
		Promise: mutant.Counters, Name: "a round of a counter has no era",
		File: "../counter/round.go", Code: "Era: «r.era»}", Wrong: "0",
		Test: "TestReadOfACounterStaysInItsEra", Says: "A and C:",
	}, {
		Promise: mutant.Isolation, Name: "split votes wait for a hanging server",
		File: "acquire.go", Code: "if «t.isLimited» ||", Wrong: "true",
		Test: "TestSplitVotesDoNotWaitForAHangingServer", Says: "takes",
	}})
}
