package integration

import (
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

func (p *replicatedPool) killProxies() {
	for _, d := range p.proxies {
		d.Kill()
	}
}

func (p *replicatedPool) startProxies() {
	p.t.Helper()
	for _, d := range p.proxies {
		succeed(p.t, d.Restart())
	}
}

// The files name the former primary, which runs with the data that it had when it was cut off.
func TestProxiesFindThePrimaryAfterAFailoverWithUnchangedFiles(t *testing.T) {
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2})
		n := p.nodes[0]
		former, heir := p.failOverPast(n)
		p.killProxies()
		succeed(t, former.relay.Up())
		p.startProxies()
		p.expectValue("k", "new")
		p.expectPrimary(n, heir)

		p.killProxies()
		p.startProxies()
		p.expectValue("k", "new")
		p.expectPrimary(n, heir)
	})
}

// failOverPast replaces the first server of a node as its primary. That one keeps running behind a relay that is down. The key k has the
// value "old" there, and "new" on the heir.
func (p *replicatedPool) failOverPast(n *replicatedNode) (former, heir *nodeServer) {
	p.t.Helper()
	former, heir = n.servers[0], n.servers[1]
	p.undergo(n, nodeFault{"the primary refuses connections", func(f faultScene) bool {
		p.set("k", "old")
		former.relay.Down()
		if p.awaitReplaced(n, former) {
			return true
		}
		succeed(p.t, former.relay.Up())
		return false
	}})
	p.set("k", "new")
	return former, heir
}

func TestAFormerPrimaryIsNotServedWhileItsHeirIsOutOfReach(t *testing.T) {
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2}, "on_node_down: fail", "reads: any")
		former, heir := p.failOverPast(p.nodes[0])
		p.killProxies()
		heir.relay.Down()
		succeed(t, former.relay.Up())
		p.startProxies()
		p.awaitReason("--force")
		p.expectUnserved("k")
		succeed(t, heir.relay.Up())
		p.expectValue("k", "new")
		p.expectPrimary(p.nodes[0], heir)
	})
}

func TestAPrimaryThatRestartsEmptyWithoutAProxyDoesNotWipeItsReplica(t *testing.T) {
	tier.Needs(t, tier.Newer)
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2})
		n := p.nodes[0]
		var primary, replica *nodeServer
		p.undergo(n, nodeFault{"the primary and all proxies are killed", func(f faultScene) bool {
			primary, replica = f.primary, f.replica
			p.set("k", "kept")
			p.killProxies()
			crashed := primary.crashIfReplaceable()
			if !crashed {
				p.startProxies()
			}
			return crashed
		}})
		primary.restartEmpty()
		eventually(t, "the primary refuses the login of its replica", func() bool {
			return strings.Contains(execute(t, primary.Server, "INFO", "errorstats").(string), "WRONGPASS")
		})
		if got := execute(t, replica.Server, "GET", "k"); got != "kept" {
			t.Fatalf("the replica has %v", got)
		}
		p.startProxies()
		if proxies == oneProxy { // only the store of a fleet knows that the replica was not dropped
			p.awaitReason("--to " + replica.Addr() + " --force")
			p.prints("", "failover", "a", "--to", replica.Addr(), "--force")
		}
		p.expectValue("k", "kept")
		p.expectPrimary(n, replica)
	})
}

func TestAFileThatNamesOnlyAFormerPrimaryLosesNoWrite(t *testing.T) {
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2})
		former, _ := p.failOverPast(p.nodes[0])
		p.killProxies()
		succeed(t, former.relay.Up())
		nodes := []string{nodeAt("a", former, 1)}
		p.write(nodes)
		p.startProxies()
		p.expectValue("k", "new")
		p.uses(nodes)
		p.expectValue("k", "new")
	})
}
