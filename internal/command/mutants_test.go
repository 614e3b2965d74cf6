package command

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.AtMostOnce, Name: "a write that a server would refuse is plain",
		File: "plain_write.go", Code: "«least <= n» &&", Wrong: "true",
		Test: "TestPlainWritesAreExactlyTheListedForms", Says: "SET k v EX 0",
	}})
}
