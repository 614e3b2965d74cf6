package simtest

// memberMutants break the warnings of full disks, failed first backups and missed rotations.
func memberMutants() []unitMutant {
	const (
		attempt = "state/backups_attempt.go"
		judge   = "fleet/rotation/judge.go"
		overdue = "TestBackupsThatHaveNeverSucceededAreOverdue"
	)
	return []unitMutant{
		{"a member's failed trial is ignored", "store/raft/journal_trial.go", "j.noteTrial(«err»)", "nil",
			"TestIdleMembersNameThoseThatCannotWrite", "each member names those that cannot write"},
		{"a full member's refusals lengthen Raft's pauses", "store/raft/transport.go", "else if «!a.Success && a.Term == q.Term» {", "false",
			"TestMemberGetsItsEntriesOnceItCanWriteAgain", "the library has got a refusal"},
		{"a broken connection passes for a trial", "store/raft/unwritable_disks.go", "&& «!errors.Is(err, errSilent)» {", "false",
			"TestFirstTrialAfterARestartIsNotLostOnAnOldConnection", "seems able to write"},
		{"a failed first backup seems to run", attempt, "if «e.Action == BackupFailed» {", "false", overdue, "failed: "},
		{"one failure makes working backups overdue", attempt, "case «!b.Due.IsZero()»:", "false", overdue, "one failure after others: "},
		{"a returning member's old password is no warning", judge, "!c.own.has(c.theirs[0]) && «c.wasAway»:", "false",
			"TestMemberThatWasAwayIsNamedByAll", `want "c lacks!"`},
		{"restarts of the others excuse a missed step", "fleet/rotation/record.go", "|| «slices.Contains(e.Missed, login)»", "false",
			"TestMissedStepStaysAWarningWhileTheOthersRestart", `want "c lacks!"`},
		{"each step of a rotation is a warning", judge, "add(lacks, «stepGrace»)", "noGrace", "TestRollingRotationIsNoWarning", "a warning after"},
		{"members cannot have other passwords on purpose", judge, "belongTogether := «c.roams» ||", "true",
			"TestMembersMayDifferUnlessTheyShareClients", `want ""`},
		{"the store gets a password's hash", "fleet/rotation/blind.go", "EncodeToString(«product»)", "x[:]",
			"TestNothingInTheStoreFollowsFromAPasswordAlone", "another fleet with this password stores"},
	}
}
