package installer

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.Counters, Name: "a machine without a record initialises",
		File: "quorum_init.go", Code: "if «isNew» {", Wrong: "true",
		Test: "TestQuorumIsInitialisedOnlyOnceAndOnRequest", Says: "a reinstalled machine: got <nil>",
	}})
}
