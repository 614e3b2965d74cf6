package scripts

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.NoStaleReads, Name: "a script leaves its refuge",
		File: "databases.go", Code: "return «!at.Rerouted» ||", Wrong: "true",
		Test: "TestScriptThatNamesADatabaseDoesNotRunInARefuge", Says: "may run",
	}})
}
