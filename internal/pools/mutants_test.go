package pools

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.MovesLoseNothing, Name: "a consent outlasts its change",
		File: "consent.go", Code: "return «isFor(c.inUse)» ||", Wrong: "false",
		Test: "TestConsentEndsWithItsChange", Says: "outlasts a change that is made",
	}})
}
