package simtest

// routeMutants let a cache that gets keys back serve old values, or delete keys without proof.
func routeMutants() []unitMutant {
	const (
		detours = "state/routes_detours.go"
		keeper  = "topology/detours.go"
		gate    = "fleet/routes.go"
		proof   = "TestDetourNeedsProofAndIsFoundOnce"
		waits   = "TestFirstPlanWaitsOnlyForWhatACoordinatorWillDo"
		rolling = "TestCoordinatorThatServesOnLeavesTheProofForTheCachesReturn"
		renamed = "app/TestRenamedPoolsStillKnowWhereKeysWereServed"
		old     = "keys k… are old, want 0"
	)
	return []unitMutant{
		{"a durable pool has detours", detours, "«!r.Pool.Cache»", "false", proof, "a durable pool: "},
		{"a detour from before the cache counts", detours, "«period.Since > own.servedSince(key)»", "true", proof, "it was added long ago: "},
		{"an upgrade repeats an old deletion", detours, "return «!isMarked» ||", "true", proof, "an upgrade long after a detour: "},
		{"new servers have had a detour", detours, "case «!hadKey» &&", "false", proof, "new servers with data: "},
		{"a bound pool loses its listener's keys", detours, "return «!r.HasDirectKeys» ||", "true", proof, "its first route: "},
		{"a detour is never settled", detours, "if «d.IsWitnessed» {", "false", proof, "is found again"},
		{"periods trust the clock", detours, "«witness.Latest().Since+1»", "0", proof, "is found again"},
		{"a detour overrules reload --force", detours, "«d.Since <= r.Checked»", "false",
			"app/TestForcedReloadKeepsTheKeysThatACacheGetsBack", "0 keys k… are old, want 20"},
		{"a detour deletes nothing", keeper, "if «len(due) > 0» {", "false", "app/TestCacheThatIsListedAgainForgetsItsKeysOnce", old},
		{"a detour deletes all keys", keeper, "«!isOutdated(key)»", "false", "app/TestCacheThatStoodInForAnotherForgetsThoseKeys", "m… are kept"},
		{"a server that misses a detour keeps its keys", keeper, "s.recordLost = «servedElsewhere»", `""`,
			"app/TestServerThatMissesTheDeletionReturnsEmpty", old},
		{"a renamed cache is a new one", "state/routes.go", "«r.Servers == other.Servers»", "false", renamed, old},
		{"a reload leaves its routes unrecorded", "pools/routing.go", "if «p.rerouter != nil» {", "false", renamed, old},
		{"a detour is settled before its end", keeper, "«d.IsOpen»", "false", rolling, "returns with its old values"},
		{"a cache in use follows its witnesses", keeper, "«wasJudged» &&", "false", rolling, "in use all the time"},
		{"a successor drops the deletion", keeper, "«!plan.DeletesOutdated»", "true", rolling, "unfinished"},
		{"an outdated plan is served", gate, "(«isOutdated» ||", "false", waits, "old values: "},
		{"unrecorded routes are served", gate, "|| «isUnrecorded»)", "false", waits, "keys leave the cache: "},
		{"a plan is served during the deletion", gate, "«p.DeletesOutdated»", "false", waits, "a long deletion: "},
		{"a plan is served before the witnesses", gate, "«now-g.began < witnessPatience»", "false", waits, "a silent witness: "},
		{"the store is no witness", gate, "«stored != nil»", "false", "app/TestMemberFindsASilentWitnessInTheStore", old},
		{"a follower trusts a plan without routes", gate, "«len(p.Routes) > 0»", "true",
			"TestFollowerHeedsAWitnessAgainstThePlanOfAnEarlierRelease", "it waits: false"},
		{"a durable pool trusts a server that was out of its cache", "topology/durable.go", "«g.record.Epoch < latest»", "false",
			"app/TestServerThatWasOutOfACacheWaitsInADurablePool", "the first start serves"},
		{"a restart forgets that a server was out of its cache", "topology/durable.go", "return «!isSeen» ||", "false",
			"app/TestServerThatWasOutOfACacheWaitsInADurablePool", "the second start serves"},
		{"a durable pool forgets the detour of its cache", "topology/durable.go", "«c.startup.hadDetour»", "false",
			"app/TestCacheThatIsListedAgainAsADurablePoolWaitsWithItsKeys", "it serves old values"},
		{"new routes block a rolling deployment", gate, "«g.attended != 0»", "false", waits, "a rolling deployment: "},
	}
}
