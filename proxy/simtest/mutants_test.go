package simtest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"ringmain/internal/testkit/history"
	source "ringmain/internal/testkit/mutant"
)

// No mutant on the wire can break a rule that a proxy applies to what it knows, so these mutants are in the source. Those that a unit
// test can catch are in its package.

// sceneMutant is a [source.Mutant] with a scene in which it does harm. A second row with the same name has neither.
type sceneMutant struct {
	promise           source.Promise
	name              string
	run               func(seed uint64, trace io.Writer) error
	harm              error
	file, code, wrong string
}

// TestScenesOfMutantsPassWithoutTheMistake is the only test of some scenes. If their mutant goes, give them to playScenes.
func TestScenesOfMutantsPassWithoutTheMistake(t *testing.T) {
	scenes := map[string]func(uint64, io.Writer) error{}
	for _, m := range sceneMutants() {
		if m.run != nil {
			scenes[m.name] = m.run
		}
	}
	playScenes(t, scenes)
}

func TestMutantsAreCaught(t *testing.T) {
	mutants := testMutants()
	for _, m := range sceneMutants() {
		row := source.Mutant{Promise: m.promise, Name: m.name, File: m.file, Code: m.code, Wrong: m.wrong}
		if m.run != nil {
			row.Test, row.Says = "TestScenesOfMutantsPassWithoutTheMistake/"+m.name, m.harm.Error()
		}
		mutants = append(mutants, row)
	}
	source.Catch(t, mutants)
}

var errOffScript = errors.New("the scene has taken another course")

// scriptRun returns the run of the script with a name. It fails with errOldValue or errOffScript.
func scriptRun(scripts []cacheScript, name string) func(uint64, io.Writer) error {
	script := scripts[slices.IndexFunc(scripts, func(c cacheScript) bool { return c.name == name })]
	return func(seed uint64, trace io.Writer) error {
		switch err := script.run(seed, trace, nil); {
		case errors.As(err, new(*history.Fault)):
			return fmt.Errorf("%w: %w", errOldValue, err)
		case err != nil:
			return fmt.Errorf("%w: %w", errOffScript, err)
		}
		return nil
	}
}

