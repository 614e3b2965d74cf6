package rerouting

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.AtMostOnce, Name: "a command that may have been executed is repeated",
		File: "control.go", Code: "&& «!e.failure.Uncertain»", Wrong: "true",
		Test: "TestErrorOfACallTellsWhetherItMayBeRepeated", Says: "sent before the expiry: it waits for a permit: true",
	}})
}
