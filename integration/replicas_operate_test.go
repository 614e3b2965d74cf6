package integration

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
)

// undisturbed runs an event under an audited load, and expects that no client loses its connection.
func (p *replicatedPool) undisturbed(what string, event func()) {
	p.t.Helper()
	if load := p.audited(what, func(func()) { event() }); load.disconnected.Load() > 0 {
		p.t.Fatalf("clients were disconnected %d times when %s", load.disconnected.Load(), what)
	}
}

// switchOver runs ringmain failover until it succeeds, because a starved machine can drop the replica.
func (p *replicatedPool) switchOver(n *replicatedNode, flags ...string) (out string) {
	p.t.Helper()
	p.await("ringmain failover succeeds", func() bool {
		p.awaitInSync()
		var err error
		if out, err = p.proxies[0].run(append([]string{"failover", n.name}, flags...)...); err != nil {
			p.t.Log(out)
		}
		return err == nil
	})
	return out
}

func (p *replicatedPool) expectPrimary(n *replicatedNode, want *nodeServer) {
	p.t.Helper()
	if primary, _ := p.pair(n); primary != want {
		p.t.Fatalf("the primary of node %s is at %s, want %s", n.name, primary.Addr(), want.Addr())
	}
}

func TestFailoverCommandSwitchesWithoutAFailedCommand(t *testing.T) {
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{3, 1})
		n := p.nodes[0]
		s := n.servers
		p.undisturbed("an operator switches the primary", func() {
			if out := p.switchOver(n, "--from", s[1].Addr()); !strings.Contains(out, s[0].Addr()+", as before") {
				t.Errorf("--from with a replica: %s", out)
			}
			p.switchOver(n, "--to", s[2].Addr())
			p.expectPrimary(n, s[2])
			p.switchOver(n, "--from", s[2].Addr(), "--to", s[1].Addr())
			p.expectPrimary(n, s[1])
			if out := p.switchOver(n); !strings.Contains(out, "in place of "+s[1].Addr()) {
				t.Errorf("without flags: %s", out)
			}
		})
		p.refuses("has no replica", "failover", "b")
		p.refuses("has no server at", "failover", "a", "--to", p.nodes[1].servers[0].Addr())
	})
}

// awaitReason waits until ringmain servers shows a text.
func (p *replicatedPool) awaitReason(text string) {
	p.t.Helper()
	p.await("ringmain servers says: "+text, func() bool {
		out, _ := p.run("servers", "main")
		return strings.Contains(out, text)
	})
}

// expectValue waits until each proxy answers GET, and checks the reply.
func (p *replicatedPool) expectValue(key string, want any) {
	p.t.Helper()
	for _, d := range p.present() {
		var got any
		d.await("the proxy answers GET", func() bool {
			var err error
			got, err = d.Do("GET", key)
			return err == nil
		})
		if got != want {
			p.t.Fatalf("GET %s: %v, want %v", key, got, want)
		}
	}
}

// expectUnserved checks that no proxy answers with the value of a key. The pool must have on_node_down: fail.
func (p *replicatedPool) expectUnserved(key string) {
	p.t.Helper()
	for _, d := range p.present() {
		if got, err := d.Do("GET", key); err == nil {
			p.t.Fatalf("GET %s: %v, want an error", key, got)
		}
	}
}

// set writes a key through the first proxy, and repeats this until it is acknowledged.
func (p *replicatedPool) set(key, value string) {
	p.t.Helper()
	p.await("SET is acknowledged", func() bool { _, err := p.Do("SET", key, value); return err == nil })
}

func TestOnlyAnOperatorPromotesAReplicaThatWasDropped(t *testing.T) {
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2}, "on_node_down: fail")
		n := p.nodes[0]
		primary, replica := p.pair(n)
		p.set("k", "old")
		succeed(t, p.network.Hold(replica.Server, primary.Server))
		p.set("k", "new")
		p.refuses("has no replica in sync", "failover", "a", "--to", replica.Addr())
		primary.crash()
		succeed(t, p.network.Heal())
		p.awaitReason("--to " + replica.Addr() + " --force")
		p.expectUnserved("k")

		primary.restartEmpty()
		p.awaitReason("has lost the data of its primary")
		p.expectUnserved("k")
		p.prints("the primary is "+replica.Addr(), "failover", "a", "--to", replica.Addr(), "--force")
		p.expectValue("k", "old")
		p.expectPrimary(n, replica)
	})
}

// reloadNodes gives the pool other nodes, and waits until their replicas are in sync.
func (p *replicatedPool) reloadNodes(nodes ...*replicatedNode) {
	p.t.Helper()
	p.nodes = nodes
	p.change(linesOf(nodes...))
	p.awaitInSync()
}

func isReplica(s *nodeServer) bool { return link(s.Server) != "" }

