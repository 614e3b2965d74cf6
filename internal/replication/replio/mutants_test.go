package replio

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.FailoverLosesNothing, Name: "a module's keys are not searched",
		File: "modules.go", Code: "|| «!op.NeedsCopy» {", Wrong: "true",
		Test: "TestDataOfModulesIsFoundBeforeAFullCopy", Says: "an early key: UsesModules is false",
	}})
}
