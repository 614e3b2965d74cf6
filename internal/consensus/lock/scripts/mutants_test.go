package scripts

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.Locks, Name: "an alias may be assigned",
		File: "names.go", Code: "case «d.variables[i].assigned»:", Wrong: "false",
		Test: "TestNormalFormFollowsTheScopesOfLua", Says: "an assigned variable: ",
	}, {
		Promise: mutant.Locks, Name: "a command may have foreign letters",
		File: "normal.go", Code: "if «len(upper) != len(s)» {", Wrong: "false",
		Test: "TestSimilarScriptsAreNotRecognised", Says: "is recognised as extend",
	}})
}
