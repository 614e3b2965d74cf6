package simtest

// strangerMutants break the rules by which a cache leaves a stranger alone.
func strangerMutants() []sourceMutant {
	const rules, notices = "topology/strangers.go", "topology/coordination/notices.go"
	outlasts := withScripts((*sidecarRun).strangerOutlastsTheSidecars)
	return []sourceMutant{
		{"any process at a known address is the pool's", rules, "return «!c.isOwnRecord(g.record, s.Address)»", "false", outlasts, errStrangerHarmed},
		{"a stranger keeps getting notices", notices, "|| «serverinfo.Info(info).RunID() == stranger»", "false", outlasts, errStrangerHarmed},
		{"a stranger's successor gets no notices", notices, "|| «s.Condition.StrangerID != \"\"»)", "false",
			withScripts((*sidecarRun).serverReturnsAfterAStrangerWhileAnotherIsDead), errNeedsOperator},
		{"an adopted stranger gets no announcement", "topology/return.go", "«before.holdings().Foreign» &&", "false",
			withScripts((*sidecarRun).operatorAdoptsTwoStrangers), errNeedsOperator},
	}
}

func strangerUnitMutants() []unitMutant {
	const rules = "topology/strangers.go"
	return []unitMutant{
		{"a cache deletes on any process", "topology/deletions.go", "if «!c.isDurable()» {\n\t\t\tdefer", "false",
			"TestAddressChangesHandsAtAnyStepOfAReturn", "the server has"},
		{"a cache marks any process", "topology/proof.go", "if «c.set.Pin == nil» {", "c.set.Pin == nil || !c.isDurable()",
			"TestStrangerStaysOutUntilAnOperatorEmptiesIt", "the server has"},
		{"a quorum's server can be adopted", "topology/decide.go", "return «s.quorum» }", "false",
			"TestNoOperatorGivesAQuorumsServerToACache", "adopt answers"},
		{"clean deletes on a server of others", "pools/copies/search.go", "s.checkOwner(ctx, conn, n.Address); «err != nil»", "false",
			"app/TestCleanDeletesNothingOnAServerOfOthers", "of its 2 keys are left"},
		{"a name identifies a pool", rules, "return «m.ID == c.id»", "true", "TestDumpNeedsAnOperatorOnlyWithAnotherPoolsMarker", "the server has"},
		{"the highest epoch names the pool", rules, "return «cmp.Compare(claim(a), claim(b))»", "0",
			"TestStartIsNotMisledByAnotherPoolThatHasGotAnAddress", "server has"},
		{"an adoption holds for the next process", rules, "&& «s.judged != runID» {", "false",
			"TestAdoptionOnlyEmptiesTheStrangerThatTheStatusHasShown", "it is adopted"},
	}
}
