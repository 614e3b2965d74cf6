package simtest

import (
	"cmp"
	"errors"
	"os"
	osexec "os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// unitMutant is a sourceMutant for a rule that no simulation reaches. A test of another package must catch it.
type unitMutant struct {
	name, file, code, wrong string
	// test is in the package of file, unless a folder in internal precedes its name. says is a part of the message with which it must fail.
	test, says string
}

func (m unitMutant) testName() string { return path.Base(m.test) }

// folder returns that of the test.
func (m unitMutant) folder() string {
	folder, _ := path.Split(m.test)
	return path.Join("../../internal", cmp.Or(folder, path.Dir(m.file)))
}

func unitMutants() []unitMutant {
	const (
		attach      = "replication/replset/attach.go"
		consent     = "pools/consent.go"
		faults      = "replication/replset/faults.go"
		firstFile   = "replication/replset/first_file.go"
		link        = "move/link.go"
		modules     = "replication/replio/modules.go"
		refusals    = "replication/replset/refusals.go"
		securing    = "topology/securing.go"
		setReplicas = "topology/set_replicas.go"
		lastProbe   = "pools/last_probe.go"
		waits       = "replication/replset/waits.go"
	)
	return slices.Concat(returnUnitMutants(), evictionUnitMutants(), transferMutants(), paceUnitMutants(), strangerUnitMutants(), patternMutants(), adoptionMutants(), newKeyMutants(), databaseUnitMutants(), absenceUnitMutants(), waitUnitMutants(), cacheErrorMutants(), forgetUnitMutants(), initMutants(), installerMutants(), keeperMutants(), lockScriptMutants(), lackingMutants(), misfitMutants(), plainTransactionMutants(), standbyUnitMutants(), statusMutants(), linkUnitMutants(), routeMutants(), quorumMutants(), rivalMutants(), lockBatchMutants(), lockPadMutants(), counterBackupMutants(), diskAndClockMutants(), wayBackMutants(), memberMutants(), moveInMutants(), machineMutants(), []unitMutant{
		// A server is only overwritten with proof.
		{"only the history keeps a server", attach, "&& «a.found.proofIn(n.record) == unproven» {", "false",
			"TestServerWithoutProofIsMarkedAsDiverged", "0.5.0 would overwrite the server"},

		// Planned steps wait for the disk.
		{"status --wait ignores a first file", "cli/status_wait.go", "s.Unsaved(); «len(unsaved) > 0» {", "false",
			"TestStatusWaitsForEachMissingPartButNotForWarnings", `"unsaved": true, it waits for ""`},
		{"a Pod is ready before its first file", "kube/attendant.go", "case «own.unsaved»:", "false",
			"TestServerIsReadyWithAFullCopyAndStopsOnceItIsOut", "replica, not on disk: "},
		{"a later rewrite counts as the first file", firstFile, "return «ended >= number && !s.Failed» ||", "false",
			"TestFirstFileEndsWithTheFirstRewriteThatSucceeds", "a later rewrite has begun between two polls: "},
		{"the only copy on a disk may stop", firstFile, "if «!n.isUnsaved(n.entry.Address)» ||", "true",
			"TestOnlyPlannedFailoversWaitForTheFirstFile", "the stop of the only copy on a disk:"},
		{"an announced stop waits for a disk", firstFile, "return «n.order.Ticket != 0» &&", "true",
			"TestAnnouncedStopDoesNotWaitForTheFirstFile", "the handover:"},
		{"a server that saves nothing is waited for", firstFile, "|| «hasStoppedSaving» {", "false",
			"TestServerThatSavesNothingIsNotWaitedFor", "it saves nothing: "},

		// Advice that loses data only follows lasting silence.
		{"a node advises force after a short silence", waits, "«n.now.Sub(p.silentSince) < state.LastingSilence»", "false",
			"TestForcedFailoverIsOnlyAdvisedAfterLastingSilenceOfAllMissingServers", "a short silence: "},
		{"a node takes a refusal for silence", waits, "found.answers() || «found.trouble().ShowsLife()»:", "false",
			"TestForcedFailoverIsOnlyAdvisedAfterLastingSilenceOfAllMissingServers", "a third server shows life: "},
		{"a proxy gives up after a short silence", lastProbe, "«time.Since(s.silentSince) < state.LastingSilence»", "false",
			"TestOwnLookWithholdsAdviceThatLosesData", "does not begin the silence anew"},
		{"a server that loads is dead", lastProbe, "«s.condition.Code != state.AnswersAgain»",
			"s.condition.Code != state.AnswersAgain && s.condition.Code != state.Loading",
			"TestOwnLookWithholdsAdviceThatLosesData", "loading: "},
		{"a server that refuses the login is dead", lastProbe, "«s.condition.ShowsLife()» &&",
			"s.condition.ShowsLife() && s.condition.Code != state.WrongPassword", "TestOwnLookWithholdsAdviceThatLosesData", "its password: "},
		{"a server that fails the handshake is dead", lastProbe, "«remote.IsTLSFailure(c.Detail)»", "false",
			"TestOwnLookWithholdsAdviceThatLosesData", "its certificate: "},
		{"a server is dead if only one side uses TLS", "pools/last_probe_tls.go", `if «t.mismatch == ""» {`, "true",
			"TestServerIsNotDeadIfOnlyOneSideUsesTLS", "a server that expects TLS counts as"},
		{"status gives up keys that may return", "admin/findings/down.go", "return «s.Condition.MayReturn» ||", "false",
			"TestKeysAreOnlyGivenUpAfterLastingSilence", "after a short silence, the advice is"},

		// No time limit ends a copy or a save that makes progress.
		{"the wait for a full copy has a limit", faults, "found.answers() && «l.primary.Receivers > 0»)", "false",
			"TestNoLimitEndsAFullCopyThatGoesOn", "b was: joining, out"},
		{"a replica must answer while it loads its copy", faults, "&& «e.primary.Receivers > 0»\n", "false",
			"TestNoLimitEndsAFullCopyThatGoesOn", "b was: joining, out"},
		{"backups count as failed copies", faults, "«min(fresh, int64(primary.Tools))»", "0",
			"TestNoLimitEndsAFullCopyThatGoesOn", "b was: joining, out"},
		{"others' copies end one that goes on", faults, "«found.Copied >= w.copied»", "false",
			"TestNoLimitEndsAFullCopyThatGoesOn", "b was: joining, out"},
		{"a slow reply ends a move", link, "«len(l.in) > had»", "false",
			"TestOnlyAServerThatMakesNoProgressTimesOut", "a reply arrives slowly: "},
		{"a slow batch ends a move", link, "return «l.unsent < before»", "false",
			"TestOnlyAServerThatMakesNoProgressTimesOut", "a batch leaves slowly: "},
		{"the wait for a giver's snapshot has a limit", securing, "if «keys > p.keysSaved» ||", "false",
			"TestTheSweepWaitsForTheSnapshotOfAGiverWhileItAdvances", "the wait ends after"},
		{"a long copy uses up the wait for a replica", securing, "now.Sub(«s.copying») >=", "s.began",
			"TestAReplicaThatDisconnectsAfterALongCopyIsWaitedFor", `does not wait for "which has disconnected"`},
		{"a change gives up a long copy", setReplicas, "if «len(s.replication.ReplicasThat(copies)) > 0» {", "false",
			"TestChangeWaitsForAFullCopyWithoutALimit", "does not wait for its replica"},
		{"a request gives up a long copy", "admin/waiting.go", "; «now != reached» {", "false",
			"TestChangeHasNoTimeLimitWhileACopyAdvances", "while a copy advances: 504"},
		{"ringmain failover gives up a long copy", "cli/failover_switcher.go", "&& «now != s.progress» {", "false",
			"TestUsualPatienceOfAFailoverBeginsAnewWithEachProgress", "goesOn:true}: overdue is true"},
		{"a server's unit limits its last save", "cli/production/production.go", `«render("server.service", "@PROGRAM@", o.Server)»`,
			`render("server.service", "@PROGRAM@", o.Server, "TimeoutStopSec=infinity", "TimeoutStopSec=90")`,
			"TestStopOnlyKillsAServerWhoseSaveHasStalled", "the unit limits a stop"},

		// reload --force confirms one change.
		{"a consent outlasts its change", consent, "return «isFor(c.inUse)» ||", "false",
			"TestConsentEndsWithItsChange", "outlasts a change that is made"},
		{"a consent outlasts another goal", consent, "|| «c.goal != earlier.goal» &&", "false",
			"TestConsentEndsWithItsChange", "outlasts a change that is given up"},
		{"an ended confirmation counts", "pools/cost/confirmation.go", "return «c.Open» &&", "true",
			"pools/TestConsentEndsWithItsChange", "outlasts a change that is cancelled"},
		{"a second confirmation leaves the first open", consent, "if «!found.IsOpenFor(layout)» {", "!found.Open",
			"TestConsentEndsWithItsChange", "outlasts a change that is replaced"},
		{"a review ends a later consent", consent, "return «!c.given.Equal(before.given)» }", "false",
			"TestReviewSparesAConsentThatOvertakesIt", "an earlier review has ended the consent"},
		{"a server that has left gets the pool's password", consent, "return «c.access.At(address).OwnAuth» &&", "false",
			"TestConsentKeepsThePoolsPasswordFromAServerThatHasLeft", "whose entry is removed"},

		// Doubt decides nothing.
		{"a question is asked only once", "topology/doubt.go", "&& «c.world.Now().Before(giveUp)» &&", "false",
			"TestServerOfACacheKeepsItsKeysIfItMissesAQuestionAtAStart", "the server has map[]"},
		{"one failed attempt to attach ends a change", setReplicas, "«c.world.Now().Sub(firstSetback) < setbackTime»", "false",
			"TestChangeOutlastsOneFailedAttemptToAttachItsReplica", "does not wait for its replica"},
		{"a silent new server ends a change", "topology/move.go", "&& «!RestsOnSilence(err)» ||", "true",
			"TestMoveBeginsAgainIfOnlySilenceHasRefusedIt", "did not answer within 1s: the move makes 1 attempts"},
		{"the next attempt begins during a handover", "topology/doubt.go", "&& «!m.isHandingOver()»", "true",
			"TestPauseAfterASilenceOutlastsAHandoverThatItHasAdmitted", "begins during the handover"},
		{"a role that has run out counts against a server", "topology/coordination/calls.go", "if «!errors.Is(err, remote.ErrNoPermit)» ||", "true",
			"TestCommandThatTheRoleHasKeptBackIsSentAfterARenewal", "the store confirms the role: the command is sent 1 times"},
		{"a command is repeated without the role", "topology/coordination/calls.go", "if «c.checkRole(ctx) != nil» {", "false",
			"TestCommandThatTheRoleHasKeptBackIsSentAfterARenewal", "another proxy has the role: the command is sent 2 times"},
		{"a command that may have been executed is repeated", "topology/rerouting/control.go", "&& «!e.failure.Uncertain»", "true",
			"TestErrorOfACallTellsWhetherItMayBeRepeated", "sent before the expiry: it waits for a permit: true"},
		{"the role is not renewed during a write", "topology/coordination/role.go", "«c.storing && value == c.proposed»:", "false",
			"TestRoleLastsWhileTheStoreIsSlowToWrite", "the role runs out behind a late swap reply"},
		{"a renewal waits for the one before", "topology/coordination/role.go", "«c.renewals < maxRenewals» &&", "false",
			"TestLateConfirmationNeitherLengthensTheRoleNorDelaysTheNext", "the role runs out behind one late answer"},
		{"a blocked store leaves a member alone", "fleet/members.go", "&& «wasLive(known)» {", "false",
			"TestMemberDoesNotVoteAloneAfterTheStoreHasBlocked", "[a] are live"},
		{"a stalled replica is dropped at once", faults, "return «e.found.IsSilent» &&", "false",
			"TestScenarios", "want for 400ms b: in_sync"},
		{"no refusal of a module is excused", refusals, `«strings.Contains(command, ".")»`, "false",
			"TestOnlyCommandsOfModulesThatThePrimaryHasRefusedAreExcused", "both have refused it: got false"},
		{"any error of a module is excused", refusals, "«unmatched <= unnamed»", "true",
			"TestOnlyCommandsOfModulesThatThePrimaryHasRefusedAreExcused", "the replica has refused more: got true"},
		{"unequal servers are excused", refusals, "«traits.ExecutesAlike(n.Traits(found.Address), n.Traits(n.entry.Address))»", "true",
			"TestRefusedCommandOfAModuleIsOnlyExcusedBetweenEqualServers", "m 2, the error is excused: true"},
		{"a module's keys are not searched", modules, "|| «!op.NeedsCopy» {", "true",
			"TestDataOfModulesIsFoundBeforeAFullCopy", "an early key: UsesModules is false"},
		{"a search ends after its first pages", modules, "return false, «next», nil", "replset.KeySearch{}",
			"TestDataOfModulesIsFoundBeforeAFullCopy", "a late key: UsesModules is false"},
		{"an index is no data of a module", modules, `«slices.Contains(op.Own.MissingModules(source), "search")»`, "false",
			"TestDataOfModulesIsFoundBeforeAFullCopy", "an index: UsesModules is false"},
		{"a full copy takes a module's data along", attach, "source, «r.UsesModules» ||", "false",
			"TestNoFullCopyTakesDataOfAModuleToAServerWithoutIt", "the primary has such data:"},
		{"a full copy does not wait for the search", attach, "case «r.Search != KeySearch{}»:", "false",
			"TestNoFullCopyTakesDataOfAModuleToAServerWithoutIt", "the search goes on:"},

		// The coordinator's beat is a lease, although it is only in the memory of Raft's leader.
		{"a deposed leader renews the beat", "store/raft/execute.go", "if «!m.confirm(ctx, r, term, q.Witness)» {", "false",
			"TestDeposedLeaderRenewsNoLease", "a deposed leader has renewed the lease"},
		{"a new leader assumes no renewal", "store/raft/memory.go", "if «q.Lease» &&", "false",
			"TestNewLeaderAssumesThatALeaseWasJustRenewed", "looks as if it had not been renewed"},

		// A store can go back.
		{"connections of a higher term stay", "topology/coordination/calls.go", "«conn.Term != c.plan.Term»", "conn.Term < c.plan.Term",
			"TestCoordinatorClosesTheConnectionsOfEveryOtherTerm", "closes the connections [1]"},
		{"a restarted server loses a later notice", "topology/coordination/standins.go", "case ok && «head.Fleet == c.plan.Fleet»:", "false",
			"TestServerWithALaterNoticeKeepsItAndDoesNotStandIn", `"former f 99 {}", the stand-in is "restarted"`},

		// No client is sent to another member while its own may still execute its writes.
		{"a long lease outlasts the wait of the others", "fleet/presence/judge.go", "min(now+awayLimit, «j.roll.pledges.deadline»)", "now+awayLimit",
			"TestNoLongLeaseOutlastsTheWaitOfTheOthers", "keeps clients that have been sent elsewhere"},
		{"a patient member that is cut off keeps its clients", "fleet/presence/judge.go", "&& «now > j.roll.pledges.deadline-dropMargin»", "false",
			"TestAgreeingMemberThatIsCutOffDropsItsClientsBeforeItIsGivenUp", "keeps clients that have been sent elsewhere"},
		{"a late liveness entry renews the deadline", "fleet/presence/liveness.go", "|| «now < p.deadline» {", "true",
			"TestPulseAfterTheDeadlineGivesNoLongLease", "has a lease of 3s"},
		{"clients are sent back before they are dropped", "fleet/presence/agreement.go", "case «isSettled»:", "true",
			"TestSubstituteDropsClientsBeforeTheyAreSentBack", "while the substitute has the client"},
		{"a substitute takes a client that it has ceded", "fleet/presence/agreement.go", "!hasGuests || «allKnow» {", "c.dropped",
			"TestSubstituteDropsClientsBeforeTheyAreSentBack", "takes the client again"},
		{"a thawed member answers from its old view", "fleet/presence/watch.go", "case «w.agreement.agreed»:", "false",
			"TestSubstituteDropsClientsBeforeTheyAreSentBack", "while the substitute has the client"},
		{"a new process names itself before it has read the register", "fleet/presence/watch.go", "case «w.unsure»:", "false",
			"TestSubstituteDropsClientsBeforeTheyAreSentBack", "while the substitute has the client"},
		{"a member is patient before the others agree", "fleet/presence/agreement.go", "&& «allAgreed» &&", "true",
			"TestMemberIsNotPatientBeforeAllOthersAnswerAlike", "is patient while a member names itself"},
		{"a member names itself while another is patient", "fleet/presence/agreement.go", "isInformed && «anyPatient»", "false",
			"TestMembersOnlyAgreeWhileAllHaveTheSetting", "is patient while a member names itself"},
		{"earlier clients get the long lease", "fleet/presence/agreement.go", "wasAgreed && «w.office.IsSettled()»", "true",
			"TestClientsFromBeforeTheAgreementKeepTheShortLease", "before its loops have set these clients apart"},
		{"local clients are grouped beside a member of 0.6.0", "fleet/presence/local.go", "&& «!m.GroupsLocal» {", "false",
			"TestLocalClientsKeepTheirMembersWhileOneOf060TakesPart", "a member of 0.6.0 names"},
		{"regrouped clients get a tenure that has ended", "fleet/presence/agreement.go", "|| «!slices.Equal(a.local, local)») &&", "len(local) < 0",
			"TestClientsOnTheMachineOfANewMemberGetTheShortLease", "their tenure lasts: false"},
	})
}

// Reading the tests also keeps Go from reusing a result of this package after one of them has changed.
func TestUnitMutantsNameTestsThatExist(t *testing.T) {
	tests := map[string]string{} // by folder
	for _, m := range unitMutants() {
		if tests[m.folder()] == "" {
			files, _ := filepath.Glob(m.folder() + "/*_test.go") // the pattern is valid
			for _, file := range files {
				text, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				tests[m.folder()] += string(text)
			}
		}
		if !strings.Contains(tests[m.folder()], "\nfunc "+m.testName()+"(") {
			t.Errorf("%s: %s has no %s", m.name, m.folder(), m.test)
		}
	}
}

func TestUnitTestsCatchMistakesInTheSource(t *testing.T) {
	tier.Long(t)
	var folders []string
	for _, m := range unitMutants() {
		folders = append(folders, m.folder())
	}
	slices.Sort(folders)
	programs := buildTestsWith(t, mutatedFiles(t), slices.Compact(folders)...)
	isSound := map[string]bool{} // by folder and test
	for _, m := range unitMutants() {
		t.Run(m.name, func(t *testing.T) {
			if key := m.folder() + m.test; !isSound[key] {
				out, err := m.runTest(programs, "")
				if runtime.GOOS != "linux" && strings.Contains(out, "no tests to run") {
					t.Skipf("%s needs Linux", m.test)
				}
				if err != nil || !strings.Contains(out, "--- PASS: "+m.testName()+" ") {
					t.Fatalf("%s does not pass without the mistake: %v\n%s", m.test, err, out)
				}
				isSound[key] = true
			}
			out, err := m.runTest(programs, m.name)
			var exit *osexec.ExitError // a panic or a timeout has the code 2
			if !errors.As(err, &exit) || exit.ExitCode() != 1 || !strings.Contains(out, m.says) {
				t.Errorf("%s does not fail with %q: %v\n%s", m.test, m.says, err, out)
			}
		})
	}
}

// runTest runs the test with the mistake of a name, or with none. programs is the result of buildTestsWith.
func (m unitMutant) runTest(programs, mistake string) (string, error) {
	run := osexec.Command(testProgram(programs, m.folder()), "-test.run", "^"+m.testName()+"$", "-test.timeout", "5m")
	if mistake == "" { // only then, because the log of a test that passes could contain m.says
		run.Args = append(run.Args, "-test.v")
	}
	run.Dir = m.folder()
	run.Env = append(run.Environ(), mutantVariable+"="+mistake)
	out, err := run.CombinedOutput()
	return string(out), err
}
