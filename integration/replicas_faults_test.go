package integration

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/testkit/tier"
)

// crashes returns the faults that Ringmain notices without a timeout.
func (n proxyCount) crashes() []nodeFault {
	if n == oneProxy {
		return nodeCrashes
	}
	return slices.Concat(nodeCrashes, fleetCrashes)
}

// hangs returns the faults that need a pool that is watchful.
func (n proxyCount) hangs() []nodeFault {
	if n == oneProxy {
		return slices.Concat(nodeHangs, []nodeFault{soleCutOff})
	}
	if !tier.IsTorture() { // on a starved machine, a cut delays new connections so much that the other members lose each other, too
		return []nodeFault{primaryFrozen, replicaFrozen, streamHeld}
	}
	return slices.Concat(nodeHangs, fleetHangs)
}

func TestReplicatedNodeLosesNothingInCrashes(t *testing.T) {
	tier.Needs(t, tier.Turn, tier.Starved)
	alwaysWithBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2})
		for _, fault := range proxies.crashes() {
			p.suffer(p.nodes[0], fault)
		}
	})
}

func TestReplicatedNodeLosesNothingInHangs(t *testing.T) {
	tier.Needs(t, tier.Turn)
	withBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2}, watchful)
		for _, fault := range proxies.hangs() {
			p.suffer(p.nodes[0], fault)
		}
	})
}

func TestReplicatedNodeLosesNothingDuringAMove(t *testing.T) {
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2})
		giver := p.nodes[0]
		taker := p.newNode("b", 2)
		storePlain(t, p.Addr())
		p.audited("both primaries fail during a move", func(served func()) {
			p.beginSlowMove([]*replicatedNode{giver, taker})
			p.inject(giver, primaryKilledAhead, served)
			p.inject(taker, primaryRestarted, served)
			p.completeMove(giver, taker)
		})
		p.expectPlainOn(giver, taker)
	})
}

// beginSlowMove gives all files other nodes, and returns when some keys are copied. Until completeMove, p.nodes has both lists.
func (p *replicatedPool) beginSlowMove(next []*replicatedNode, settings ...string) {
	p.t.Helper()
	p.write(linesOf(next...), append(settings, "moves: {rate: 20, "+patientPause+"}")...)
	for _, d := range p.proxies {
		d.hangUp()
	}
	p.awaitMove("keys are being copied", func(s *move.Status) bool { return s.Phase == move.Copying && s.Copied > 0 })
	for _, n := range p.nodes {
		n.moving = !slices.Contains(next, n)
	}
	for _, n := range next {
		if !slices.Contains(p.nodes, n) {
			n.moving = true
			p.nodes = append(p.nodes, n)
		}
	}
}

// hurry ends the limit of the rate for the present attempt to move, if there is one.
func (p *replicatedPool) hurry() { _, _ = p.run("move", "main", "--rate", "0") }

// completeMove waits until the pool has only these nodes. After a fault, Ringmain must take the move up again by itself.
func (p *replicatedPool) completeMove(nodes ...*replicatedNode) {
	p.t.Helper()
	eventuallyWithin(p.t, 10*time.Minute, "the move is complete", func() bool { // on a starved machine, it begins again and again
		<-time.After(100 * time.Millisecond)
		state := p.http.poolState(p.t)
		if state.Move.Active() && state.Move.Rate > 0 {
			p.hurry()
		}
		if state.Move.Active() || state.Differs != "" || state.Outlook != "" {
			return false
		}
		list, _ := p.serversOf("main") // a proxy that has just restarted shows no move yet
		return len(list) == len(nodes) && !slices.ContainsFunc(list, func(s string) bool { return strings.HasSuffix(s, " 0") })
	})
	p.nodes = nodes
	for _, n := range nodes {
		n.moving = false
	}
}

// Only `make torture` runs this test. The pool has one to three nodes, and every third fault happens while it gets or loses one.
func TestTenMinutesOfFaultsInReplicatedNodes(t *testing.T) {
	tier.Torture(t, "takes ten minutes")
	tier.Needs(t, tier.Turn)
	withBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2}, watchful)
		all := []*replicatedNode{p.nodes[0], p.newNode("b", 2), p.newNode("c", 3)}
		faults := slices.Concat(proxies.crashes(), proxies.hangs())
		rng := rand.New(rand.NewPCG(tier.FirstSeed(t), 0))
		rng.Shuffle(len(faults), func(i, k int) { faults[i], faults[k] = faults[k], faults[i] })
		storePlain(t, p.Addr())
		counts := map[string]int{}
		for round, end := 0, time.Now().Add(5*time.Minute); time.Now().Before(end); round++ {
			fault := faults[round%len(faults)]
			var load *auditedLoad
			if rng.IntN(3) == 0 {
				load = p.sufferDuringMove(rng, all, fault)
				counts["faults during a move"]++
			} else {
				load = p.suffer(p.nodes[rng.IntN(len(p.nodes))], fault)
			}
			p.expectPlainOn(p.nodes...)
			counts[fault.name]++
			counts["faults"]++
			counts["acknowledged writes of new keys"] += load.deleteWritten(p.last())
			counts["commands on counters"] += int(load.counterCommands.Load())
			counts["locks granted"] += load.locks.Grants()
		}
		for _, what := range slices.Sorted(maps.Keys(counts)) {
			t.Logf("%7d %s", counts[what], what)
		}
	})
}

// sufferDuringMove adds or removes one of all nodes. The fault happens while keys are copied, or else around the switch and the sweep.
func (p *replicatedPool) sufferDuringMove(rng *rand.Rand, all []*replicatedNode, fault nodeFault) *auditedLoad {
	p.t.Helper()
	var next []*replicatedNode
	for len(next) == 0 {
		toggled := all[rng.IntN(len(all))]
		next = slices.DeleteFunc(slices.Clone(all), func(n *replicatedNode) bool { return slices.Contains(p.nodes, n) == (n == toggled) })
	}
	for _, n := range next {
		primary := slices.IndexFunc(n.servers, func(s *nodeServer) bool { return !isReplica(s) })
		if !slices.Contains(p.nodes, n) && primary > 0 { // the file must name the primary of a new node
			n.servers[0], n.servers[primary] = n.servers[primary], n.servers[0]
		}
	}
	return p.audited("during a move, "+fault.name, func(served func()) {
		p.beginSlowMove(next, watchful)
		if rng.IntN(2) == 0 {
			p.nodes = next // a node that leaves may be gone at any moment
			p.hurry()
			<-time.After(time.Duration(rng.IntN(1500)) * time.Millisecond)
		}
		p.inject(p.nodes[rng.IntN(len(p.nodes))], fault, served)
		p.completeMove(next...)
	})
}