func sceneMutants() []sceneMutant {
	return []sceneMutant{
		{source.NoLateWrites, "connections to further refuges stay open", scriptRun(databaseScripts(), "a late write in a fleet"), errOldValue,
			"../../internal/topology/conns.go", "«c.refuges().Has(used)»", "false"},
		{source.NoLateWrites, "a stall before the sending goes unnoticed", stallBeforeSendingScene.run, errEndedLease,
			"../../internal/backend/permit.go", "case «left > 0»:", "true"},
		{source.NoLateWrites, "a coordinator's role never ends", stalledCoordinatorScene(false).run, errEndedLease,
			"../../internal/topology/coordination/role.go", "MayActUntil(«sent + c.set.Permit»)", "sent + time.Hour"},
		{source.NoLateWrites, "a coordinator's role never ends", nil, nil,
			"../../internal/topology/coordination/role.go", "c.Lost() || «c.clock()-c.confirmed < c.set.Permit*5/6»", "true"},
		{source.NoLateWrites, "a role counts from the answer", stalledCoordinatorScene(false).run, errEndedLease,
			"../../internal/topology/coordination/role.go", "value == c.proposed:\n\t\tc.confirm(«asked»)", "c.clock()"},

		{source.ClientsThatLeave, "the rest of an abandoned pipeline is executed", leaverScene(briefStall), errLaterReplaced,
			"../dispatch.go", "if «s.Abandoned()» && !s.tx()", "false"},
		{source.ClientsThatLeave, "an abandoned write is overtaken", leaverScene(briefStall), errLaterReplaced,
			"../session/departure.go", "s.eachUnfinishedWrite(«s.holdWrite»)", "func(*keptRequest) {}"},

		{source.NoStaleReads, "a change only needs most primaries", strandedVotersScene.run, errOldValue,
			"../../internal/topology/coordination/voters.go", "return «silenced»\n", "true"},
		{source.NoStaleReads, "a voter confirms after its restart", restartedVotersScene.run, errOldValue,
			"../../internal/topology/coordination/voters.go", "&& «a.runID == runID» {", "true"},
		{source.NoStaleReads, "a voter confirms after its restart", nil, nil,
			"../../internal/topology/coordination/follower.go", "if «run != runID» &&", "false"},
		{source.NoStaleReads, "new voters need not overlap with the old ones", replacedVotersScene.run, errOldValue,
			"../../internal/topology/coordination/voters.go", `p.NextVoters == nil && «p.Voters == ""»:`, "true"},
		{source.NoStaleReads, "a stand-in confirms after its restart", strandedStandInsScene(true).run, errOldValue,
			"../../internal/topology/coordination/standins.go", "«shown.runID == named»", "true"},
		{source.NoStaleReads, "reads are not recorded", absenceRun("GET", true), errKeyCameBack,
			"../session/record.go", "keys.Next(); «ok»;", "ok && cmd.MayWrite()"},
		{source.NoStaleReads, "split reads are not recorded", absenceRun("a split MGET", false), errKeyCameBack,
			"../split.go", "if «place(g).Rerouted» {", "place(g).Rerouted && cmd.MayWrite()"},
		{source.NoStaleReads, "the near cache records no read", absenceRun("GET through a near cache", false), errKeyCameBack,
			"../near/get.go", "if «p.Rerouted» {", "false"},
		{source.NoStaleReads, "a fleet overlooks searches", absenceRun("KEYS", true), errKeyCameBack,
			"../fanout/pool_record.go", "records = «s.Servers().RecordKeys(s.Scope())»;", "nil"},
		{source.NoStaleReads, "databases share a refuge", scriptRun(databaseScripts(), "two outages"), errOldValue,
			"../session/place.go", "DatabaseAt(p, «s.client.Database»)", "0"},
		{source.NoStaleReads, "a fleet's record knows no databases", scriptRun(databaseScripts(), "two outages in a fleet"), errOldValue,
			"../../internal/topology/record_read.go", "database := «r.c.refuges().SeenAs(p.refuge)»", "0"},
		{source.NoStaleReads, "a missing marker was never evicted", scriptRun(evictionScripts(), "all markers are evicted"), errOldValue,
			"../../internal/topology/eviction.go", "|| «fateOfMarker(info, true) == notEvicted» {", "true"},
		{source.NoStaleReads, "a forgotten write is not recorded", forgetRun("SET", true), errOlderValue,
			"../session/forgetting.go", "; «f.place.Rerouted» {", "false"},
		{source.NoStaleReads, "names leave the record before their keys are gone", longOutageScene("a deletion fails", true), errOldAfterOutage,
			"../../internal/topology/record_read.go", "err = «c.deleteNamed(i, names)»", "nil"},
		{source.NoStaleReads, "a shortened record counts for any process",
			longOutageScene("a copy is adopted after the record was shortened", true), errOldAfterOutage,
			"../../internal/topology/record_read.go", "&& «process != s.judged» {", "false"},
		{source.NoStaleReads, "a return ignores an unanswered RESTORE", scriptRun(warmScripts(), "a late RESTORE"), errOldValue,
			"../../internal/topology/warm.go", "case «k.Err != nil»:", "false"},
		{source.NoStaleReads, "a restart spares the refuges' connections", scriptRun(warmScripts(), "a late write after a restart"), errOldValue,
			"../../internal/topology/return.go", "return «c.recorder.seal»(i)", "func(int) error { return nil }"},
		{source.NoStaleReads, "keys come home without a record", scriptRun(warmScripts(), "a late write without a record"), errOldValue,
			"../../internal/topology/return.go", "«c.recorder.isComplete(i)»", "true"},
		{source.NoStaleReads, "keys come home from any process", scriptRun(warmScripts(), "sole, a restarted refuge"), errOldValue,
			"../../internal/topology/warm.go", "c.pin(«c.inUse()»...)", "[]int{}"},
		{source.NoStaleReads, "keys come home from a dirty refuge", scriptRun(warmScripts(), "sole, a dirty refuge"), errOldValue,
			"../../internal/topology/warm.go", "«int(w.place([]byte(key)).Server) != from.holder»", "false"},
		{source.NoStaleReads, "a TTL begins again at home", scriptRun(warmScripts(), "sole, a TTL"), errOffScript,
			"../../internal/topology/warm.go", "deadline = «asked» + ttl", "w.homeTime.Add(w.c.set.Pace.Clock() - w.timeRead).UnixMilli()"},
		{source.NoStaleReads, "a TTL follows the proxy's clock", scriptRun(warmScripts(), "fleet, a TTL"), errOffScript,
			"../../internal/topology/warm.go", "«time.Unix(seconds, micros*1000)»", "w.c.world.Now()"},
		{source.FailoverLosesNothing, "the counter counts before all proxies raise it", runUnseenCounter, errUncounted,
			"../../internal/replication/replset/counter.go", "state.CountRaised && «n.isEffective()»:", "true"},
		{source.NoStaleReads, "rosters: they are trusted at once", scriptRun(rosterPhaseScripts(), "a stored plan has no rosters"), errOffScript,
			"../../internal/topology/coordination/role.go", "next.Rosters = «state.RostersBegin»", "state.RostersUsed"},
		{source.NoStaleReads, "rosters: a young one counts", scriptRun(safeRosterScripts(), "the rosters are evicted"), errOldValue,
			"../../internal/topology/coordination/rosters.go", "(«c.clock()-k.since >= c.set.Permit+c.set.Margin» ||", "true"},
		{source.NoStaleReads, "rosters: a permit needs no entry", scriptRun(safeRosterScripts(), "a holder can neither enter nor delete"), errOldValue,
			"../../internal/topology/coordination/follower.go", "if «s.IsEntered» ||", "true"},
		{source.NoStaleReads, "rosters: one server is enough", scriptRun(safeRosterScripts(), "a holder is unknown to one server"), errOldValue,
			"../../internal/topology/coordination/rosters.go", "all.cleared >= «Majority(voters(p.Servers))»", "1"},
		{source.NoStaleReads, "rosters: a holder keeps what it gives back",
			scriptRun(safeRosterScripts(), "such a holder freezes as it gives its permit back"), errOldValue,
			"../../internal/fleet/fleet.go", "«f.renewPermits»() // the earlier permit", "func() {}"},
		{source.NoStaleReads, "a search does not wait for a switch", withScripts((*sidecarRun).searchLagsBehindASwitch), errSearchMisses,
			"../fanout/pool_record.go", "s.Servers().Switching(s.Scope()); «server != nil»", "false"},
		{source.NoStaleReads, "a permit counts from the answer", stallAfterAskingScene(false).run, errOldValue,
			"../../internal/fleet/rounds.go", "f.follower.ObserveAsHolder(s.Address, «s.Asked»,", "f.world.Clock()"},
		{source.NoStaleReads, "servers that answer are given up", resetOfLivingServersScene.run, errNotRefused,
			"../../internal/fleet/reset.go", "case «!f.loss.lacksMajority.Load()»:", "false"},
		{source.NoStaleReads, "servers that answer are given up", nil, nil,
			"../../internal/fleet/reset.go", "case «f.reachesMost(ctx, latest.List())»:", "false"},

		{source.MovesLoseNothing, "a switch is marked before the replicas have the copies", crashInASwitch.run, errOldValue,
			"../../internal/topology/switch.go", "\treturn «c.awaitAllReplicas»()", "func() error { return nil }"},
		{source.MovesLoseNothing, "a new database is only known to later changes", lateDatabase.run, errLostWrite,
			"../../internal/move/dirty.go", "range «c.readDatabases(changed.from)» {", "nil"},
		{source.MovesLoseNothing, "a key is written to the previous database", manyDatabases.run, errLostWrite,
			"../../internal/move/keys.go", "it.to.enter(«it.database»)", "it.to.database"},

		{source.OnlyCopyStays, "the higher counter does not lead", replicaAheadScene.run, errOverwritten,
			"../../internal/state/progress.go", "«cmp.Compare(p.Writes, other.Writes)»", "0"},
		{source.OnlyCopyStays, "a counter that began again counts", evictedCounterScene.run, errOverwritten,
			"../../internal/state/progress.go", "&& «counter >= CounterBase» {", "true"},
		{source.OnlyCopyStays, "a replica is compared with later writes", rebuildScene.run, errOverwritten,
			"../../internal/replication/replset/history.go", "own.IsWithin(«end.Progress»)", "state.Progress{Term: end.Term + 1}"},
		{source.OnlyCopyStays, "the number of a term proves its line", reusedTermsScene(false).run, errOverwritten,
			"../../internal/state/history.go", "«end.Line == line»", "true"},
		{source.OnlyCopyStays, "a forced failover gives up later writes", diskFromAForcedFailover.run, errOverwritten,
			"../../internal/state/history.go", "&& «term < h.Forced»", "true"},
		{source.OnlyCopyStays, "a server that keeps its data gets the proof for a sweep", keepScene{}.run, errNotKept,
			"../../internal/topology/switch.go", "if «s.keepsData» && next.Weight == 0", "false"},
		{source.OnlyCopyStays, "a durable pool is reset", resetOfADurablePoolScene.run, errNotRefused,
			"../../internal/fleet/reset.go", "case «f.isDurable()»:", "false"},
		{source.OnlyCopyStays, "a standby's keep_data does not count", standbyKeepsDataScene.run, errNotKept,
			"../../internal/topology/coordination/census.go", `return «standby.KeepData != ""» &&`, "false"},
		{source.OnlyCopyStays, "any process at a known address is the pool's",
			withScripts((*sidecarRun).strangerOutlastsTheSidecars), errStrangerHarmed,
			"../../internal/topology/strangers.go", "return «!c.isOwnRecord(g.record, s.Address)»", "false"},

		{source.PoolHeals, "a failover leaves no proof", unacknowledgedTail.run, errNoProgress,
			"../../internal/replication/replset/history.go", "«s.hasAwaited(end.Heir)»", "false"},
		{source.PoolHeals, "equal counters prove nothing", fullRestartScene.run, errMissingCopy,
			"../../internal/state/progress.go", "if «p.Writes == 0 || other.Writes == 0» {", "true"},
		{source.PoolHeals, "only whole nodes make a majority", deadMachineScene.run, errStalled,
			"../../internal/topology/coordination/voters.go", "\tif «p.Voters == \"\"» {", "true"},
		{source.PoolHeals, "no restarted voter stands in", powerCutScene(threeMachines).run, errStalled,
			"../../internal/topology/coordination/standins.go", "if «needsStandIns(p)» &&", "false"},
		{source.PoolHeals, "a replica without echoes stays", muteReplicaScene.run, errStalled,
			"../../internal/replication/replset/faults.go", "«e.missedFor >= missTime»", "false"},
		{source.PoolHeals, "a primary that cannot save stays", fullDiskScene.run, errStalled,
			"../../internal/replication/replset/disk.go", "«!n.Traits(n.entry.Address).StopsWrites» ||", "true"},
		{source.PoolHeals, "a coordinator that misses a server keeps its role", hiddenCandidateScene.run, errStalled,
			"../../internal/fleet/reach.go", "«other.Reached > f.reach.own»", "false"},
		{source.PoolHeals, "a dead link stays", deadStream.run, errNoProgress,
			"../../internal/replication/replset/link.go", "case «stalled >= patience»:", "false"},
		{source.PoolHeals, "an evicted marker needs an operator", scriptRun(evictionScripts(), "all markers are evicted in a fleet"), errOffScript,
			"../../internal/topology/eviction.go", "if «g.fate != evicted» ||", "true"},
		{source.PoolHeals, "each new coordinator prolongs a hold", outageRun("a return that kills coordinators"), errEndlessWait,
			"../../internal/fleet/fleet.go", "«f.holdsTooLong(p, now)» ||", "false"},

		{source.FailoverLosesNothing, "the counter comes before the term", deposedAheadScene.run, errLostWrite,
			"../../internal/replication/replset/ballot.go", "best == nil || «s.isAhead(best)»", "best != nil && s.Writes > best.Writes"},
		{source.FailoverLosesNothing, "the counter comes before the term", nil, nil,
			"../../internal/replication/replset/ballot.go", "|| «s.continues(best)»)", "false"},
		{source.FailoverLosesNothing, "a file from before a drop is enough", staggeredPowerCutScene.run, errLostWrite,
			"../../internal/replication/replset/ballot.go", "«b.hasOutlivedFile(s.Address, best)»", "false"},
		{source.FailoverLosesNothing, "a file from before a promotion is enough", lostPromotionScene.run, errLostWrite,
			"../../internal/replication/replset/ballot.go", "return «wasPrimary» ||", "false"},
		{source.FailoverLosesNothing, "a file from before a promotion is enough", nil, nil,
			"../../internal/replication/replset/ballot.go", "case «wasDropped»:", "false"},
		{source.FailoverLosesNothing, "a replica that may have skipped wins by its counter", runSkipperAhead, errLostWrite,
			"../../internal/replication/replset/ballot.go", "«isWhole» && !entry.New", "true"},
		{source.FailoverLosesNothing, "a rival's later record counts", rivalScene(0).run, errLostWrite,
			"../../internal/replication/replset/history.go", "«own.Term < r.Term» ||", "own.Term <= r.Term"},
		{source.FailoverLosesNothing, "a write is acknowledged although the raise has failed", refusedRaiseScene.run, errUncounted,
			"../../internal/backend/passage.go", "|| «needsRaise» && echo.raised", "false"},
		{source.FailoverLosesNothing, "a late reply passes the gate without a permit", stallBeforeTheReplyScene.runInAFleet, errLostWrite,
			"../../internal/backend/passage.go", "c.passage.permitted = «c.server.HasPermit()»", "true"},

		{source.SlowStaysSlow, "attempts do not back off", muteReplicaScene.run, errNeedlessChange,
			"../../internal/replication/replset/attach.go", "case «backsOff(last)» &&", "false"},
		{source.SlowStaysSlow, "a script excuses nothing", longScriptScene.run, errNeedlessChange,
			"../../internal/backend/slow.go", "«min(limit, longest)»", "0"},
		{source.SlowStaysSlow, "a starved member hurries", starvedFleetScene.run, errNeedlessChange,
			"../../internal/fleet/heartbeat.go", "«hasPassed(starvedTime, w.late)»", "true"},
		{source.SlowStaysSlow, "a starved member hurries", nil, nil,
			"../../internal/fleet/heartbeat.go", "hurriedTimeout+«2*f.slack(now)»", "0"},
		{source.SlowStaysSlow, "a new coordinator gives up a primary that only stalls", stallInTakeoverScene.run, errStalled,
			"../../internal/fleet/coordinate.go", "&& «w.hasMissed(s.Address, overdueRounds)» {", "true"},

		{source.Isolation, "a quick script excuses a silence", excuseScene(5, (*pacedRun).hangsUnderALimiter).run, errLongWait,
			"../../internal/backend/causes.go", "!«opt.Timings.isQuick(e.timing)»", "false"},
	}
}

