package simtest

// diskAndClockMutants leave a file that does not load, fill a disk again and again, or misjudge a restart loop or a clock.
func diskAndClockMutants() []unitMutant {
	const (
		file     = "replication/aof/file.go"
		watch    = "replication/aof/watch.go"
		loads    = "pools/last_probe_loads.go"
		outlasts = "TestFailedWriteAndItsCureOutlastAllProxies"
		later    = "TestOnlyARewriteAfterTheFailureCounts"
		alone    = "TestFailedRewriteAloneIsReportedButNotRepeated"
		rare     = "TestRewritesThatDoNotFitGetRare"
		beside   = "TestFailedRewritePutsTheFilesOnItsMachineInDoubt"
		planned  = "TestOnlyPlannedStepsWaitForARewrite"
		loop     = "TestOnlyLoadsThatNeverFinishAreALoop"
	)
	return []unitMutant{
		{"a failed write leaves no trace", watch, "case «f.writeFails»:", "false", outlasts, "new proxies after the failure: "},
		{"each new proxy asks for a rewrite", watch, "&& «hasScript(l.Ask, f.noteDigest())»:", "false", outlasts, "new proxies after the cure: "},
		{"a flushed note stays away", watch, "(needed || «l.Decides»)", "false", outlasts, "after SCRIPT FLUSH: "},
		{"an old note covers a new failure", watch, "«!f.isUncounted»", "true", "TestOldNoteDoesNotCoverAnUncountedFailure", "the second failure: "},
		{"an earlier rewrite cures a file", file, "f.cure, f.filler = «s.rewrites+1»,", "s.rewrites", later, "a failure during a rewrite: "},
		{"new statistics make a file incurable", file, "|| «wasReset && f.cure > 0» {", "false", later, "after the pause: "},
		{"the pause between rewrites stays short", file, "«pauseFactor*f.pause»", "f.pause", rare, "after a day: "},
		{"a new coordinator fills the disk at once", file, "if hasJustFailed && «!wasFailing» {", "false", rare, "a new coordinator: "},
		{"a failed rewrite is harmless", file, "(f.cure > 0 || «f.rewriteFailed»)", "false", alone, "own rewrite has failed: "},
		{"a sound file is risked", file, "case «f.cure == 0»:", "!f.needsRewrite()", alone, "without a failed write: "},
		{"a replica's disk is filled again", file, "(«f.isReplica» ||", "false",
			"TestReplicaGetsNoSecondRewriteThatMayNotFit", "a day after the failure: "},
		{"another replica's disk is filled again", file, "|| «n.hasReplica»)", "false",
			"TestNoSecondRewriteFillsTheDiskOfAnotherReplica", "a day beside a replica: "},
		{"a failed rewrite harms no neighbour", file, "if «n.filledAt.After(f.heeded)» {", "false", beside, "rewrite has failed: "},
		{"a neighbour's rewrite fills the disk, too", file, `&& «n.filler != ""» {`, "false", beside, "rewrite has failed: "},
		{"a rewrite in doubt is repeated", file, `f.lacksRoom && «f.filler != ""»:`, "false",
			"TestRewriteInDoubtIsRequestedOnceByTheCoordinator", "a day after it has failed: "},
		{"only the coordinator asks for a rewrite", file, "return «!f.wasTried» &&", "false",
			"TestMemberAsksOnceIfTheCoordinatorDoesNot", "finds no note: "},
		{"servers of a machine rewrite together", watch, "&& «w.takeTurn(l)» {", "true", "TestServersOfAMachineRewriteInTurn", "its neighbour rewrites: "},
		{"a planned failover ignores a rewrite", "replication/replset/first_file.go", "«slices.Contains(n.view.NeedRewrite, address)»", "false",
			planned, "a planned failover:"},
		{"a failover prefers a doubtful file", "replication/replset/candidates.go", "«slices.Contains(needRewrite, s.Address)»", "false",
			planned, "a failover with a choice:"},
		{"a move switches before a rewrite", "topology/securing_copies.go", "&& «d.NeedsRewrite()» {", "false",
			"TestSwitchWaitsForARewriteAfterAFailedWrite", "before the rewrite"},
		{"one long load is a loop", loads, "&& «runID != l.runID»", "true", loop, "aa-bb: "},
		{"finished loads are a loop", loads, "if «c.Code == state.AnswersAgain» ||", "false", loop, "aa+-bb+-cc: "},
		{"a reboot is a start", loads, "isLoop := «l.answered» >=", "l.starts", loop, "aa-??-c: "},
		{"a restore ignores a fast clock", "move/restore_clocks.go", "return «least»", "0", "TestOnlyACertainDifferenceOfClocksShiftsAKey", "a fast clock:"},
		{"a slow reply is a wrong clock", "serverinfo/clock.go", "behind := «asked».Sub", "answered", "TestNoDelayCountsAsAWrongClock", "is off by -1m0s"},
	}
}
