package quorums

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.Locks, Name: "a new database is not searched for holders",
		File: "moves.go", Code: "«s.cfg.DatabaseSet()&^former.cfg.DatabaseSet() != 0»", Wrong: "false",
		Test: "TestAddedDatabaseIsSearchedForOrdinaryHolders", Says: "searched again",
	}, {
		Promise: mutant.Locks, Name: "a missed extension leaves no gap",
		File: "lacking.go", Code: "|| «own.left < lefts[len(lefts)-majority]-inFlight» {", Wrong: "false",
		Test: "TestServerLacksALockThatItHasNotOrThatEndsEarly", Says: "a missed extension",
	}, {
		Promise: mutant.Locks, Name: "a late reply does not go back",
		File: "mailbox.go", Code: "«renew != nil» && m.to.Post(renew)", Wrong: "false",
		Test: "TestLateReplyGoesBackToBeRenewed", Says: "the client gets",
	}})
}
