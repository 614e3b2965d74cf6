package state

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.NoStaleReads, Name: "periods trust the clock",
		File: "routes_detours.go", Code: "«witness.Latest().Since+1»", Wrong: "0",
		Test: "TestDetourNeedsProofAndIsFoundOnce", Says: "is found again",
	}, {
		Promise: mutant.OnlyCopyStays, Name: "a durable pool has detours",
		File: "routes_detours.go", Code: "«!r.Pool.Cache»", Wrong: "false",
		Test: "TestDetourNeedsProofAndIsFoundOnce", Says: "a durable pool: ",
	}, {
		Promise: mutant.Counters, Name: "adoption: a fleet ignores a restore",
		File: "patterns.go", Code: "getsKeys := «p.IsRestoring()»", Wrong: "false",
		Test: "TestRestoreAndAdoptionUnsettleOnlyCounters", Says: "restore: the patterns",
	}, {
		Promise: mutant.StoredData, Name: "a marker's id is not read",
		File: "annex.go", Code: "a.ID = «value»", Wrong: `""`,
		Test: "TestMarkersAndPlansOfEachReleaseAreReadWhole", Says: "the marker loses .incarnation",
	}, {
		Promise: mutant.StoredData, Name: "a reason without a code is not read",
		File: "plan.go", Code: "s.Condition.Decoded(«s.Down»)", Wrong: `""`,
		Test: "TestMarkersAndPlansOfEachReleaseAreReadWhole", Says: "0.2.0.tar.gz, scene sidecars: the plan has no condition",
	}})
}
