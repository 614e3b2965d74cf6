package simtest

// statusMutants keep an application from starting, or hide from its operator why a sidecar's commands fail.
func statusMutants() []unitMutant {
	const (
		unattended = "fleet/unattended.go"
		unusable   = "pools/unusable.go"
		quorums    = "admin/findings/quorums.go"
		restart    = "TestRestartIsReportedUntilThePlanKnowsIt"
		stuck      = "TestPlanIsStuckOnlyIfItWithholdsKeysForLong"
		first      = "app/TestFirstStatusVouchesForNoServerThatFails"
		told       = "TestSidecarIsToldWhatEndsItsFailures"
		wiped      = "TestEmptyQuorumIsOnlyNewIfNobodyKnowsBetter"
	)
	return []unitMutant{
		{"an application waits for a plan", "admin/routes.go", `«r.URL.Query().Get("plan") != "optional"»`, "true",
			"TestOnlyTheProbeWithAnOptionalPlanPassesWithoutOne", "optional: 503 no plan"},
		{"a follower overlooks a restart", unattended, "«h.runID != s.RunID»", "false", restart, "after a restart of the first"},
		{"an old answer shows a restart", unattended, "«len(h.open) <= 1»", "true", restart, "newer than the answers"},
		{"an unfinished change is no finding", unattended, "«p.Change != nil»", "false", stuck, "an old announcement"},
		{"a missing refuge is no finding", unattended, "«s.Dirty»", "false", stuck, "a dirty refuge is missing"},
		{"each change is stuck", unattended, "«isOld» &&", "true", stuck, "a new announcement"},
		{"silent servers have lost the plan", unattended, "«answering >= needed»", "true",
			"TestServersWithoutAPlanAreToldFromSilentOnes", "[a2], the plan is lost: true"},
		{"the status comes before the first probe", unusable, "; «isOpen(prober)» {", "false", first, `lacks "wrong user`},
		{"a failed first probe does not count", unusable, "|| «isTakenOver» ||", "true", first, `lacks "refuses connections`},
		{"one empty server is a lost majority", quorums, "case causes[voting.NoIdentity] >= «q.Majority»", "1", told, "one empty server: "},
		{"one empty server makes a quorum new", quorums, "return len(empty) >= «q.Majority» &&", "1", told, "one empty server: "},
		{"a proxy forgets that its quorum was used", quorums, "return «q.Initialised» ||", "false", wiped, "seen by the proxy: "},
		{"a fleet forgets that its quorum was used", quorums, "return «p.Initialised» &&", "false", wiped, "seen by the fleet: "},
		{"a refusal needs a client", "consensus/voting/limits.go", "; «u.mayRefuse» ||", "false", "TestRefusalIsKnownWithoutAClient", "while it refuses"},
		{"distance is slowness", "consensus/voting/lag.go", "took-«w.distance()»", "0", "TestOnlyALastingDelayIsSlow", "far away: "},
		{"other settings count as dead servers", quorums, "case «causes[voting.OtherConfig] > spare»:", "false", told, "other settings: "},
		{"an empty quorum may replace the store", "admin/findings/fleet.go", `«f.Store == "quorum"» { //`, "false", told, "store on a quorum: "},
	}
}
