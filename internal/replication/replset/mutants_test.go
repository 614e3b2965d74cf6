package replset

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.PoolHeals, Name: "the wait for a full copy has a limit",
		File: "faults.go", Code: "found.answers() && «l.primary.Receivers > 0»)", Wrong: "false",
		Test: "TestNoLimitEndsAFullCopyThatGoesOn", Says: "b was: joining, out",
	}, {
		Promise: mutant.FailoverLosesNothing, Name: "the only copy on a disk may stop",
		File: "first_file.go", Code: "if «!n.isUnsaved(n.entry.Address)» ||", Wrong: "true",
		Test: "TestOnlyPlannedFailoversWaitForTheFirstFile", Says: "the stop of the only copy on a disk:",
	}, {
		Promise: mutant.FailoverLosesNothing, Name: "a replica with a saved role takes over",
		File: "setup.go", Code: "«setup.Role.IsCertain()»", Wrong: "false",
		Test: "TestAReplicaWithACertainSavedRoleWinsNoElectionAndLosesNoWrite", Says: "it is the only one",
	}, {
		Promise: mutant.FailoverLosesNothing, Name: "any error of a module is excused",
		File: "refusals.go", Code: "«unmatched <= unnamed»", Wrong: "true",
		Test: "TestOnlyCommandsOfModulesThatThePrimaryHasRefusedAreExcused", Says: "the replica has refused more: got true",
	}, {
		Promise: mutant.FailoverLosesNothing, Name: "unequal servers are excused",
		File: "refusals.go", Code: "«traits.ExecutesAlike(n.Traits(found.Address), n.Traits(n.entry.Address))»", Wrong: "true",
		Test: "TestRefusedCommandOfAModuleIsOnlyExcusedBetweenEqualServers", Says: "m 2, the error is excused: true",
	}, {
		Promise: mutant.FailoverLosesNothing, Name: "a full copy takes a module's data along",
		File: "attach.go", Code: "source, «r.UsesModules» ||", Wrong: "false",
		Test: "TestNoFullCopyTakesDataOfAModuleToAServerWithoutIt", Says: "the primary has such data:",
	}, {
		Promise: mutant.SlowStaysSlow, Name: "a needed replica is dropped while it receives",
		File: "transfer.go", Code: "|| «!n.cannotSpare(e.entry)» {", Wrong: "true",
		Test: "TestReceivingReplicaOnlyStaysIfMinCopiesNeedsIt", Says: "it is needed",
	}, {
		Promise: mutant.SlowStaysSlow, Name: "a value that is arriving is no progress",
		File: "link.go", Code: "{found.Received, «found.ReadOffset», found.Offset}", Wrong: "0",
		Test: "TestBusyLinkIsNotReplaced", Says: "a large value",
	}, {
		Promise: mutant.SlowStaysSlow, Name: "a stalled replica is dropped at once",
		File: "faults.go", Code: "return «e.found.IsSilent» &&", Wrong: "false",
		Test: "TestScenarios", Says: "want for 400ms b: in_sync",
	}})
}
