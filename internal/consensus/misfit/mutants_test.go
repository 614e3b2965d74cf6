package misfit

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.Limits, Name: "misfits have no limit",
		File: "list.go", Code: "«others < MaxSources»", Wrong: "others >= 0",
		Test: "TestFullListIgnoresNewSourcesUntilOneEnds", Says: "is reported",
	}})
}
