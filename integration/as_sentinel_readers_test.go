package integration

import (
	"context"
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestRueidisReadsFromASentinelsReplicaAfterItsProxyHasStopped(t *testing.T) {
	tier.All(t, "needs client libraries")
	tier.Long(t)
	t.Parallel()
	const name = "rueidis-replica"
	f := startSentinelFleet(t, fleetShape{agreeing: 3})
	s := &sentinelSystem{survivor: f.server}
	ctx, stop := context.WithCancel(t.Context())
	output := make(chan string)
	go func() { output <- countWithRueidis(ctx, name, []string{f.members[1].sentinel}) }()
	defer func() {
		stop()
		t.Log(<-output)
	}()
	eventually(t, "it reads and counts", func() bool { return s.count(name) > 0 })
	succeed(t, f.members[0].Terminate(testTimeout))
	if len(s.goOn(map[string]int{name: s.count(name)}, 2*testTimeout)) == 0 {
		t.Error("it does not go on with another proxy")
	}
}

func TestSentinelClientsThatAskForAReplicaWorkWithoutAReplicaListener(t *testing.T) {
	tier.All(t, "needs client libraries")
	t.Parallel()
	f := startSentinelFleet(t, fleetShape{withoutReplicas: true})
	s := &sentinelSystem{name: "Ringmain", sentinels: []string{f.members[0].sentinel}, survivor: f.server}
	for _, client := range []string{"node-redis", "redis-py"} {
		eventuallyWithin(t, 4*testTimeout, client+" counts", func() bool { // see connect
			defer s.run(t, client)()
			return happens(testTimeout, func() bool { return s.count(client) > 0 })
		})
	}
}
