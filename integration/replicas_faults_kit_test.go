package integration

import (
	"strings"
	"time"

	"ringmain/internal/testkit/redistest"
)

// nodeFault is a fault of a replicated node. do injects it, waits for Ringmain's reaction, calls served, and undoes the fault. It
// returns false if a starved machine has made Ringmain drop the replica before it could be promoted.
type nodeFault struct {
	name string
	do   func(f faultScene) bool
}

// faultScene is a node whose replicas are in sync, under load.
type faultScene struct {
	*replicatedPool
	node             *replicatedNode
	primary, replica *nodeServer
	served           func()
}

// suffer injects a fault into a node under an audited load.
func (p *replicatedPool) suffer(n *replicatedNode, fault nodeFault) *auditedLoad {
	p.t.Helper()
	return p.audited("in node "+n.name+", "+fault.name, func(served func()) { p.inject(n, fault, served) })
}

// undergo injects a fault without a load.
func (p *replicatedPool) undergo(n *replicatedNode, fault nodeFault) {
	p.t.Helper()
	p.inject(n, fault, func() {})
}

func (p *replicatedPool) inject(n *replicatedNode, fault nodeFault, served func()) {
	p.t.Helper()
	const tries = 5
	for range tries {
		primary, replica := p.pair(n)
		if fault.do(faultScene{p, n, primary, replica, served}) {
			return
		}
	}
	p.t.Fatalf("%s: in %d tries, the replica was dropped instead of being promoted", fault.name, tries)
}

// These faults end a process, so Ringmain notices them without a timeout.
var (
	primaryKilled = nodeFault{"the primary is killed", func(f faultScene) bool {
		return f.primary.crashIfReplaceable() && f.replacesDeadPrimary()
	}}
	primaryKilledAhead = nodeFault{"the primary is killed while its replica lags", func(f faultScene) bool {
		succeed(f.t, f.network.Hold(f.replica.Server, f.primary.Server))
		eventually(f.t, "the replica lags", func() bool { return f.network.Held(redistest.ToClient) > 0 })
		<-time.After(200 * time.Millisecond) // time for acknowledgements that must not come
		crashed := f.primary.crashIfReplaceable()
		succeed(f.t, f.network.Heal())
		return crashed && f.replacesDeadPrimary()
	}}
	primaryRestarted = nodeFault{"the primary restarts empty at once", func(f faultScene) bool {
		if !f.primary.crashIfReplaceable() {
			return false
		}
		f.primary.restartEmpty()
		return f.failsOver()
	}}
	primarySwitched = nodeFault{"an operator switches the primary", func(f faultScene) bool {
		f.hurry() // the command waits for a move
		out, err := f.proxies[0].run("failover", "main", f.node.name, "--from", f.primary.Addr())
		switch {
		case err == nil:
			return f.failsOver()
		case f.node.moving: // a node without keys is refused
			return true
		case !strings.Contains(out, "has no replica in sync") && !strings.Contains(out, "try again"):
			f.t.Fatalf("failover: %v\n%s", err, out)
		}
		f.t.Log(out)
		return false
	}}
	replicaKilled = nodeFault{"the replica is killed", func(f faultScene) bool {
		f.replica.crash()
		f.drops()
		f.replica.restartEmpty()
		return true
	}}
	replicaRestarted = nodeFault{"the replica restarts empty at once", func(f faultScene) bool {
		f.replica.crash()
		f.replica.restartEmpty()
		return true
	}}
	proxyKilled = nodeFault{"the first proxy is killed", func(f faultScene) bool {
		succeed(f.t, f.proxies[0].Restart())
		return true
	}}

	nodeCrashes = []nodeFault{
		primaryKilled, primaryKilledAhead, primaryRestarted, primarySwitched, replicaKilled, replicaRestarted, proxyKilled,
	}
)

