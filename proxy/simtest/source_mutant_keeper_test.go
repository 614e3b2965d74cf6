package simtest

// keeperMutants break the rules by which the Helm chart initialises and changes a quorum.
func keeperMutants() []unitMutant {
	const (
		keeper  = "kube/keeper.go"
		record  = "kube/quorum_record.go"
		once    = "TestKeeperInitialisesAtOnceAndOnlyOnce"
		changes = "TestKeeperChangesPatternsAndWaitsForEarlierLocks"
	)
	return []unitMutant{
		{"the keeper writes no record", "quorums/unattended.go", "Record: «record»}", "nil", "kube/" + once, "with wiped servers"},
		{"the keeper lets a new quorum wait", "quorums/unattended.go", "AtOnce: «true»,", "false", "kube/" + once, "with new servers"},
		{"an initialisation has no time for a slow disk", "quorums/initialise.go", "«patientClient»(in.cfg, in.name, i)", "Client",
			"TestInitialisationOutlastsASlowDisk", "the only attempt"},
		{"an unreadable record counts as none", record, "if «isNotFound(err)» {", "err != nil",
			"TestKeeperInitialisesNothingInDoubt", "the servers were initialised"},
		{"the keeper forgets a deleted record", keeper, "case «k.history != nil»:", "false",
			"TestKeeperRestoresADeletedRecord", "the servers were initialised"},
		{"the keeper changes servers without a record", keeper, "record.store(ctx, k.history); «err != nil» {", "false", changes, "settings that are not recorded"},
		{"the keeper waits for the new max_ttl", record, "if «other != hash» {", "other == hash", changes, "has a quarantine of"},
		{"the keeper forgets settings that a server has", keeper, "«err != nil || len(k.history) == 1» {", "len(k.history) == 1", changes, "while a server misses the change"},
		{"the keeper is ready during a quarantine", keeper, "case «found.Quarantine() > 0»:", "false", changes, "after a further change"},
		{"a change without locks sets a quarantine", "consensus/voting/change.go", "«change», 7,", `"redis.call('SET', KEYS[3], '1', 'PX', ARGV[3]) " + change`,
			"kube/" + changes, "without earlier locks"},
		{"a rotation logs in with the proxies' password", keeper, "proxies.admin = «admin»", "nil",
			"TestKeeperRotatesBothLoginsAtOnce", "none of the known passwords"},
		{"a watched file is tried only once", "app/reload_retry.go", "&& «!state.due.IsZero()» &&", "false",
			"TestWatchedFileIsUsedOnceItsQuorumIsUsable", "the file is tried again"},
	}
}
