package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
	"ringmain/internal/testkit/tier"
)

// watchedNode is a primary with one replica. Its name is also that in Sentinel.
type watchedNode struct {
	name             string
	primary, replica *redistest.Server
	epoch            int
}

func startWatched(t *testing.T, name string) *watchedNode {
	n := &watchedNode{name: name, primary: startRewritable(t), replica: startRewritable(t)}
	setReplicaOf(t, n.replica, n.primary)
	eventually(t, "the replica follows", func() bool { return link(n.replica) == "connected" })
	return n
}

// startSentinel starts a real sentinel that only fails over on request, and waits until it knows the replicas.
func startSentinel(t *testing.T, nodes ...*watchedNode) *redistest.Server {
	s := sentineltest.Start(t, 1, nil)[0]
	for _, n := range nodes {
		execute(t, s, "SENTINEL", "MONITOR", n.name, "127.0.0.1", n.primary.Port(), 2)
	}
	for _, n := range nodes {
		eventually(t, "the sentinel knows the replica", func() bool {
			return strings.Contains(fmt.Sprint(execute(t, s, "SENTINEL", "REPLICAS", n.name)), "master-link-status ok")
		})
	}
	return s
}

// bySentinel returns the settings of a pool with these nodes.
func bySentinel(sentinel addresser, nodes ...*watchedNode) []string {
	var entries []string
	for _, n := range nodes {
		entries = append(entries, fmt.Sprintf("{name: %s, master: %[1]s}", n.name))
	}
	return []string{"discovery: sentinel", "sentinel: {addresses: ['" + sentinel.Addr() + "']}", "nodes: [" + strings.Join(entries, ", ") + "]"}
}

// awaitPrimary waits until all proxies serve all nodes, and use a node's present primary.
func (p *managedPool) awaitPrimary(n *watchedNode) {
	p.t.Helper()
	touch := []any{"TOUCH"}
	for i := range fleetKeys {
		touch = append(touch, fmt.Sprint("probe", i))
	}
	for _, d := range p.proxies {
		d.await("node "+n.name+" has its new primary", func() bool {
			before := calls(p.t, n.primary, "touch")
			_, err := d.Do(touch...)
			return err == nil && calls(p.t, n.primary, "touch") > before
		})
	}
}

func TestKeysOfAPoolWithSentinelMoveBeforeAndAfterFailovers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothTopologies(t, func(t *testing.T, start starter) {
		a, b := startWatched(t, "a"), startWatched(t, "b")
		sentinel := startSentinel(t, a, b)
		p := start(t, durablePool, nil, bySentinel(sentinel, a)...)
		p.prints("servers: all of them can be used", "check", "--servers")
		storePlain(t, p.Addr())
		p.change(nil, bySentinel(sentinel, a, b)...)
		expectPlain(t, p.Addr(), a.primary, b.primary)
		p.prints("sentinel/b", "servers", "main")

		p.await("the sentinel fails over", func() bool { _, err := sentinel.Do("SENTINEL", "FAILOVER", "b"); return err == nil })
		b.primary, b.replica = b.replica, b.primary      // the former primary still runs
		p.await("the replica is promoted", func() bool { // which closes the test's connections there
			at, _ := sentinel.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "b")
			return strings.Contains(fmt.Sprint(at), fmt.Sprint(b.primary.Port()))
		})
		p.awaitPrimary(b)
		expectPlain(t, p.Addr(), a.primary, b.primary)

		// The restarted proxy has only the record to find b.
		p.write(nil, bySentinel(sentinel, a)...)
		b.replica.Kill()
		succeed(t, p.Restart())
		p.reloadAll(bySentinel(sentinel, a))
		p.await("the keys have left b", func() bool { return len(keysOnServers(t, []*redistest.Server{b.primary}, 0)) == 0 })
		p.awaitPrimary(a)
		expectPlain(t, p.Addr(), a.primary)
	})
}

