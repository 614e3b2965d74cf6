package simtest

// initMutants break the rules of an unattended initialisation, and of a sidecar's flags.
func initMutants() []unitMutant {
	const (
		initialise = "quorums/initialise.go"
		wiped      = "cli/TestRecordedInitNeverTakesWipedServersForNewOnes"
	)
	return []unitMutant{
		{"wiped servers count as new", initialise, "if «in.record != nil» {", "false", wiped, "want 1, start over"},
		{"an initialisation needs no record first", "consensus/voting/init.go", "if «f.BeforeWrite != nil» {", "false",
			"cli/TestRefusedInitLeavesNeitherRecordNorIdentity", "the record cannot be created"},
		{"a lost record stays lost", initialise, "matching > half && «isRecorded»:", "true",
			"cli/TestRecordedInitRenewsALostRecord", "want 1, it was initialised before"},
		{"another initialisation counts as a loss", initialise, "«time.Since(in.firstRefusal) < initRivalPatience»", "false",
			"cli/TestRecordedInitWaitsForAnotherThatHasJustBegun", "want 0, initialised already"},
		{"a list in brackets counts as patterns", "config/inline_quorum.go", "case «isInBrackets(pattern)»:", "false", "cli/TestMistakesInASidecarsFlagsNameTheFlag",
			"--locks [a:*,b:*]"},
		{"a quorum turns rerouting on", "config/inline_quorum.go", "\tif «in.Reroute» {", "true",
			"cli/TestQuorumAloneNeverTurnsReroutingOn", "reroute requires"},
		{"an empty quorum leaves the locks in the pool", "cli/source_quorum.go", "|| «exists» &&", "false",
			"cli/TestMistakesInASidecarsFlagsNameTheFlag", "RINGMAIN_QUORUM=:"},
	}
}
