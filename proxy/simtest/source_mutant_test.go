package simtest

import (
	"errors"
	"fmt"
	"io"
	"os"
	osexec "os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// No mutant on the wire can break a rule that a proxy applies to what it knows, so these mutants are in the source. One build has all of
// them, and a variable of the environment switches one on.

// sourceMutant is a mistake in one expression, a run in which it does harm, and what the checks must then find. If two
// expressions guard a rule, the second has a row with the same name, and without a run.
type sourceMutant struct {
	name string
	// file is a path in the folder internal. It contains code once, in which « and » enclose the expression that wrong replaces.
	file, code, wrong string
	run               func(seed uint64, trace io.Writer) error
	harm              error
}

const (
	mutantVariable = "RINGMAIN_SOURCE_MUTANT"
	// mutantSeeds is how many seeds may be needed to find a mistake.
	mutantSeeds = 10
	// switchFile is added to each package with a mutant.
	switchFile = `package %s

import "os"

var mutant = os.Getenv("` + mutantVariable + `")

func mistaken[T any](name string, sound, wrong T) T {
	if mutant == name {
		return wrong
	}
	return sound
}
`
)

func (s progressScene) run(seed uint64, trace io.Writer) error {
	return errorOf(runProgress(seed, trace, s.with(false)))
}

func (s failoverScene) run(seed uint64, trace io.Writer) error {
	return errorOf(runFailover(seed, trace, failoverHunt{scene: s}.runs()))
}

func (s failoverScene) runInAFleet(seed uint64, trace io.Writer) error {
	return errorOf(runFailover(seed, trace, failoverHunt{scene: s, fleet: true}.runs()))
}

func sourceMutants() []sourceMutant {
	const (
		attach    = "replication/replset/attach.go"
		ballot    = "replication/replset/ballot.go"
		disk      = "replication/replset/disk.go"
		faults    = "replication/replset/faults.go"
		history   = "replication/replset/history.go"
		progress  = "state/progress.go"
		voters    = "topology/coordination/voters.go"
		standIns  = "topology/coordination/standins.go"
		heartbeat = "fleet/heartbeat.go"
	)
	return slices.Concat(returnMutants(), evictionMutants(), leaseMutants(), paceMutants(), strangerMutants(), linkMutants(), slownessMutants(), keepMutants(), standbyMutants(), addressMutants(), databaseMutants(), formatMutants(), absenceMutants(), waitMutants(), leaverMutants(), searchMutants(), outageMutants(), forgetMutants(), distanceMutants(), []sourceMutant{
		{"a late reply takes its step", "replication/replset/requests.go", "if «p.outlastsPhase» {", "true", runForceWithinElection, errNoProgress},
		{"a switch is marked before the replicas have the copies", "topology/switch.go", "\treturn «c.awaitAllReplicas»()",
			"func() error { return nil }", crashInASwitch.run, errOldValue},
		{"keys are copied before the replicas know of the move", "topology/copy.go", "«c.awaitAllReplicas»()",
			"func() error { return nil }", giverFailsInAMove.run, errNoProgress},
		{"the anchor is always the first node", "topology/move.go", "ch.next = «ch.next.WithAnchorOf(m.c.layout())»",
			"ch.next.WithAnchorOf(state.Layout{})", anchorScene{}.run, errAnchorMoved},
		{"a plan lacks the anchor", "state/plan.go", "p.Anchor = «d.Layout.AnchorName()»", `""`, anchorScene{fleet: true}.run, errAnchorMoved},

		{"equal counters prove nothing", progress, "if «p.Writes == 0 || other.Writes == 0» {", "true", fullRestartScene.run, errMissingCopy},
		{"the higher counter does not lead", progress, "«cmp.Compare(p.Writes, other.Writes)»", "0", replicaAheadScene.run, errOverwritten},
		{"the counter comes before the term", ballot, "best == nil || «s.isAhead(best)»",
			"best != nil && s.Writes > best.Writes", deposedAheadScene.run, errLostWrite},
		{"the counter comes before the term", ballot, "|| «s.continues(best)»)", "false", nil, nil},
		{"a file from before a drop is enough", ballot, "«b.hasOutlivedFile(s.Address, best)»", "false", staggeredPowerCutScene.run, errLostWrite},
		{"a file from before a promotion is enough", ballot, "return «wasPrimary» ||", "false", lostPromotionScene.run, errLostWrite},
		{"a file from before a promotion is enough", ballot, "case «wasDropped»:", "false", nil, nil},
		{"at a tie, the first server leads", ballot, "if «former != nil && !best.isAhead(former)» {", "false", tieScene.run, errNeedlessChange},
		{"a restart keeps the term", "replication/replset/term.go", "n.use(«r»)\n\tif before != nil {",
			"func() *state.Replication { kept := *r; kept.Term = cmp.Or(before, r).Term; return &kept }()", tieScene.run, errSameTerm},
		{"a replica that may have skipped wins by its counter", ballot, "«isWhole» && !entry.New", "true", runSkipperAhead, errLostWrite},
		{"a former primary never wins by its counter", ballot, "|| «s.hasWrittenItsData()» ||", "false", lostPromotionScene.run, errLostWrite},
		{"a counter that began again counts", progress, "&& «counter >= CounterBase» {", "true", evictedCounterScene.run, errOverwritten},
		{"a replica is compared with later writes", history, "own.IsWithin(«end.Progress»)", "state.Progress{Term: end.Term + 1}", rebuildScene.run, errOverwritten},
		{"the number of a term proves its line", "state/history.go", "«end.Line == line»", "true", reusedTermsScene(false).run, errOverwritten},
		{"a low term is from before the history", history, "&& «s.mayPrecede(r)»:", "true", reusedTermsScene(true).run, errOverwritten},
		{"a rival's later record counts", history, "«own.Term < r.Term» ||", "own.Term <= r.Term", rivalScene(0).run, errLostWrite},
		{"a rival's later term counts", history, "return «!descends»", "own.Term == r.Term", rivalScene(2).run, errLostWrite},
		{"a forced failover gives up later writes", "state/history.go", "&& «term < h.Forced»", "true", diskFromAForcedFailover.run, errOverwritten},
		{"a failover leaves no proof", history, "«s.hasAwaited(end.Heir)»", "false", unacknowledgedTail.run, errNoProgress},
		{"old failovers leave no proof", history, "«past.HasPassedOn(s.line(), own.Term)»", "false", dumpFromManyFailoversAgo.run, errNoProgress},
		{"a write is acknowledged although the raise has failed", "backend/passage.go", "|| «needsRaise» && echo.raised", "false",
			refusedRaiseScene.run, errUncounted},
		{"the counter counts before all proxies raise it", "replication/replset/counter.go", "state.CountRaised && «n.isEffective()»:", "true",
			unseenFormatScene.run, errUncounted},

		{"only whole nodes make a majority", voters, "\tif «p.Voters == \"\"» {", "true", deadMachineScene.run, errStalled},
		{"a change only needs most primaries", voters, "return «silenced»\n", "true", strandedVotersScene.run, errOldValue},
		{"a voter confirms after its restart", voters, "&& «a.runID == runID» {", "true", restartedVotersScene.run, errOldValue},
		{"a voter confirms after its restart", "topology/coordination/follower.go", "if «run != runID» &&", "false", nil, nil},
		{"new voters need not overlap with the old ones", voters, "p.NextVoters == nil && «p.Voters == \"\"»:", "true",
			replacedVotersScene.run, errOldValue},
		{"no restarted voter stands in", standIns, "if «needsStandIns(p)» &&", "false", powerCutScene(threeMachines).run, errStalled},
		{"an empty voter gets no notice", standIns, "if «info.IsReplica()» ||", "true", emptyVoterScene.run, errStalled},
		{"a stand-in confirms after its restart", standIns, "«shown.runID == named»", "true", strandedStandInsScene(true).run, errOldValue},
		{"a stand-in confirms despite a later notice", standIns, "«head.Epoch <= p.Epoch»", "true", strandedStandInsScene(false).run, errOldValue},
		{"silence counts as an earlier proxy", "topology/format.go", "(slots, state.CountingFormat)\n\tif «len(hosts) > 0» {", "err != nil",
			runFoundingInDoubt, errEarlierFormat},
		{"silence counts as an earlier proxy", "topology/format.go", "(reachedIn(seen)); «err != nil» {", "false", nil, nil},

		{"a replica without echoes stays", faults, "«e.missedFor >= missTime»", "false", muteReplicaScene.run, errStalled},
		{"a hung primary counts against its replica", faults, "«w.missed.Before(n.answersSince)»", "false", muteAndHungScene.run, errNeedlessChange},
		{"a held reply keeps a write overdue", "backend/passage.go", "«held >= 2*muteAfter»", "false",
			overdueSubscriptionScene.run, errStalled},
		{"attempts do not back off", attach, "case «backsOff(last)» &&", "false", muteReplicaScene.run, errNeedlessChange},
		{"one proxy has a replica dropped", "topology/nodes.go", "if «c.agreement.othersReach(address)» {", "false",
			hiddenReplicaScene.run, errNeedlessChange},
		{"a primary that cannot save stays", disk, "«!n.Traits(n.entry.Address).StopsWrites» ||", "true", fullDiskScene.run, errStalled},
		{"a replica that is out keeps such a primary", ballot, "b.silent(«isAwaited»)", "anyServer", fullDiskAtAStartScene.run, errStalled},
		{"a successor that cannot save keeps its role", ballot, "if «hasServedNothing» &&", "false", unwritableSuccessorScene.run, errStalled},
		{"a replica that cannot save takes over", disk, "«!r.Traits.SaveFails»", "true", twoFullDisksScene.run, errNeedlessChange},
		{"the role goes back at once", disk, "«n.now.Sub(replaced.last) >= replaced.pause»", "true", alternatingDisksScene.run, errNeedlessChange},

		{"a script excuses as much as any slow command", "backend/slow.go", "&& «limit > 0»:", "false", shortScriptScene.run, errStalled},
		{"a script excuses nothing", "backend/slow.go", "«min(limit, longest)»", "0", longScriptScene.run, errNeedlessChange},

		{"a forced failover needs the primary", "replication/replset/orders.go", "«!o.primaryFault.IsZero()»", "false", lastResortScene.run, errRefused},
		{"the plan of a former fleet hides the advice", "topology/coordination/start.go", "&& «known.Fleet != p.Fleet»:", "false",
			emptiedInATakeover.runInAFleet, errNoProgress},
		{"a marker without the latest replica replaces the plan", "topology/resume.go", "if «keepsNodes» &&", "false",
			halfMarkedReplica.runInAFleet, errNoProgress},
		{"a rebuild spares a kept replica", attach, "&& «yieldsToRebuild(why)» {", "false", rebuildScene.run, errMissingCopy},

		{"an unchanged plan is written again", "topology/coordination/notices.go", "|| «s.isMissed» {", "true", idleFleetScene.run, errNoise},
		{"an unchanged plan is read again", "fleet/asking.go", "if «known.readsAll» ||", "true", idleFleetScene.run, errNoise},
		{"a takeover never hurries", heartbeat, "case «f.awaited.Load()» &&", "false", deadCoordinatorScene.run, errStalled},
		{"a takeover always hurries", heartbeat, "f.awaited.Store(«awaited»)", "true", pausedCoordinatorScene.run, errNeedlessChange},
		{"a starved member hurries", heartbeat, "«hasPassed(starvedTime, w.late)»", "true", starvedFleetScene.run, errNeedlessChange},
		{"a starved member hurries", heartbeat, "hurriedTimeout+«2*f.slack(now)»", "0", nil, nil},
		{"a coordinator that misses a server keeps its role", "fleet/reach.go", "«other.Reached > f.reach.own»", "false",
			hiddenCandidateScene.run, errStalled},
		{"a member without a plan reaches no server", "fleet/reach.go", "FirstPlan(«f.files.storedLayout().Servers»)", "nil",
			planlessMembersScene.run, errStalled},
	})
}

// sourceHunts returns the rows with a run.
func sourceHunts() []sourceMutant {
	return slices.DeleteFunc(sourceMutants(), func(m sourceMutant) bool { return m.run == nil })
}

var packageClause = regexp.MustCompile(`(?m)^package (\w+)`)

// mutatedFiles returns the texts for the overlay, by absolute path.
func mutatedFiles(t *testing.T) map[string]string {
	files, mutants := map[string]string{}, sourceMutants()
	for _, m := range unitMutants() {
		mutants = append(mutants, sourceMutant{name: m.name, file: m.file, code: m.code, wrong: m.wrong})
	}
	for _, m := range mutants {
		path, err := filepath.Abs(filepath.Join("../../internal", m.file))
		if err != nil {
			t.Fatal(err)
		}
		if files[path] == "" {
			source, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			files[path] = string(source)
		}
		before, rest, _ := strings.Cut(m.code, "«")
		sound, after, _ := strings.Cut(rest, "»")
		if strings.Count(files[path], before+sound+after) != 1 {
			t.Fatalf("%s: %s must contain %q once", m.name, m.file, before+sound+after)
		}
		mutated := fmt.Sprintf("%smistaken(%q, %s, %s)%s", before, m.name, sound, m.wrong, after)
		files[path] = strings.Replace(files[path], before+sound+after, mutated, 1)
		files[filepath.Join(filepath.Dir(path), "mistaken.go")] = fmt.Sprintf(switchFile, packageClause.FindStringSubmatch(files[path])[1])
	}
	return files
}

func TestScenesOfSourceMutantsPassWithoutTheMistake(t *testing.T) {
	mutatedFiles(t) // so that make test notices when the source has changed
	for _, m := range sourceHunts() {
		t.Run(m.name, func(t *testing.T) {
			seeds := 1
			if tier.IsAll() {
				seeds = tier.Seeds(mutantSeeds, 200)
			}
			explore(t, seeds, m.run)
		})
	}
}

func TestMistakesInTheSourceAreCaught(t *testing.T) {
	if name := os.Getenv(mutantVariable); name != "" {
		catchSourceMutant(t, name)
		return
	}
	tier.Long(t)
	program, test := buildWith(t, mutatedFiles(t)), "^"+t.Name()+"$"
	for _, m := range sourceHunts() {
		t.Run(m.name, func(t *testing.T) {
			run := osexec.Command(program, "-test.run", test)
			run.Env = append(os.Environ(), mutantVariable+"="+m.name)
			out, err := run.CombinedOutput()
			if err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			t.Logf("%s", out)
		})
	}
}

// catchSourceMutant runs in the build with the mutants.
func catchSourceMutant(t *testing.T, name string) {
	mutants := sourceMutants()
	m := mutants[slices.IndexFunc(mutants, func(m sourceMutant) bool { return m.name == name })]
	seed, err := firstFailure(mutantSeeds, m.run)
	if !errors.Is(err, m.harm) {
		t.Fatalf("the mistake is not found: %v", err)
	}
	fmt.Printf("seed %d: %.200v\n", seed, err)
}
