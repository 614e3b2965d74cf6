package app

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.NoStaleReads, Name: "a detour deletes nothing",
		File: "../topology/detours.go", Code: "if «len(due) > 0» {", Wrong: "false",
		Test: "TestCacheThatIsListedAgainForgetsItsKeysOnce", Says: "keys k… are old, want 0",
	}, {
		Promise: mutant.NoStaleReads, Name: "a durable pool trusts a server that was out of its cache",
		File: "../topology/durable.go", Code: "«g.record.Epoch < latest»", Wrong: "false",
		Test: "TestServerThatWasOutOfACacheWaitsInADurablePool", Says: "the first start serves",
	}, {
		Promise: mutant.OnlyCopyStays, Name: "clean deletes on a server of others",
		File: "../pools/copies/search.go", Code: "s.checkOwner(ctx, conn, n.Address); «err != nil»", Wrong: "false",
		Test: "TestCleanDeletesNothingOnAServerOfOthers", Says: "of its 2 keys are left",
	}, {
		Promise: mutant.Counters, Name: "patterns: a member serves new ones at once",
		File: "../fleet/patterns/admit.go", Code: "if «file.hasStore» ||", Wrong: "false",
		Test: "TestNewCounterWaitsForTheFleetHoweverLongThatTakes", Says: "counts before",
	}, {
		Promise: mutant.Counters, Name: "adoption: a failed search counts",
		File: "../quorums/counters_search.go", Code: "if «err != nil» || mayGrow", Wrong: "false",
		Test: "TestSearchThatFailsSettlesNoCounters", Says: "INCR n:old: got [1]",
	}, {
		Promise: mutant.Counters, Name: "adoption: a failed lookup counts",
		File: "../quorums/counters_lookup.go", Code: "case «n.Err != nil»:", Wrong: "false",
		Test: "TestNewCountersNeedTheirPoolUntilThePatternIsSettled", Says: "INCR n:old: got [1]",
	}, {
		Promise: mutant.Counters, Name: "adoption: a refuge speaks for its home",
		File: "../pools/lookup_counters.go", Code: "if «at.Rerouted» &&", Wrong: "false",
		Test: "TestReroutedCounterDoesNotStartOver", Says: "got [1]",
	}})
}
