package fleet

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.NoStaleReads, Name: "an outdated plan is served",
		File: "routes.go", Code: "(«isOutdated» ||", Wrong: "false",
		Test: "TestFirstPlanWaitsOnlyForWhatACoordinatorWillDo", Says: "old values: ",
	}, {
		Promise: mutant.SlowStaysSlow, Name: "polls pile up on a silent server",
		File: "polls.go", Code: "«!s.pending[address]»", Wrong: "true",
		Test: "TestPollsSkipServersThatOweAnAnswer", Says: "the second poll",
	}, {
		Promise: mutant.SlowStaysSlow, Name: "a blocked store leaves a member alone",
		File: "members.go", Code: "&& «wasLive(known)» {", Wrong: "false",
		Test: "TestMemberDoesNotVoteAloneAfterTheStoreHasBlocked", Says: "[a] are live",
	}})
}
