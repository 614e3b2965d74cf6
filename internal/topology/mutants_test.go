package topology

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.NoStaleReads, Name: "too many servers are rerouted together",
		File: "fall.go", Code: "if «c.countOut() > c.maxOut()» {", Wrong: "false",
		Test: "TestNoneIsReroutedIfTooManyServersFailTogether", Says: "markers on a minority",
	}, {
		Promise: mutant.NoStaleReads, Name: "a detour is settled before its end",
		File: "detours.go", Code: "«d.IsOpen»", Wrong: "false",
		Test: "TestCoordinatorThatServesOnLeavesTheProofForTheCachesReturn", Says: "returns with its old values",
	}, {
		Promise: mutant.MovesLoseNothing, Name: "a move switches before a rewrite",
		File: "securing_copies.go", Code: "&& «d.NeedsRewrite()» {", Wrong: "false",
		Test: "TestSwitchWaitsForARewriteAfterAFailedWrite", Says: "before the rewrite",
	}, {
		Promise: mutant.OnlyCopyStays, Name: "a cache deletes on any process",
		File: "deletions.go", Code: "if «!c.isDurable()» {\n\t\t\tdefer", Wrong: "false",
		Test: "TestAddressChangesHandsAtAnyStepOfAReturn", Says: "the server has",
	}, {
		Promise: mutant.OnlyCopyStays, Name: "a name identifies a pool",
		File: "strangers.go", Code: "return «m.ID == c.id»", Wrong: "true",
		Test: "TestDumpNeedsAnOperatorOnlyWithAnotherPoolsMarker", Says: "the server has",
	}, {
		Promise: mutant.OnlyCopyStays, Name: "an adoption holds for the next process",
		File: "strangers.go", Code: "&& «s.judged != runID» {", Wrong: "false",
		Test: "TestAdoptionOnlyEmptiesTheStrangerThatTheStatusHasShown", Says: "it is adopted",
	}, {
		Promise: mutant.SlowStaysSlow, Name: "the wait for a giver's snapshot has a limit",
		File: "securing.go", Code: "if «keys > p.keysSaved» ||", Wrong: "false",
		Test: "TestTheSweepWaitsForTheSnapshotOfAGiverWhileItAdvances", Says: "the wait ends after",
	}, {
		Promise: mutant.SlowStaysSlow, Name: "a question is asked only once",
		File: "doubt.go", Code: "&& «c.world.Now().Before(giveUp)» &&", Wrong: "false",
		Test: "TestServerOfACacheKeepsItsKeysIfItMissesAQuestionAtAStart", Says: "the server has map[]",
	}, {
		Promise: mutant.Locks, Name: "a quorum's server can be adopted",
		File: "decide.go", Code: "return «s.quorum» }", Wrong: "false",
		Test: "TestNoOperatorGivesAQuorumsServerToACache", Says: "adopt answers",
	}})
}