func TestPoolWithSentinelBecomesManagedAndUnmanagedWithItsKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newSentinelScene(t, "a", "b", "c")
	a, b, c := s.nodes[0], s.nodes[1], s.nodes[2]
	p := startSole(t, "managed: false", nil, append(bySentinel(s, a, b), "moves: {}")...)
	storePlain(t, p.Addr())
	p.mode = durablePool
	p.change(nil, bySentinel(s, a, b)...)
	expectPlain(t, p.Addr(), a.primary, b.primary)
	p.change(nil, bySentinel(s, a, b, c)...)
	expectPlain(t, p.Addr(), a.primary, b.primary, c.primary)
	p.mode = "managed: false"
	p.change(nil, append(bySentinel(s, a, b, c), "moves: {}")...)
	expectPlain(t, p.Addr(), a.primary, b.primary, c.primary)
}

// sentinelScene has real servers, for which the test acts as the sentinel.
type sentinelScene struct {
	*sentineltest.Fake
	t     *testing.T
	nodes []*watchedNode
}

func newSentinelScene(t *testing.T, names ...string) *sentinelScene {
	s := &sentinelScene{Fake: sentineltest.NewFake(t), t: t}
	for _, name := range names {
		n := startWatched(t, name)
		s.nodes = append(s.nodes, n)
		s.SetPrimary(name, n.primary.Addr(), 0, false)
		s.AddReplica(name, n.replica.Addr(), n.primary.Addr(), "slave")
	}
	return s
}

// Addr returns the address of the sentinel.
func (s *sentinelScene) Addr() string { return s.Address }

// cutLink makes a node's replica miss all further writes.
func (s *sentinelScene) cutLink(n *watchedNode) {
	execute(s.t, n.primary, "ACL", "SETUSER", "default", "-psync", "-sync")
	execute(s.t, n.primary, "CLIENT", "KILL", "TYPE", "replica")
}

// catchUp waits until a node's replica has all that the primary has now.
func (s *sentinelScene) catchUp(n *watchedNode) {
	offset := execute(s.t, n.primary, "ROLE").([]any)[1].(int64)
	eventually(s.t, "the replica catches up", func() bool { return execute(s.t, n.replica, "ROLE").([]any)[4].(int64) >= offset })
}

// failOver kills a node's primary, and promotes its replica.
func (s *sentinelScene) failOver(n *watchedNode) {
	n.primary.Kill()
	execute(s.t, n.replica, "REPLICAOF", "NO", "ONE")
	n.primary, n.replica = n.replica, nil
	n.epoch++
	s.ForgetReplicas(n.name)
	s.SetPrimary(n.name, n.primary.Addr(), n.epoch, true)
}

// beginSlowMove is beginMove for a sole proxy or a fleet.
func (p *managedPool) beginSlowMove(settings []string) {
	p.t.Helper()
	p.reloadAll(append(settings, "moves: {rate: 20, "+patientPause+"}"))
	p.awaitMove("keys are being copied", func(s *move.Status) bool { return s.Phase == move.Copying && s.Copied > 0 })
}

// reloadAll gives all proxies other settings, and does not wait.
func (p *managedPool) reloadAll(settings []string) {
	p.t.Helper()
	p.write(nil, settings...)
	for _, d := range p.proxies {
		d.hangUp()
	}
}

func TestFailoversBySentinelInAMoveNeedNoOperator(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothTopologies(t, func(t *testing.T, start starter) {
		s := newSentinelScene(t, "a", "b")
		a, b := s.nodes[0], s.nodes[1]
		p := start(t, durablePool, nil, bySentinel(s, a)...)
		storePlain(t, p.Addr())
		p.beginSlowMove(bySentinel(s, a, b))
		s.catchUp(a)
		s.failOver(a)
		s.failOver(b)
		p.awaitPrimary(a)
		p.reloadAll(bySentinel(s, a, b))
		p.awaitMove("the move ends", func(s *move.Status) bool { return s.Phase == move.Done })
		p.awaitPrimary(b)
		expectPlain(t, p.Addr(), a.primary, b.primary)
	})
}

