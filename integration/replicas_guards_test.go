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

func TestAFormerReplicaIsOnlyOverwrittenByAPrimaryThatHasItsWrites(t *testing.T) {
	tier.Long(t)
	p := startReplicated(t, oneProxy, []int{2})
	n := p.nodes[0]
	primary, replica := p.pair(n)
	alone := &replicatedNode{name: "a", servers: []*nodeServer{primary}}
	p.set("k", "v")
	p.reloadNodes(alone)
	p.reloadNodes(n)
	p.reloadNodes(alone)

	primary.crash()
	primary.restartEmpty()
	p.set("other", "v")
	p.nodes[0] = n
	p.change(linesOf(n))
	p.awaitReason("may have writes that the primary has lost")
	succeed(t, p.proxies[0].Restart())
	p.awaitReason("ringmain rebuild main a " + replica.Addr())
	p.prints("the primary is "+replica.Addr(), "failover", "a", "--to", replica.Addr(), "--force")
	p.expectValue("k", "v")
}

func TestAFailoverFromAServerThatIsNotThePrimaryChangesNothing(t *testing.T) {
	tier.Long(t)
	p := startReplicated(t, oneProxy, []int{3})
	n := p.nodes[0]
	s := n.servers
	for _, flags := range [][]string{nil, {"--force"}} {
		p.switchOver(n, append([]string{"--from", s[1].Addr(), "--to", s[2].Addr()}, flags...)...)
		p.expectPrimary(n, s[0])
	}
}