// These need a fleet.
var fleetCrashes = []nodeFault{
	{"the coordinator is killed together with the primary", func(f faultScene) bool {
		coordinator := f.coordinator()
		if !f.primary.crashIfReplaceable() {
			return false
		}
		coordinator.Kill()
		f.replacesDeadPrimary()
		succeed(f.t, coordinator.Restart())
		return true
	}},
	{"the primary is killed while the store is down", func(f faultScene) (crashed bool) {
		succeed(f.t, f.raft.interrupt(func() {
			f.served()
			crashed = f.primary.crashIfReplaceable()
			<-time.After(time.Second)
		}))
		return crashed && f.replacesDeadPrimary()
	}},
	{"the replica is killed while the store is down", func(f faultScene) bool {
		succeed(f.t, f.raft.interrupt(func() {
			f.replica.crash()
			<-time.After(time.Second)
		}))
		f.drops()
		f.replica.restartEmpty()
		return true
	}},
}

// These need a pool that is watchful.
var (
	primaryFrozen = nodeFault{"the primary is frozen", func(f faultScene) bool {
		succeed(f.t, f.primary.Stop())
		replaced := f.failsOver()
		succeed(f.t, f.primary.Continue())
		return replaced
	}}
	primaryCutOff = nodeFault{"the primary is cut off", func(f faultScene) bool { return f.failsOverWithout(nil) }}
	replicaFrozen = nodeFault{"the replica is frozen", func(f faultScene) bool {
		succeed(f.t, f.replica.Stop())
		f.drops()
		succeed(f.t, f.replica.Continue())
		return true
	}}
	streamHeld = nodeFault{"the replication stream is held", func(f faultScene) bool {
		succeed(f.t, f.network.Hold(f.replica.Server, f.primary.Server))
		f.drops()
		succeed(f.t, f.network.Heal())
		return true
	}}

	nodeHangs = []nodeFault{primaryFrozen, primaryCutOff, replicaFrozen, streamHeld}
)

// soleCutOff needs a sole proxy, and a pool that is watchful.
var soleCutOff = nodeFault{"the primary is cut off together with the sole proxy", func(f faultScene) bool {
	inside := []*redistest.Server{f.Server, f.primary.Server}
	for _, other := range f.nodes { // so that its clients are served
		for _, s := range other.servers {
			if other != f.node {
				inside = append(inside, s.Server)
			}
		}
	}
	succeed(f.t, f.network.Isolate(inside...))
	f.drops()
	succeed(f.t, f.network.Heal())
	return true
}}

// These need a fleet, and a pool that is watchful.
var fleetHangs = []nodeFault{
	{"the primary is cut off together with the follower", func(f faultScene) bool { return f.failsOverWithout(f.proxies[3]) }},
	{"the primary is cut off together with the coordinator", func(f faultScene) bool { return f.failsOverWithout(f.coordinator()) }},
	{"the coordinator and the primary are frozen", func(f faultScene) (replaced bool) {
		f.away = f.coordinator()
		succeed(f.t, suspended(func() { replaced = f.failsOver() }, f.away.Server, f.primary.Server))
		f.away = nil
		return replaced
	}},
}

// movingFault is how long a fault lasts in a node that is moving, because no certain reaction can be awaited.
const movingFault = 2500 * time.Millisecond

// failsOver waits until a new primary serves, see awaitReplaced.
func (f faultScene) failsOver() bool {
	f.t.Helper()
	if f.node.moving {
		<-time.After(movingFault)
		return true
	}
	replaced := f.awaitReplaced(f.node, f.primary)
	if replaced {
		f.served()
	}
	return replaced
}

// replacesDeadPrimary waits until a new primary serves, and restarts the old one.
func (f faultScene) replacesDeadPrimary() bool {
	f.t.Helper()
	if !f.failsOver() {
		f.t.Fatal("the replica was dropped, and the primary is dead")
	}
	f.primary.restartEmpty()
	return true
}

// failsOverWithout cuts the primary off until a new one serves, together with a proxy unless this is nil.
func (f faultScene) failsOverWithout(proxy *deployed) bool {
	f.t.Helper()
	inside := []*redistest.Server{f.primary.Server}
	if proxy != nil {
		inside = append(inside, proxy.Server)
	}
	f.away = proxy
	succeed(f.t, f.network.Isolate(inside...))
	replaced := f.failsOver()
	succeed(f.t, f.network.Heal())
	f.away = nil
	return replaced
}

// drops waits until the node serves without its replica.
func (f faultScene) drops() {
	f.t.Helper()
	if f.node.moving {
		<-time.After(movingFault)
		return
	}
	f.awaitDropped(f.node, f.replica)
	f.served()
}