func TestFailoverBySentinelInASweepNeedsNoOperator(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newSentinelScene(t, "a", "b")
	a, b := s.nodes[0], s.nodes[1]
	s.AddReplica("b", redistest.FreeAddress(t), b.primary.Addr(), "slave") // the sweep waits for it
	p := startSole(t, durablePool, nil, bySentinel(s, a)...)
	storePlain(t, p.Addr())

	succeed(t, a.replica.Stop())
	p.reloadAll(bySentinel(s, a, b))
	p.await("the switch fails", func() bool { return strings.Contains(p.Log(), "a replica has not caught up") })
	succeed(t, a.replica.Continue())
	p.awaitMove("the sweep waits", func(s *move.Status) bool { return s.Phase == move.Securing })
	s.failOver(a)
	s.failOver(b)
	p.awaitPrimary(a)
	p.awaitPrimary(b)
	p.awaitMove("the move ends", func(s *move.Status) bool { return s.Phase == move.Done })
	expectPlain(t, p.Addr(), a.primary, b.primary)
}

func TestLeftoversStayForATakerWhoseReplicaHasLostItsLink(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothTopologies(t, func(t *testing.T, start starter) {
		s := newSentinelScene(t, "a", "b")
		a, b := s.nodes[0], s.nodes[1]
		p := start(t, durablePool, nil, bySentinel(s, a)...)
		storePlain(t, p.Addr())
		s.cutLink(b)
		p.reloadAll(bySentinel(s, a, b))
		p.awaitMove("the sweep waits", func(s *move.Status) bool { return strings.Contains(s.Note, "Sentinel could promote") })
		s.failOver(b) // without keys and marker
		p.awaitPrimary(b)
		p.awaitMove("the move ends", func(s *move.Status) bool { return !s.Active() })
		if kept := len(keysOnServers(t, []*redistest.Server{a.primary}, 0)); kept != plainKeys {
			t.Fatalf("the giver has kept %d of %d keys", kept, plainKeys)
		}
		p.prints("", "rehome", "main", "--yes")
		expectPlain(t, p.Addr(), a.primary, b.primary)
	})
}

func TestCopiesStayForAGiverThatLosesItsKeysInAFailover(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newSentinelScene(t, "a", "b")
	a, b := s.nodes[0], s.nodes[1]
	p := startSole(t, durablePool, nil, bySentinel(s, a)...)
	s.catchUp(a)
	s.cutLink(a)
	storePlain(t, p.Addr())
	p.beginSlowMove(bySentinel(s, a, b))
	copies := len(keysOnServers(t, []*redistest.Server{b.primary}, 0))
	s.failOver(a)
	p.awaitPrimary(a)
	p.awaitMove("the move stops", func(s *move.Status) bool { return s.Phase == move.Failed })
	if kept := len(keysOnServers(t, []*redistest.Server{b.primary}, 0)); kept < copies || kept == 0 {
		t.Fatalf("the taker has kept %d of %d last copies", kept, copies)
	}
	p.prints("ringmain rehome main", "servers", "main")
}

func TestFleetWithSentinelGetsANodeThatNoFileHas(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	tier.Needs(t, tier.Race)
	t.Parallel()
	s := newSentinelScene(t, "a", "b")
	p := startManagedFleet(t, durablePool, nil, bySentinel(s, s.nodes[0])...)
	storePlain(t, p.Addr())
	p.refuses("sentinel/typo", "servers", "main", "add", "b", "sentinel/typo", "--yes")
	p.prints("", "servers", "main", "add", "b", "sentinel/b", "--yes")
	p.awaitPrimary(s.nodes[1])
	expectPlain(t, p.proxies[3].Addr(), s.nodes[0].primary, s.nodes[1].primary)
}
