package aof

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.FailoverLosesNothing, Name: "a failed write leaves no trace",
		File: "watch.go", Code: "case «f.writeFails»:", Wrong: "false",
		Test: "TestFailedWriteAndItsCureOutlastAllProxies", Says: "new proxies after the failure: ",
	}, {
		Promise: mutant.FailoverLosesNothing, Name: "an earlier rewrite cures a file",
		File: "file.go", Code: "f.cure, f.filler = «s.rewrites+1»,", Wrong: "s.rewrites",
		Test: "TestOnlyARewriteAfterTheFailureCounts", Says: "a failure during a rewrite: ",
	}})
}
