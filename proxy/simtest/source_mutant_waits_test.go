package simtest

// waitUnitMutants break the rules by which the commands of a cache wait, and are repeated.
func waitUnitMutants() []unitMutant {
	const (
		waits  = "../proxy/session/cache_waits.go"
		narrow = "../proxy/session/narrow.go"
		in     = "../proxy/"

		departure = "../proxy/session/departure.go"
		written   = "../proxy/session/written.go"
	)
	return []unitMutant{
		{"a cache repeats a write after a later one", waits, "s.drained, «s.overtakenOnKey(seq)»:", "false",
			in + "TestRefusedWriteOfACacheIsNotExecutedAfterALaterOne", "is pending"},
		{"a cache repeats a write after one that follows a reload", waits, "if «!slices.Contains(s.Loop.Backends, k.options)» {", "!slices.Contains(s.Loop.Backends, k.options) && false",
			in + "TestCacheRepeatsNoWriteAfterOneThatFollowsAReload", "is pending"},
		{"a repeated read can see a later write", waits, "k.avoids |= «later.servers & k.servers»", "0",
			in + "TestReadIsNotRepeatedWhereALaterWriteMayHaveChangedItsKey", "pending are"},
		{"a cache repeats an uncertain write", waits, "case «k.uncertain», len(k.text) == 0", "false",
			in + "TestCacheGivesAnErrorInOrderWhereOtherPoolsDisconnect", "pending are"},
		{"a brief takes the context of a later command", "../proxy/session/brief.go", "if «!hasBriefs(cmd)» {", "false",
			in + "TestCommandIsNotRepeatedForTheAccountOfALaterLogin", "is pending"},
		{"an MGET keeps values from before a repeated write", narrow, "toRepeat && «e.request.mayWrite» &&", "false",
			in + "TestMGETIsRepeatedWholeAfterAWriteThatIsRepeated", "pending are"},
		{"an MGET is always repeated whole", narrow, "if «k.arrived == nil» {", "true", in + "TestOnlyTheFailedPartOfAnMGETIsRepeated", "pending are"},
		{"each command of a pipeline waits in vain", waits, "&& «!d.conn.Exhausted()»:", "true", in + "TestSilentServerCostsAPipelineOneLimit", "the client gets"},
		{"the write of a client that has left is sent", departure, "s.abandoned, s.FastPath = «true», false", "false",
			in + "TestRestOfAPipelineThatASilentServerHasHeldIsDroppedInAnyPool", "the executor gets"},
		{"any wait drops a pipeline", departure, "if «silent.among(servers)» {", "silent.among(servers) || true", in + "TestOtherWaitsDropNothing", "a distant server"},
		{"a release is dropped", written, "&& «entry.Class == locks.Release»", "false", in + "TestReleaseOfALockInAPoolOutlastsItsClient", "the servers get"},
		{"another client's lock is forgotten", written, "Writes() && «!s.isLock(key)» &&", "true",
			in + "TestOnlyKeysThatDroppedWritesWouldChangeAreForgotten", "owned-lock"},
		{"a read-only account deletes keys", "../proxy/session/rest.go", "|| «!s.Permits(cmd)» &&", "false",
			in + "TestDroppedWriteIsOnlyForgottenWithItsAccountsRights", "UNLINK"},
		{"a hold-up outlasts its commands", departure, "s.heldUp && («s.outage != nil» || !s.replies", "true",
			"../proxy/TestOutageThatAnIdleClientHasSurvivedDropsNothing", "the servers get"},
		{"a read overtakes the purge of its server", "../proxy/session/unsettled.go", "|| «u.of(all) != (reasons{})» {", "u.of(all).debts < 0",
			in + "TestServerIsFlushedBeforeItIsReadIfTooManyWritesHaveFailed", "the servers get"},
		{"a deletion overtakes an abandoned write", "../proxy/session/debts.go", "; «l.Peers.unsettled.of(d.keyID).writes == 0» {", "true",
			in + "TestNoLoopOvertakesAnAbandonedWriteOrItsDeletion", "UNLINK"},
		{"a read overtakes the deletion of its key", "../proxy/session/unsettled.go", "|| «a.hopeless» {", "true",
			in + "TestNoLoopOvertakesAnAbandonedWriteOrItsDeletion", "GET"},
		{"a WATCH that has waited in vain counts", "../proxy/multi/commands.go", "tx.WatchLost = «true»", "false",
			in + "TestTransactionThatHasWaitedInVainIsNotExecuted", "is pending"},
		{"a cache reports a lost watch", "../proxy/multi/watched.go", "&& «!s.Options(s.Place(tx.watched.keys[0]).Server).Reroutes»", "true",
			in + "TestLostWatchInACacheIsNil", "EXECABORT"},
		{"commands wait again after an overdue change", "backend/patience.go", "s.stranded || «s.held» }", "false",
			in + "TestCommandsStopWaitingWhenAChangeIsOverdue", "the client gets"},
	}
}
