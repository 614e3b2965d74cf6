package integration

import (
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestAReplicaThatLeavesWhileItIsOutIsDetached(t *testing.T) {
	tier.Long(t)
	p := startReplicated(t, oneProxy, []int{2})
	primary, replica := p.pair(p.nodes[0])
	succeed(t, p.network.Hold(replica.Server, primary.Server))
	execute(t, replica.Server, "CONFIG", "SET", "min-replicas-to-write", "1") // so that it is not attached again
	p.set("k", "v")
	p.awaitReason("min-replicas-to-write 1")
	p.reloadNodes(&replicatedNode{name: "a", servers: []*nodeServer{primary}})
	if isReplica(replica) {
		t.Error("the server has left, and is still a replica")
	}
}
