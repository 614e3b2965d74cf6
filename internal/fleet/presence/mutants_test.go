package presence

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.NoLateWrites, Name: "a long lease outlasts the wait of the others",
		File: "judge.go", Code: "min(now+awayLimit, «j.roll.pledges.deadline»)", Wrong: "now+awayLimit",
		Test: "TestNoLongLeaseOutlastsTheWaitOfTheOthers", Says: "keeps clients that have been sent elsewhere",
	}, {
		Promise: mutant.NoLateWrites, Name: "clients are sent back before they are dropped",
		File: "agreement.go", Code: "case «isSettled»:", Wrong: "true",
		Test: "TestSubstituteDropsClientsBeforeTheyAreSentBack", Says: "while the substitute has the client",
	}, {
		Promise: mutant.NoLateWrites, Name: "a thawed member answers from its old view",
		File: "watch.go", Code: "case «w.agreement.agreed»:", Wrong: "false",
		Test: "TestSubstituteDropsClientsBeforeTheyAreSentBack", Says: "while the substitute has the client",
	}})
}
