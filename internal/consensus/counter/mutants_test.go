package counter

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.Counters, Name: "adoption: a change needs no lookup",
		File: "proposer.go", Code: "if p.looksUp(«s.value») {", Wrong: "value{exists: true}",
		Test: "TestCounterThatWouldHideANumberIsRefusedUntilItIsAdopted", Says: "incr old: got",
	}, {
		Promise: mutant.Counters, Name: "adoption: a deleted counter is revived",
		File: "operation.go", Code: "if «v != (value{})» {", Wrong: "v.exists",
		Test: "TestUsedCountersNeedNoLookupAndAreNotAdopted", Says: "a used counter is adopted",
	}, {
		Promise: mutant.Counters, Name: "rivals: a refusal proves that nothing was accepted",
		File: "round.go", Code: "r.yes+«r.no»+r.unknown", Wrong: "0",
		Test: "TestRefusedRepetitionCountsOnce", Says: "the replies are",
	}, {
		Promise: mutant.Counters, Name: "rivals: a reply leaves an earlier attempt in place",
		File: "proposer.go", Code: "&& «p.attempt.less(p.last)» &&", Wrong: "true",
		Test: "TestReplyWithoutEffectOutlastsAnEarlierAttempt", Says: `got [":0" ":8"]`,
	}, {
		Promise: mutant.Counters, Name: "rivals: a lower promise counts",
		File: "round.go", Code: "if «b != r.promise» {", Wrong: "false",
		Test: "TestPromisesOfDifferentBallotsAreNoMajority", Says: "round trips",
	}, {
		Promise: mutant.Counters, Name: "rivals: a ballot is raised into the next epoch",
		File: "../../testkit/registers/registers.go", Code: "if «(n+1)>>48 != n>>48» {", Wrong: "false",
		Test: "TestBallotIsNeverRaisedIntoTheNextEpoch", Says: "has",
	}, {
		Promise: mutant.Counters, Name: "saved counters: the first answer wins",
		File: "survey.go", Code: "if «latest.ballot.less(b)» {", Wrong: "latest.ballot == ballot{}",
		Test: "TestSurveyFindsEachAcknowledgedChangeWheneverAServerFails", Says: "deleted1=9",
	}})
}