// testMutants returns those that a whole test of this package catches.
func testMutants() []source.Mutant {
	return []source.Mutant{{
		Promise: source.Locks, Name: "a proxy serves a pattern that it lacks",
		File: "../../internal/quorums/newkeys.go", Code: "if «len(c.Theirs) > 0» {", Wrong: "false",
		Test: "TestNewPatternHasOneHolderWithoutAFleet", Says: "has two holders",
	}, {
		Promise: source.Locks, Name: "new keys: an early search ends the lookups of locks",
		File: "../../internal/quorums/ordinary.go", Code: "&& «news.wereReadAt(began)»;", Wrong: "true",
		Test: "TestKeysThatWereWrittenBeforeOthersReadTheirPatternAreFound", Says: "a client may hold",
	}, {
		Promise: source.Counters, Name: "event loops serve the keys of missing patterns",
		File: "../../internal/fleet/patterns.go", Code: "if «p.Patterns != nil» ||", Wrong: "false",
		Test: "TestFollowerWithoutPatternsNeverServesTheirKeys", Says: "counts by itself",
	}, {
		Promise: source.Counters, Name: "adoption: a fleet's counters are never looked up",
		File: "../../internal/pools/lookup_counters.go", Code: "&& «all.patterns.IsCounterSettled(pool, key)»", Wrong: "true",
		Test: "TestCountersKeepTheirNumbersWhenAFleetGetsTheirPattern", Says: "a counter starts over",
	}, {
		Promise: source.Counters, Name: "newcomer: its numbers are deleted",
		File: "../../internal/pools/newcomers.go", Code: "if «len(list) == 0» {", Wrong: "true",
		Test: "TestCountersOfAWarmServerGoOnWhereverTheirKeysBelong", Says: "a counter starts over",
	}}
}
