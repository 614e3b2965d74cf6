package simtest

// installerMutants break the rules for the quorum of generated machines.
func installerMutants() []unitMutant {
	const (
		counters   = "cli/installer/counters.go"
		initialise = "cli/installer/quorum_init.go"
		quorum     = "cli/installer/quorum.go"

		onlyOnce   = "TestQuorumIsInitialisedOnlyOnceAndOnRequest"
		patterns   = "TestChangedPatternsNeedConsentAndCanBeTakenBack"
		startsOver = "TestNoCounterStartsOverUnnoticed"
		mayVote    = "TestQuorumsServerMustStartAndBeAbleToVote"
		mixedTLS   = "TestServersWithAndWithoutTLSVoteWhileItIsOptional"
	)
	return []unitMutant{
		{"a machine without a record initialises", initialise, "if «isNew» {", "true", onlyOnce, "a reinstalled machine: got <nil>"},
		{"only one machine records the quorum", initialise, "; «exists» || err", "true", onlyOnce, "a machine that has seen it"},
		{"an installed quorum begins in quarantine", initialise, "AtOnce: «true»", "false", onlyOnce, "has a quarantine"},
		{"each update declares the quorum new", "cli/production/disk.go", "if «s.addsQuorum» {", "s.HasQuorum()",
			"TestOnlyAddingTheQuorumDeclaresItNew", "is declared new"},
		{"the quorum misses the steps of TLS", "cli/production/servers.go", "&& «d.has(quorumPath)» {", "false",
			"TestQuorumTakesPartInEachStepOfTLSAndRotation", "lacks the pool's login or TLS"},
		{"an installation pauses locks unasked", quorum, "if «c.PauseQuorum» ||", "true", patterns, "without consent"},
		{"an installation replaces a server that the majority needs", quorum, "if «harm != nil» {", "false",
			"TestAddedPatternAndReplacedServerNeedNoConsentButAMajority", "while another server fails"},
		{"an installation waits for the new TTL", "consensus/voting/change.go", "max(pause, «c.From.LockLife»)", "c.To.LockLife",
			"cli/installer/" + patterns, "outlast the quarantine"},
		{"an installation bars the quorum's servers", quorum, `; «problem != ""» {`, "false", mayVote, "with everysec"},
		{"no unit starts the quorum's server", quorum, "«s.serverOn(port) == nil»", "false", mayVote, "without its unit"},
		{"an installation hides counters", counters, "«len(wanted.Counters) > 0»", "false", startsOver, "got <nil>"},
		{"an installation searches one database", counters, "range «databases» {", "[]int{0}", startsOver, "a new pattern"},
		{"an installation drops counters", counters, "«quorums.Costs(ctx, is, wanted)»", "nil", startsOver, "from before the quorum"},
		{"a quorum's client insists on optional TLS", "quorums/clients.go", "= «q.Secure.Optional»", "false", mixedTLS, "cannot be checked"},
		{"optional TLS ends before the servers switch", "quorums/trial.go", "«!was.Required()»", "!was.On", mixedTLS, "would lose two servers"},
	}
}
