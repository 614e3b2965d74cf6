package coordination

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.NoLateWrites, Name: "a command is repeated without the role",
		File: "calls.go", Code: "if «c.checkRole(ctx) != nil» {", Wrong: "false",
		Test: "TestCommandThatTheRoleHasKeptBackIsSentAfterARenewal", Says: "another proxy has the role: the command is sent 2 times",
	}, {
		Promise: mutant.NoLateWrites, Name: "connections of a higher term stay",
		File: "calls.go", Code: "«conn.Term != c.plan.Term»", Wrong: "conn.Term < c.plan.Term",
		Test: "TestCoordinatorClosesTheConnectionsOfEveryOtherTerm", Says: "closes the connections [1]",
	}, {
		Promise: mutant.NoStaleReads, Name: "a server is listed as out before its announcement is heard",
		File: "announce.go", Code: "func() bool { return «c.hasQuorum(p.Epoch)» }) {", Wrong: "true",
		Test: "TestServerIsOnlyListedAsOutOnceAMajorityHasHadItsAnnouncement", Says: "a successor would reroute",
	}, {
		Promise: mutant.NoStaleReads, Name: "a restarted server loses a later notice",
		File: "standins.go", Code: "case ok && «head.Fleet == c.plan.Fleet»:", Wrong: "false",
		Test: "TestServerWithALaterNoticeKeepsItAndDoesNotStandIn", Says: `"former f 99 {}", the stand-in is "restarted"`,
	}, {
		Promise: mutant.SlowStaysSlow, Name: "the role is not renewed during a write",
		File: "role.go", Code: "«c.storing && value == c.proposed»:", Wrong: "false",
		Test: "TestRoleLastsWhileTheStoreIsSlowToWrite", Says: "the role runs out behind a late swap reply",
	}, {
		Promise: mutant.Locks, Name: "patterns: a minority binds",
		File: "patterns.go", Code: "return «c.spreadChange(ctx, epoch, isHeard)» &&", Wrong: "true",
		Test: "TestPatternsBindOnlyAPermitAfterMostServersHaveThem", Says: "a minority is enough",
	}, {
		Promise: mutant.Locks, Name: "patterns: they bind at once",
		File: "patterns.go", Code: "«c.permitsExpired()»", Wrong: "c.clock()",
		Test: "TestPatternsBindOnlyAPermitAfterMostServersHaveThem", Says: "still valid",
	}, {
		Promise: mutant.Limits, Name: "former members pile up",
		File: "census.go", Code: "«former > maxFormer»", Wrong: "false",
		Test: "TestRecordStaysSmallWhileCoordinatorsKeepChanging", Says: "the record has",
	}})
}
