package proxy

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.Order, Name: "a cache repeats a write after a later one",
		File: "session/cache_waits.go", Code: "s.drained, «s.overtakenOnKey(seq)»:", Wrong: "false",
		Test: "TestRefusedWriteOfACacheIsNotExecutedAfterALaterOne", Says: "is pending",
	}, {
		Promise: mutant.Order, Name: "a repeated read can see a later write",
		File: "session/cache_waits.go", Code: "k.avoids |= «later.servers & k.servers»", Wrong: "0",
		Test: "TestReadIsNotRepeatedWhereALaterWriteMayHaveChangedItsKey", Says: "pending are",
	}, {
		Promise: mutant.Order, Name: "an MGET keeps values from before a repeated write",
		File: "session/narrow.go", Code: "toRepeat && «e.request.mayWrite» &&", Wrong: "false",
		Test: "TestMGETIsRepeatedWholeAfterAWriteThatIsRepeated", Says: "pending are",
	}, {
		Promise: mutant.NoLateWrites, Name: "a write is completed on the process that may still execute it",
		File: "session/forget.go", Code: "&& «conn.RunID() != key.runID» &&", Wrong: "true",
		Test: "TestWriteStaysUncertainIfItsServerStaysInUse", Says: "EXISTS",
	}, {
		Promise: mutant.ClientsThatLeave, Name: "the write of a client that has left is sent",
		File: "session/departure.go", Code: "s.abandoned, s.FastPath = «true», false", Wrong: "false",
		Test: "TestRestOfAPipelineThatASilentServerHasHeldIsDroppedInAnyPool", Says: "the executor gets",
	}, {
		Promise: mutant.ClientsThatLeave, Name: "any wait drops a pipeline",
		File: "session/departure.go", Code: "if «silent.among(servers)» {", Wrong: "silent.among(servers) || true",
		Test: "TestOtherWaitsDropNothing", Says: "a distant server",
	}, {
		Promise: mutant.ClientsThatLeave, Name: "another client's lock is forgotten",
		File: "session/written.go", Code: "Writes() && «!s.isLock(key)» &&", Wrong: "true",
		Test: "TestOnlyKeysThatDroppedWritesWouldChangeAreForgotten", Says: "owned-lock",
	}, {
		Promise: mutant.ClientsThatLeave, Name: "a read-only account deletes keys",
		File: "session/rest.go", Code: "|| «!s.Permits(cmd)» &&", Wrong: "false",
		Test: "TestDroppedWriteIsOnlyForgottenWithItsAccountsRights", Says: "UNLINK",
	}, {
		Promise: mutant.ClientsThatLeave, Name: "a deletion overtakes an abandoned write",
		File: "session/debts.go", Code: "; «l.Peers.unsettled.of(d.keyID).writes == 0» {", Wrong: "true",
		Test: "TestNoLoopOvertakesAnAbandonedWriteOrItsDeletion", Says: "UNLINK",
	}, {
		Promise: mutant.AtMostOnce, Name: "a cache repeats an uncertain write",
		File: "session/cache_waits.go", Code: "case «k.uncertain», len(k.text) == 0", Wrong: "false",
		Test: "TestCacheGivesAnErrorInOrderWhereOtherPoolsDisconnect", Says: "pending are",
	}, {
		Promise: mutant.AtMostOnce, Name: "an MSET is sent again after OOM",
		File: "fanout/fanout.go", Code: "&& «!backend.Unavailable(p.firstChunk())» }", Wrong: "false",
		Test: "TestSplitWriteThatAFullServerHasRefusedIsNotSentAgain", Says: "the client gets",
	}, {
		Promise: mutant.AtMostOnce, Name: "a part that was refused counts as executed",
		File: "fanout/merge.go", Code: "if «!p.usable(m.How.Kind)» {", Wrong: "false",
		Test: "TestSplitWriteStaysUncertainIfAServerRefusesItsPart", Says: "no single UNCERTAIN",
	}, {
		Promise: mutant.NoStaleReads, Name: "a search skips a server that keeps its keys",
		File: "fanout/pool_record.go", Code: "if «failIfUnserved(s)» {", Wrong: "false",
		Test: "TestSearchFailsWhileAServerIsOutButNotRerouted", Says: "CLUSTERDOWN",
	}, {
		Promise: mutant.NoStaleReads, Name: "confirmed names outlast their plan",
		File: "servers/record.go", Code: "if «use.Recorded» {", Wrong: "use.Recorded && s.records[server].known == nil",
		Test: "TestFleetSendsANameOnlyUntilARefugeHasConfirmedIt", Says: "EXISTS",
	}, {
		Promise: mutant.NoStaleReads, Name: "only scripts that write void a record",
		File: "scripts/plan.go", Code: "plan.Unproven = «keys.Found» &&", Wrong: "keys.Found && cmd.MayWrite()",
		Test: "TestFleetRecordsEveryKindOfUseFirstOnTheSameConnection", Says: "EVAL_RO",
	}, {
		Promise: mutant.NoStaleReads, Name: "a read overtakes the purge of its server",
		File: "session/unsettled.go", Code: "|| «u.of(all) != (reasons{})» {", Wrong: "u.of(all).debts < 0",
		Test: "TestServerIsFlushedBeforeItIsReadIfTooManyWritesHaveFailed", Says: "the servers get",
	}, {
		Promise: mutant.NoStaleReads, Name: "a read overtakes the deletion of its key",
		File: "session/unsettled.go", Code: "|| «a.hopeless» {", Wrong: "true",
		Test: "TestNoLoopOvertakesAnAbandonedWriteOrItsDeletion", Says: "GET",
	}, {
		Promise: mutant.NoStaleReads, Name: "an older value follows the OK of a write",
		File: "session/forget.go", Code: "|| «s.showsOlderValue(seq)» {", Wrong: "false",
		Test: "TestWriteIsNotAcknowledgedBeforeAReplyWithAnOlderValue", Says: "the client got",
	}, {
		Promise: mutant.Counters, Name: "databases share their locks",
		File: "quorumkeys/databases.go", Code: "if «database == 0» {", Wrong: "true",
		Test: "TestExecutorGetsTheNamesOfKeysInTheirDatabase", Says: "db1:count:a",
	}, {
		Promise: mutant.Isolation, Name: "each command of a pipeline waits in vain",
		File: "session/cache_waits.go", Code: "&& «!d.conn.Exhausted()»:", Wrong: "true",
		Test: "TestSilentServerCostsAPipelineOneLimit", Says: "the client gets",
	}, {
		Promise: mutant.Isolation, Name: "a tenant's script selects a database",
		File: "scripts/locks.go", Code: "&& «!entry.Selects»", Wrong: "true",
		Test: "TestTenantRunsNoLockScriptThatSelectsADatabaseOnAPool", Says: "NOSCRIPT",
	}, {
		Promise: mutant.Isolation, Name: "a tenant gets the text of any script",
		File: "quorumkeys/client.go", Code: "(digest); «!isLock» {", Wrong: "isLock && false",
		Test: "TestAccountWithKeyPrefixCanRunScriptsOnLocks", Says: "another client sent",
	}, {
		Promise: mutant.Isolation, Name: "a flooding client takes no turns",
		File: "session/window.go", Code: "|| «s.flood.Floods()» &&", Wrong: "false",
		Test: "TestFloodingClientsTakeTurnsWhileOthersAreActive", Says: "beside another client, it can send",
	}, {
		Promise: mutant.Isolation, Name: "the largest client outlasts short memory",
		File: "fairness/memory_loop.go", Code: "if «total <= l.shared.limit.Load()» || l.aborting", Wrong: "true",
		Test: "TestShortMemoryDisconnectsLargestClientFirst", Says: "the big one false",
	}, {
		Promise: mutant.Limits, Name: "unread replies slow no client down",
		File: "session/window.go", Code: "return «buffered <= max(ioloop.LowWater, room)»", Wrong: "true",
		Test: "TestReadingPausesAtHalfOfClientOutput", Says: "reading never pauses",
	}, {
		Promise: mutant.Limits, Name: "pending requests may have any size",
		File: "session/window.go", Code: "&& «s.pendingRequests < maxPendingRequests» &&", Wrong: "true",
		Test: "TestPendingRequestsAreLimitedInBytes", Says: "requests of 100 kB are pending",
	}, {
		Promise: mutant.Limits, Name: "a client that reads nothing stays",
		File: "fairness/holders.go", Code: "case «inactiveFor >= limits.Stall»:", Wrong: "false",
		Test: "TestClientThatReadsNothingIsDisconnected", Says: "disconnected: false",
	}, {
		Promise: mutant.Limits, Name: "unread messages pile up",
		File: "session/pushes.go", Code: "case «s.pushed > min(MaxPushed, s.Loop.Limits.ClientOutput)»:", Wrong: "false",
		Test: "TestOnlySlowSubscriberIsDisconnected", Says: "the client was not disconnected",
	}, {
		Promise: mutant.Limits, Name: "a transaction may have any size",
		File: "multi/queue.go", Code: "if «!tx.fits(s, size)» {\n\t\ttx.noteRefused(s, misfit.TooLarge, s.Last", Wrong: "false",
		Test: "TestQueuedCommandsAreLimitedAndCountAsMemory", Says: "the transaction is larger",
	}})
}