func TestAReloadAddsAndRemovesReplicas(t *testing.T) {
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{1})
		first := p.nodes[0].servers[0]
		empty := p.newServer()
		following := p.newServer()
		servers := func(list ...*nodeServer) { p.reloadNodes(&replicatedNode{name: "a", servers: list}) }
		storePlain(t, p.Addr())
		host, port := hostPort(first.Addr())
		execute(t, following.Server, "REPLICAOF", host, port)
		eventually(t, "a server replicates by itself", func() bool { return link(following.Server) == "connected" })

		p.undisturbed("replicas are added", func() { servers(first, empty, following) })
		p.undisturbed("the primary is removed", func() { servers(empty, following) })
		p.suffer(p.nodes[0], primaryKilled)
		primary, replica := p.pair(p.nodes[0])
		p.undisturbed("only the replica stays", func() { servers(replica) })
		if found := countPlain(t, p.last().Addr()); found != plainKeys {
			t.Errorf("%d of %d keys are left", found, plainKeys)
		}
		for _, s := range []*nodeServer{first, primary} {
			if isReplica(s) || countPlain(t, s.Addr()) != plainKeys {
				t.Errorf("the server at %s has left, and still replicates or has lost its data", s.Addr())
			}
		}
	})
}

func TestAServerWithOtherDataDoesNotBecomeAReplica(t *testing.T) {
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{1})
		other := p.newServer()
		execute(t, other.Server, "SET", "precious", "data")
		other.relay.Down() // so that the reload cannot look at it
		p.change(linesOf(&replicatedNode{name: "a", servers: []*nodeServer{p.nodes[0].servers[0], other}}))
		succeed(t, other.relay.Up())
		p.awaitReason("use an empty server")
		if got := execute(t, other.Server, "GET", "precious"); got != "data" || isReplica(other) {
			t.Errorf("the server has become a replica, or its key is %v", got)
		}
	})
}

func TestNewNodeJoinsAlthoughItsReplicaIsAwayForAMoment(t *testing.T) {
	t.Parallel()
	p := startReplicated(t, oneProxy, []int{2})
	added := p.newNode("b", 2)
	primary, replica := added.servers[0], added.servers[1]
	execute(t, primary.Server, "CONFIG", "SET", "repl-diskless-sync-delay", "1000") // so that the replica is still joining
	p.write(linesOf(p.nodes[0], added))
	reload := p.begin("reload")
	is := func(wanted state.ReplicaState) func() bool {
		return func() bool {
			return len(primary.record().ReplicasThat(func(r state.Replica) bool { return r.State == wanted })) > 0
		}
	}
	p.await("the replica is attached", is(state.ReplicaJoining))
	replica.Kill()
	p.await("the replica is dropped", is(state.ReplicaOut))
	succeed(t, replica.Restart())
	execute(t, primary.Server, "CONFIG", "SET", "repl-diskless-sync-delay", "0")
	reload.ends(0, "reloaded")
}

// The stall ends the first attempt of the move, and the second finds the server silent.
func TestNewNodeJoinsAlthoughItsPrimaryStallsForAWhile(t *testing.T) {
	t.Parallel()
	withBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2}, watchful)
		added := p.newNode("b", 2)
		primary := added.servers[0]
		execute(t, primary.Server, "CONFIG", "SET", "repl-diskless-sync-delay", "1000") // so that the replica cannot take over
		p.write(linesOf(p.nodes[0], added), watchful)
		for _, d := range p.proxies[1:] {
			d.prints("reloaded", "reload")
		}
		reload := p.proxies[0].begin("reload")
		isJoining := func(r state.Replica) bool { return r.State == state.ReplicaJoining }
		p.await("the replica is attached", func() bool { return len(primary.record().ReplicasThat(isJoining)) > 0 })
		succeed(t, primary.Stop())
		findsSilence := func(d *deployed) bool { return strings.Contains(d.Log(), "the new node") }
		p.await("an attempt finds the new node silent", func() bool { return slices.ContainsFunc(p.proxies, findsSilence) })
		succeed(t, primary.Continue())
		execute(t, primary.Server, "CONFIG", "SET", "repl-diskless-sync-delay", "0")
		reload.ends(0, "reloaded")
	})
}

// expectPlainOn is expectPlain for the primaries of nodes. Their replicas must have the same keys.
func (p *replicatedPool) expectPlainOn(nodes ...*replicatedNode) {
	t := p.t
	t.Helper()
	if found := countPlain(t, p.last().Addr()); found != plainKeys {
		t.Fatalf("clients find %d of %d keys", found, plainKeys)
	}
	p.await("each key is on the servers of one node", func() bool {
		total := 0
		for _, n := range nodes {
			var counts []int
			for _, s := range n.servers {
				counts = append(counts, countPlain(t, s.Server.Addr()))
			}
			if slices.Min(counts) == 0 || slices.Min(counts) != slices.Max(counts) {
				return false
			}
			total += counts[0]
		}
		return total == plainKeys
	})
}

func TestReplicatedNodesAreAddedDrainedAndRemoved(t *testing.T) {
	tier.Needs(t, tier.Foreign)
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2, 2})
		a, b := p.nodes[0], p.nodes[1]
		c := p.newNode("c", 2)
		storePlain(t, p.Addr())
		p.switchOver(a) // so that the file has another primary
		p.undisturbed("a node is added", func() { p.reloadNodes(a, b, c) })
		p.expectPlainOn(a, b, c)
		p.undisturbed("a node is drained", func() { p.prints("is drained", "drain", "a") })
		p.expectPlainOn(b, c)
		p.undergo(a, primaryKilled)
		p.undisturbed("a node is undrained", func() { p.prints("", "undrain", "a") })
		p.expectPlainOn(a, b, c)
		p.switchOver(b)
		p.undisturbed("a node is removed", func() { p.reloadNodes(a, c) })
		p.expectPlainOn(a, c)
		expectNoKeys(t, b.servers[0].Server, b.servers[1].Server)
	})
}
