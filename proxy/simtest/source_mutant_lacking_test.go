package simtest

// lackingMutants break the rules by which status --wait and the chart tell when the next server of a quorum may stop.
func lackingMutants() []unitMutant {
	const (
		lacking = "quorums/lacking.go"
		keeper  = "kube/keeper_locks.go"
		gaps    = "TestServerLacksALockThatItHasNotOrThatEndsEarly"
		counts  = "TestLackingLocksAreCountedUntilTheLongestTTL"
		admits  = "TestKeeperAdmitsAReturnedServerOnceItHasTheHeldLocks"
	)
	return []unitMutant{
		{"a missed extension leaves no gap", lacking, "|| «own.left < lefts[len(lefts)-majority]-inFlight» {", "false", gaps, "a missed extension"},
		{"a failed vote counts as the lock", lacking, "«own.digest != held.digest» ||", "false", gaps, "a rival's vote"},
		{"locks in flight count as lacking", lacking, "«slices.Contains(suspects[companion], g)»", "true", "TestLocksInFlightAreNotLacking", "count as lacking"},
		{"one server's locks are searched", lacking, "c.clients[:«len(c.clients)/2+1»]", "1", counts, "after the return"},
		{"a failed comparison ends the wait", lacking, "found.Locks > 0 || «err != nil» {", "false", counts, "without a comparison"},
		{"status --wait ignores held locks", "cli/status_wait.go", "if «q.Seconds > 0» {", "false",
			"TestStatusWaitsForHeldLocksIfTheProxyKnowsThem", "exit code 0"},
		{"a Pod is ready without the held locks", keeper, "case «lacking > 0»:", "lacking < 0", admits, "without the lock"},
	}
}
