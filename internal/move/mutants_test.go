package move

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.MovesLoseNothing, Name: "a stream ends at a full sequence",
		File: "streams.go", Code: "case «milliseconds < math.MaxUint64»:", Wrong: "false",
		Test: "TestRangeOfAStreamContinuesWithTheNextID", Says: `want "6-0"`,
	}, {
		Promise: mutant.SlowStaysSlow, Name: "a slow reply ends a move",
		File: "link.go", Code: "«len(l.in) > had»", Wrong: "false",
		Test: "TestOnlyAServerThatMakesNoProgressTimesOut", Says: "a reply arrives slowly: ",
	}})
}
