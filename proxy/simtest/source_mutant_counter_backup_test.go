package simtest

// counterBackupMutants break the rules that keep a backup and a restore of counters from repeating numbers.
func counterBackupMutants() []unitMutant {
	const (
		survey  = "consensus/counter/survey.go"
		reader  = "consensus/voting/reader.go"
		servers = "consensus/voting/restore.go"
		job     = "quorums/restore.go"
		save    = "quorums/save.go"
		quorums = "backup/counters_save.go"
		prune   = "backup/series_prune.go"
		skip    = "cli/restore_skip.go"

		anyFailure  = "TestSurveyFindsEachAcknowledgedChangeWheneverAServerFails"
		command     = "cli/TestCountersAreRestoredOnlyOnRequestAndAfterTheOldQuorum"
		lacksWrites = "cli/TestBackupCountsNoServerThatMayLackWrites"
		examined    = "TestReaderOnlyReadsTheExaminedProcessWithItsData"
		interrupted = "TestInterruptedRestoreServesNothingPartialAndCanBeRepeated"
		emptied     = "TestRestoreGivesNoIdentityToAnEmptiedServer"
		moves       = "TestSkipMovesCountersAwayFromNumbersThatWereUsed"
	)
	return []unitMutant{
		// A backup has each acknowledged change.
		{"saved counters: one server has all names", survey, "case «s.completed > s.Servers-s.majority()»:", "s.completed > 0",
			anyFailure, "fails after"},
		{"saved counters: the first answer wins", survey, "if «latest.ballot.less(b)» {", "latest.ballot == ballot{}", anyFailure, "deleted1=9"},
		{"saved counters: a minority is enough", survey, "if «len(answers) < s.majority()» {", "len(answers) == 0",
			"TestSurveyFailsIfItLosesItsMajorityAfterTheNames", "got [] 0"},
		{"saved counters: a cursor outlasts a restart", survey, "&& «a.Values[0].Text != process» {", "false",
			"TestSurveyScansARestartedServerAgain", "got [a=1 b=1]"},
		{"saved counters: the last fencing number counts", survey, "highest = «max(highest, v.n)»", "v.n", anyFailure, "new2=1] 0,"},
		{"saved counters: deleted counters are left out", survey, "(«!v.deleted» || s.Deleted == nil)", "true", anyFailure, "got [lowered0"},
		{"saved counters: an unsuitable server is read", reader, "cmp.Or(«i.Problem(FsyncAlways)»,", `""`,
			examined, "may have lost writes is read"},
		{"saved counters: a server in another place is read", reader, "«i.Mismatch(server, nodes, settings, FsyncAlways)»", `""`,
			examined, "in another place is read"},
		{"saved counters: an emptied server is read", reader, "«readerGuard+body»", `"table.remove(ARGV) table.remove(ARGV) " + body`,
			examined, "server 0: got"},
		{"saved counters: another quorum's server counts", save, "case «r.Set != id»:", "false", lacksWrites, `want "another quorum"`},
		{"saved counters: a replaced server counts", save, "case «slices.ContainsFunc(all, r.IsReplaced)»:", "false",
			lacksWrites, `want "has been replaced"`},

		// A backup that lacks counters does not look good, and pushes none out.
		{"saved counters: nothing is a backup", quorums, "if «len(m.Files)+len(m.Quorums) == 0» {", "false",
			"TestMissedQuorumLeavesNoFileAndGetsNoOtherCounters", "a backup of nothing"},
		{"saved counters: each quorum is optional", quorums, "&& «q.IsOptional» &&", "true",
			"TestBackupOfAPoolIsCompleteWithoutAnOptionalQuorum", "[down needed]"},
		{"saved counters: fencing numbers are optional", "config/pattern.go", `«l.Fencing != "off"»`, "false",
			"cli/TestOnlyAQuorumWithoutNumbersIsOptionalInABackup", "optional is true"},
		{"saved counters: the record hides a quorum", "cli/backup_counters.go", "lacking = «q.Name»", `""`,
			"TestBackupIsRecordedWithTheQuorumThatItLacks", `want "safe"`},
		{"saved counters: the last counters are pruned", prune, "case «isLastOfQuorum»:", "false",
			"TestSeriesKeepsTheLastCountersOfEachQuorum", "the folder has"},
		{"saved counters: attempts push earlier days out", prune, "«!d.isRepeatedBy(a.Manifest)»", "true",
			"TestRepeatedAttemptsPushNoEarlierDaysOut", "the folder has"},

		// Only the right, undamaged counters are restored, beyond the numbers that were used.
		{"saved counters: a file needs no end", "backup/counters_file.go", "len(raw) == 0 && «hasFence»:", "true",
			"TestCutOffCountersAreRefused", "gives <nil>"},
		{"saved counters: the checksum is ignored", "backup/counters_find.go", "«hex.EncodeToString(sum.Sum(nil)) != c.SHA256»", "false",
			"TestChangedCounterIsNoticed", "got <nil>"},
		{"saved counters: a missed quorum gets another's counters", "backup/counters_find.go", "if «q.Name == quorum» || len", "false",
			"TestMissedQuorumLeavesNoFileAndGetsNoOtherCounters", `want "could not be read then"`},
		{"saved counters: negative counters go up", skip, "if «saved < 0» {", "false", moves, "down: got 95"},
		{"saved counters: a counter overflows", skip, "«(value > saved) != (add > 0)»", "false", moves, "overflows to"},
		{"saved counters: a fencing number gets inexact", skip, "if «*s.all > max(0, maxRestoredFence-saved)» {", "false",
			moves, "the fencing number is"},
		{"saved counters: fencing numbers go back", skip, "case «n < 0»:", "false", moves, `"-1" is accepted`},
		{"saved counters: fencing numbers skip nothing", skip, "return «saved + *s.all», nil", "saved", command, `fence:15" is`},
		{"saved counters: a preview restores", job, "if «!forGood» {", "false", command, "--skip 100: exit code 0"},

		// Two quorums never serve at once, and none serves a part of a backup.
		{"saved counters: an old server may run", "cli/restore_counters.go", "if «!c.force» {", "false", command, "--yes --skip 100: exit code 0"},
		{"saved counters: an old server may return", job, "left <= 0 {\n\t\t\treturn «err»", "nil", command, "--skip 7: exit code 0"},
		{"saved counters: old locks are not waited for", job, "«max(r.OldLocks, LockLife(r.Config, r.Name))»", "LockLife(r.Config, r.Name)",
			command, "an old lock may be held"},
		{"saved counters: another backup completes a restore", servers, "(own[1] == nil || «*own[1] != r.Source»)", "false",
			interrupted, "other data gives <nil>"},
		{"saved counters: an earlier attempt's counters stay", servers, `«r.Prefix+"*"»`, `"none"`, interrupted, ": <nil>"},
		{"saved counters: a restore takes a server with data", servers, `"EVAL", «restoreBegin», 4`, `"redis.call('SET', KEYS[1], ARGV[1]) return 1"`,
			"TestRestoreNeverOverwritesOtherData", "is taken over"},
		{"saved counters: an earlier restore writes on", servers, `"EVAL", «restoreWrite», 1`, `"return 1"`,
			"TestLaterRestoreShutsAnEarlierOneOut", "it goes on"},
		{"saved counters: identities need no last look", servers, "nil, nil); «err != nil» {", "false", emptied, "got s2: another program"},
		{"saved counters: a minority counts as restored", servers, "case «identified+len(r.pending) <= len(servers)/2»:", "false",
			emptied, "without a majority: got <nil>"},
	}
}
