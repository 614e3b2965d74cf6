package raftstore

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.NoStaleReads, Name: "a deposed leader renews the beat",
		File: "execute.go", Code: "if «!m.confirm(ctx, r, term, q.Witness)» {", Wrong: "false",
		Test: "TestDeposedLeaderRenewsNoLease", Says: "a deposed leader has renewed the lease",
	}, {
		Promise: mutant.NoStaleReads, Name: "a new leader assumes no renewal",
		File: "memory.go", Code: "if «q.Lease» &&", Wrong: "false",
		Test: "TestNewLeaderAssumesThatALeaseWasJustRenewed", Says: "looks as if it had not been renewed",
	}})
}
