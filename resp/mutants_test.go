package resp

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.Limits, Name: "a request may have any size",
		File: "parser.go", Code: "case «v > int64(lim.Request-start-2)»:", Wrong: "false",
		Test: "TestRequestsAboveLimitsReturnErrors", Says: "want request exceeds 60 bytes",
	}, {
		Promise: mutant.Limits, Name: "a reply may be nested to any depth",
		File: "framer.go", Code: "case «len(f.open) == MaxNesting»:", Wrong: "false",
		Test: "TestNestingIsLimitedAndItsMemoryReleased", Says: "<nil>",
	}})
}
