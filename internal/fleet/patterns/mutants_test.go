package patterns

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.Locks, Name: "patterns: any quorum will do",
		File: "file.go", Code: "covers(own, p) && «own.Quorum.IsSame(p.Quorum)»", Wrong: "true",
		Test: "TestProxyRefusesExactlyTheKeysThatItWouldMisplace", Says: "other_quorum",
	}, {
		Promise: mutant.Locks, Name: "patterns: a follower runs ahead",
		File: "admit.go", Code: "return «p.Quorum.IsSame(own.Quorum)» }", Wrong: "false",
		Test: "TestProxyRefusesExactlyTheKeysThatItWouldMisplace", Says: "ahead_of_the_members",
	}, {
		Promise: mutant.Locks, Name: "patterns: earlier permits do not count",
		File: "steward.go", Code: "&& «s.Fleet.OutlastEarlierPlans(ctx)» {", Wrong: "true",
		Test: "TestPatternSettlesWithOneSearchAfterEarlierPermitsAndCommands", Says: "the plan has [lock:*=q settled]",
	}, {
		Promise: mutant.Locks, Name: "patterns: a holder does not count",
		File: "settler.go", Code: "case «held > 0»:", Wrong: "false",
		Test: "TestOrdinaryHolderDelaysOnlyItsOwnPattern", Says: "the plan has [lock:*=q settled, job:*=q settled",
	}, {
		Promise: mutant.Locks, Name: "patterns: a failed search counts",
		File: "settler.go", Code: ":= «x.err == nil»", Wrong: "true",
		Test: "TestSearchThatCanMissAHolderSettlesNothing", Says: "search_fails",
	}, {
		Promise: mutant.Locks, Name: "patterns: an ignorer unsettles nothing",
		File: "settler.go", Code: "case «len(c.ignorers) > 0»:", Wrong: "false",
		Test: "TestProxyThatIgnoresThePatternsUnsettlesThemUntilItsHoldersEnd", Says: "the plan has [lock:*=q settled]",
	}, {
		Promise: mutant.Locks, Name: "patterns: announced ones are served",
		File: "file.go", Code: "«p.Stage >= state.StageBinding»", Wrong: "true",
		Test: "TestMemberRefusesANewPatternUntilItIsBinding", Says: "it refuses []",
	}, {
		Promise: mutant.Locks, Name: "patterns: one new member removes",
		File: "steward.go", Code: "«n[arrived] >= 2»", Wrong: "n[arrived] >= 1",
		Test: "TestStragglersNeverRemoveAPattern", Says: "the plan has []",
	}, {
		Promise: mutant.Locks, Name: "patterns: they end before their locks",
		File: "steward.go", Code: "GoneAfter, «lockLife(p)»)", Wrong: "0",
		Test: "TestDeliberateRemovalEndsAPatternAfterItsLocks", Says: "the plan has []",
	}, {
		Promise: mutant.Counters, Name: "adoption: a fleet settles before it",
		File: "settler.go", Code: "case «x.counters[k].hasUnadopted»:", Wrong: "false",
		Test: "TestCountersSettleSoonAfterTheirAdoptionAndCostNoSearchUntilThen", Says: "n:*=q settled], want",
	}, {
		Promise: mutant.Counters, Name: "adoption: a server that is out has no number",
		File: "settler.go", Code: "return «isWhole» && !s", Wrong: "true",
		Test: "TestCountersDoNotSettleWhileANumberMayBeUnseen", Says: "server_is_out",
	}})
}
