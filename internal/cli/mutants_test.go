package cli

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.Locks, Name: "a change counts a superseded server",
		File: "../consensus/voting/change_check.go", Code: "«slices.ContainsFunc(servers, s.IsSuperseded)»", Wrong: "false",
		Test: "TestCheckAndChangeDoNotCountASupersededServer", Says: "another server is replaced:",
	}, {
		Promise: mutant.Locks, Name: "a server is replaced during a quarantine",
		File: "../consensus/voting/change_plan.go", Code: "case «voters <= len(p.servers)/2»:", Wrong: "false",
		Test: "TestQuorumChangeSparesAServerThatLocksStillNeed", Says: "during a quarantine:",
	}, {
		Promise: mutant.Locks, Name: "saved counters: fencing numbers skip nothing",
		File: "restore_skip.go", Code: "return «saved + *s.all», nil", Wrong: "saved",
		Test: "TestCountersAreRestoredOnlyOnRequestAndAfterTheOldQuorum", Says: `fence:15" is`,
	}, {
		Promise: mutant.Locks, Name: "saved counters: old locks are not waited for",
		File: "../quorums/restore.go", Code: "«max(r.OldLocks, LockLife(r.Config, r.Name))»", Wrong: "LockLife(r.Config, r.Name)",
		Test: "TestCountersAreRestoredOnlyOnRequestAndAfterTheOldQuorum", Says: "an old lock may be held",
	}, {
		Promise: mutant.Counters, Name: "wiped servers count as new",
		File: "../quorums/initialise.go", Code: "if «in.record != nil» {", Wrong: "false",
		Test: "TestRecordedInitNeverTakesWipedServersForNewOnes", Says: "want 1, start over",
	}, {
		Promise: mutant.Counters, Name: "a change may lose the majority",
		File: "../consensus/voting/change_plan.go", Code: "; «members <= len(p.servers)/2» {", Wrong: "false",
		Test: "TestQuorumChangeKeepsAMajorityWithTheData", Says: "two servers at once:",
	}})
}
