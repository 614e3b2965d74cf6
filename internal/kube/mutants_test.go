package kube

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.Locks, Name: "the keeper waits for the new max_ttl",
		File: "quorum_record.go", Code: "if «other != hash» {", Wrong: "other == hash",
		Test: "TestKeeperChangesPatternsAndWaitsForEarlierLocks", Says: "has a quarantine of",
	}, {
		Promise: mutant.Counters, Name: "an unreadable record counts as none",
		File: "quorum_record.go", Code: "if «isNotFound(err)» {", Wrong: "err != nil",
		Test: "TestKeeperInitialisesNothingInDoubt", Says: "the servers were initialised",
	}})
}
