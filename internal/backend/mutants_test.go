package backend

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.SlowStaysSlow, Name: "the server's report of an upload is ignored",
		File: "transfer.go", Code: "held[client.ID] = «client.Input»", Wrong: "0",
		Test: "TestUploadThatMakesProgressIsNotLate", Says: "the upload is given up",
	}, {
		Promise: mutant.SlowStaysSlow, Name: "a slow reply makes the next request late",
		File: "conn.go", Code: "if «c.inReply || c.inspection.active» {", Wrong: "false",
		Test: "TestRequestsWaitBehindAReplyUnlessItTricklesOrStops", Says: "GET k arrives: ",
	}, {
		Promise: mutant.Isolation, Name: "an upload may trickle",
		File: "transfer.go", Code: "time.Duration(n)*«(time.Second/minRate)»", Wrong: "time.Second",
		Test: "TestUploadThatTricklesIsLate", Says: "the upload fails after",
	}, {
		Promise: mutant.Isolation, Name: "a transfer adds to a new request's timeout",
		File: "transfer.go", Code: "if «e.deadline <= latest» {", Wrong: "true",
		Test: "TestTransferGivesNoRequestMoreThanItsTimeout", Says: "request 2: ",
	}, {
		Promise: mutant.Isolation, Name: "a transfer holds a reply without bound",
		File: "receipt.go", Code: "p.heldFor(now)), «maxExcuse»)", Wrong: "time.Hour",
		Test: "TestWaitForAReceivingReplicaIsBounded", Says: "it never ends",
	}, {
		Promise: mutant.OwnReplies, Name: "any command goes without a token",
		File: "form.go", Code: "if «plain» {", Wrong: "true",
		Test: "TestOnlyOldAndCommonFormsGoWithoutAToken", Says: "has the form",
	}, {
		Promise: mutant.Limits, Name: "spare connections have no limit",
		File: "spare.go", Code: "«spares < s.opt.Spares» &&", Wrong: "true",
		Test: "TestSpareConnectionsAreLimited", Says: "connections, want 2 and 3",
	}})
}
