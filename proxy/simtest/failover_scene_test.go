package simtest

import (
	"bytes"
	"slices"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
)

// failoverScene has faults in an order that chance would hardly find.
type failoverScene struct {
	play func(*failoverRun)
	// needs changes the case as the scene needs it. It may be nil.
	needs func(*failoverCase)
}

// with returns a case that plays the scene. In a fleet, the first process only follows.
func (s failoverScene) with(c failoverCase) failoverCase {
	c.members = min(c.members, c.proxies-1)
	c.play = func(r *failoverRun) error {
		s.play(r)
		return nil
	}
	if s.needs != nil {
		s.needs(&c)
	}
	return c
}

func failoverScenes(fleet bool) []failoverScene {
	both := []failoverScene{lateBatch, slowJoin, unseenRestart, heirDiesAtOnce, powerFailure, outageBeforeACopy, deciderDiesWithPrimary}
	if fleet {
		return append(both, unseenJoin, unseenDrop, strandedPrimary, strandedJoin, lateWriteOfATerm, lateMarker, emptiedInATakeover,
			halfMarkedReplica)
	}
	return append(both, savedUser, restartWithinAttach, unconfirmedList, heirLeavesTheFile, unconfirmedDrop, formerPrimaryAlone,
		crashInASwitch, giverFailsInAMove)
}

// readsPass makes the case one in which reads need no echo.
func readsPass(c *failoverCase) { c.reads = "any" }

// stateOf returns the state of a replica in the record that counts.
func (r *failoverRun) stateOf(s *groupServer) state.ReplicaState {
	for _, record := range s.group.records()[:1] {
		for _, entry := range record.Replicas {
			if entry.Address == s.Address() {
				return entry.State
			}
		}
	}
	return ""
}

// until lets time pass up to the very event after which a condition holds.
func (r *failoverRun) until(cond func() bool) bool {
	return r.w.RunUntil(func() bool { return r.fault != nil || cond() }, patience) && r.fault == nil
}

func (r *failoverRun) untilState(s *groupServer, state state.ReplicaState) bool {
	return r.until(func() bool { return r.stateOf(s) == state })
}

// busily lets time pass while the clients hurry.
func (r *failoverRun) busily(d time.Duration) {
	r.hurry(d)
	r.pause(d)
}

// unlink breaks the link of a replica, so that it notices.
func (r *failoverRun) unlink(s *groupServer) (heal func()) {
	resetLink.begin(r, s)
	r.pause(10 * time.Millisecond)
	r.w.Reset(s.Address(), s.group.primary().Address())
	r.until(func() bool { return !s.Linked() })
	return r.begin(cutLink, s)
}

// dropReplica returns a replica that is out, and about to join again.
func (r *failoverRun) dropReplica() *groupServer {
	s := r.victim.others()[0]
	r.busily(500 * time.Millisecond)
	restart := r.crashTo(s, s.Snapshot(), false)
	r.untilState(s, state.ReplicaOut)
	r.busily(300 * time.Millisecond)
	restart()
	return s
}

// lateBatch delays one connection to the primary, until a replica has begun to lag.
var lateBatch = failoverScene{play: func(r *failoverRun) {
	r.busily(500 * time.Millisecond)
	for _, c := range r.wires {
		if c.kind == forClients && c.to == r.victim.primary() && r.w.Rand().IntN(2) == 0 {
			r.stall(180*time.Millisecond, func(other *wire, _ []byte) bool { return other == c })
		}
	}
	r.busily(170 * time.Millisecond)
	r.victim.others()[0].Lag(400 * time.Millisecond)
	r.busily(400 * time.Millisecond)
}}

// slowJoin lets a replica lag as soon as it has its copy.
var slowJoin = failoverScene{play: func(r *failoverRun) {
	s := r.dropReplica()
	r.hurry(time.Second)
	r.until(s.Linked)
	s.Lag(1800 * time.Millisecond)
	r.busily(time.Second)
}}

// unseenJoin keeps a follower from hearing that a replica joins, which then lags. The follower's writes may be delayed until then.
var unseenJoin = failoverScene{
	needs: func(c *failoverCase) {
		c.request = 5 * time.Second
		c.minCopies = 1
	},
	play: func(r *failoverRun) {
		s := r.dropReplica()
		r.hurry(time.Second)
		r.untilState(s, state.ReplicaJoining)
		defer r.begin(deafen, s)()
		from, to := r.processes[0].host, r.victim.primary().Address()
		r.w.Partition(from, to, r.w.Rand().IntN(2) == 0)
		r.untilState(s, state.ReplicaInSync)
		s.Lag(time.Second)
		r.w.Partition(from, to, false)
		r.busily(600 * time.Millisecond)
	},
}

// unseenDrop keeps a follower from hearing that a replica is dropped, from which it reads.
var unseenDrop = failoverScene{
	needs: func(c *failoverCase) { c.reads = "replica" },
	play: func(r *failoverRun) {
		s := r.victim.others()[0]
		r.busily(500 * time.Millisecond)
		defer r.unlink(s)()
		defer r.begin(deafen, s)()
		r.startReader(r.processes[0])
		r.busily(1500 * time.Millisecond)
	},
}

// strandPrimary cuts the primary off from all but the first process, and reads there until the node has another one.
func (r *failoverRun) strandPrimary(deaf bool) {
	g := r.victim
	s := g.primary()
	if r.w.Rand().IntN(2) == 0 { // a write would hold up the reads behind it
		r.onlyReads = r.processes[0]
	}
	defer r.cutOff([]string{s.Address()}, r.hostsBut(s.Address(), r.processes[0].host))()
	r.until(func() bool { return g.records()[0].Candidate != "" })
	if deaf {
		defer r.begin(deafen, s)()
	}
	r.startReader(r.processes[0])
	r.until(func() bool { return g.primary() != s })
	r.serves(patience, r.processes[1])
	r.busily(500 * time.Millisecond)
}

var strandedPrimary = failoverScene{
	needs: readsPass,
	play:  func(r *failoverRun) { r.strandPrimary(r.w.Rand().IntN(2) == 0) },
}

// strandedJoin cuts the primary off when the store says that its replica is in sync, but no notice does.
var strandedJoin = failoverScene{needs: readsPass, play: func(r *failoverRun) {
	s := r.dropReplica()
	r.untilState(s, state.ReplicaInSync)
	r.strandPrimary(false)
}}

// restartUnseen restarts the primary with older data while nobody looks.
func restartUnseen(r *failoverRun) {
	s := r.victim.primary()
	save.begin(r, s)
	r.busily(500 * time.Millisecond)
	control := r.decider().control
	control.Pause()
	defer control.Resume()
	r.crashTo(s, s.saved, true)()
	r.startReader(r.processes[0])
	r.busily(1300 * time.Millisecond)
}

var (
	unseenRestart = failoverScene{play: restartUnseen}
	// savedUser lets the replicas copy the older data.
	savedUser = failoverScene{play: restartUnseen, needs: func(c *failoverCase) { c.savesUsers = true }}
)

// lateWriteOfATerm delays the writes of a proxy that is killed, until their server is the primary again.
var lateWriteOfATerm = failoverScene{play: func(r *failoverRun) {
	g, p := r.victim, r.processes[0]
	s := g.primary()
	r.busily(500 * time.Millisecond)
	r.w.Partition(p.host, s.Address(), true)
	r.busily(80 * time.Millisecond)
	p.kill()
	r.order(g, state.Failover{}, nil)
	r.untilState(s, state.ReplicaInSync)
	r.pause(time.Second)
	r.order(g, state.Failover{To: s.Address()}, nil)
	r.until(func() bool { return g.primary() == s })
	r.pause(300 * time.Millisecond)
	r.w.Partition(p.host, s.Address(), false)
	r.pause(500 * time.Millisecond)
	p.start()
}}

func writesMarkerIn(requests []byte) bool {
	return bytes.Contains(requests, []byte("SET\r\n$17\r\n"+state.MarkerKey))
}

// lateMarker delays all commands of the coordinator's process from a marker on, until its successor has written others.
var lateMarker = failoverScene{
	needs: func(c *failoverCase) {
		c.proxies = 3
		c.members = 2
	},
	play: func(r *failoverRun) {
		const lasts = 7 * time.Second
		p, s := r.decider(), r.victim.others()[0]
		r.stall(lasts, func(c *wire, requests []byte) bool {
			if c.p == p && writesMarkerIn(requests) {
				p.storeCuts = 1
			}
			return c.p == p && p.storeCuts > 0
		})
		restart := r.crashTo(s, s.Snapshot(), false)
		r.pause(lasts + 100*time.Millisecond)
		restart()
		p.storeCuts = 0
	},
}

// startWithFormerPrimary waits for a failover and some writes, and then restarts the sole proxy while it only reaches the former primary.
func (r *failoverRun) startWithFormerPrimary(former *groupServer, heal func()) {
	r.until(func() bool { return r.victim.primary() != former })
	r.serves(patience, r.processes...)
	start := r.begin(killDecider, former)
	heal()
	for _, s := range r.victim.listed {
		if s != former {
			defer r.begin(isolate, s)()
		}
	}
	start()
	r.busily(3 * time.Second)
}

var formerPrimaryAlone = failoverScene{play: func(r *failoverRun) {
	s := r.victim.primary()
	r.startWithFormerPrimary(s, r.begin(isolate, s))
}}

// unconfirmedDrop cuts the primary off when it stores the marker that drops its replica.
var unconfirmedDrop = failoverScene{play: func(r *failoverRun) {
	s, replica := r.victim.primary(), r.victim.others()[0]
	defer r.unlink(replica)()
	r.until(func() bool { return r.stateOf(replica) != state.ReplicaInSync })
	r.startWithFormerPrimary(s, r.begin(isolate, s))
}}

// unconfirmedList lets the primary lose its data after it has stored, but not confirmed, a marker with another replica.
var unconfirmedList = failoverScene{play: func(r *failoverRun) {
	g := r.victim
	s, before := g.primary(), g.marked
	g.listed = g.servers
	r.reloadAll()
	r.until(func() bool { return len(g.marked.Replicas) > len(before.Replicas) })
	defer r.cutOff([]string{s.Address()}, []string{r.processes[0].host})()
	r.pause(50 * time.Millisecond)
	r.crashTo(s, simredis.Snapshot{}, true)()
}}

// heirDiesAtOnce lets the heir of a planned failover lose its data before it has served.
var heirDiesAtOnce = failoverScene{play: func(r *failoverRun) {
	s := r.victim.primary()
	r.busily(500 * time.Millisecond)
	r.order(r.victim, state.Failover{}, nil)
	r.until(func() bool { return s.Primary() != "" })
	if heir := r.serverAt(s.Primary()); heir != nil {
		r.crashTo(heir, heir.saved, true)()
	}
}}

// restartWithinAttach restarts the primary and a server that has just got its login, before this is told to follow.
var restartWithinAttach = failoverScene{play: func(r *failoverRun) {
	s := r.dropReplica()
	r.until(s.HasLogin)
	control, primary := r.decider().control, r.victim.primary()
	control.Pause()
	defer control.Resume()
	r.pause(20 * time.Millisecond)
	r.crashTo(primary, primary.saved, true)()
	r.crashTo(s, s.Snapshot(), false)()
	r.pause(300 * time.Millisecond)
}}

// heirLeavesTheFile kills the proxy within a planned failover, and starts it with a file that lacks the heir.
var heirLeavesTheFile = failoverScene{play: func(r *failoverRun) {
	g := r.victim
	s := g.primary()
	r.order(g, state.Failover{}, nil)
	r.until(func() bool { return s.Primary() != "" })
	defer r.begin(killDecider, s)()
	g.listed = slices.DeleteFunc(slices.Clone(g.servers), func(other *groupServer) bool { return other.Address() == s.Primary() })
	r.reloadAll()
}}

// powerFailure restarts all servers of a node from append-only files, of which one lacks the latest writes.
var powerFailure = failoverScene{play: func(r *failoverRun) {
	behind := oneOf(r, r.victim.listed...)
	save.begin(r, behind)
	r.busily(500 * time.Millisecond)
	restarts := []func(){r.crashTo(behind, behind.saved.AppendOnly(), true)}
	for _, s := range slices.DeleteFunc(slices.Clone(r.victim.listed), func(s *groupServer) bool { return s == behind }) {
		restarts = append(restarts, r.crashTo(s, s.Snapshot().AppendOnly(), false))
	}
	for _, restart := range restarts {
		restart()
	}
}}

// outageBeforeACopy stops a node while a move waits for the replicas of a new one.
var outageBeforeACopy = failoverScene{play: func(r *failoverRun) {
	r.busily(500 * time.Millisecond)
	next := r.groups[r.nodes]
	next.listed = next.servers[:r.replicas+1]
	r.moves = true
	r.reloadAll()
	r.until(func() bool { return next.servers[1].Primary() != "" })
	next.servers[1].Lag(1500 * time.Millisecond)
	for _, s := range r.victim.listed {
		defer r.crashTo(s, s.Snapshot(), false)()
	}
	r.pause(r.slowness() * 2 * time.Second)
}}

// giverFailsInAMove restarts the primary of a node that leaves. Its replicas have heard nothing since before the move.
var giverFailsInAMove = failoverScene{needs: func(c *failoverCase) { c.nodes = max(c.nodes, 2) }, play: func(r *failoverRun) {
	r.busily(500 * time.Millisecond)
	giver := r.victim.primary()
	r.victim.listed = nil
	r.moves = true
	r.reloadAll()
	r.watchMove()
	defer r.begin(cutLink, giver)()
	r.pause(300 * time.Millisecond)
	r.crashTo(giver, giver.Snapshot(), false)()
}}

// crashInASwitch kills a sole proxy in the switch of a move, while the replicas of the new node get none of its copies.
var crashInASwitch = failoverScene{needs: readsPass, play: func(r *failoverRun) {
	next, victim := r.groups[r.nodes], r.victim
	r.victim = next // clients prefer its key, which is the one that moves
	defer func() { r.victim = victim }()
	r.busily(500 * time.Millisecond)
	next.listed = next.servers[:r.replicas+1]
	r.moves = true
	r.reloadAll()
	r.watchMove()
	if !r.until(func() bool { return next.held[r.keys[next.key]] }) { // no client has written it
		return
	}
	defer r.begin(cutLink, next.primary())()
	r.pause(300 * time.Millisecond)
	r.begin(killDecider, next.primary())()
	r.busily(1500 * time.Millisecond)
}}

// deciderDiesWithPrimary kills the primary, and all who know the record. The address in the file is that of a replica by then.
var deciderDiesWithPrimary = failoverScene{play: func(r *failoverRun) {
	first := r.victim.primary()
	r.order(r.victim, state.Failover{}, nil)
	r.untilState(first, state.ReplicaInSync)
	r.busily(500 * time.Millisecond)
	for _, p := range r.processes {
		p.kill()
	}
	r.begin(storeLost, first)()
	defer r.begin(crash, r.victim.primary())()
	for _, p := range r.processes {
		p.start()
	}
	r.pause(2 * time.Second)
}}

// emptiedInATakeover loses the store. The primary restarts empty while the next coordinator begins, so no replica gets that one's plan.
var emptiedInATakeover = failoverScene{play: func(r *failoverRun) {
	r.busily(500 * time.Millisecond)
	primary := r.victim.primary()
	r.begin(storeLost, primary)()
	r.until(func() bool { return r.victim.marked.HasUnconfirmed() })
	r.run(r.between(0, time.Millisecond))
	defer r.crashTo(primary, simredis.Snapshot{}, true)()
	r.pause(time.Second)
}}

// halfMarkedReplica kills the coordinator when only the plan and one node know of a new replica. That node's primary restarts empty.
var halfMarkedReplica = failoverScene{needs: func(c *failoverCase) { c.nodes = max(c.nodes, 2) }, play: func(r *failoverRun) {
	r.busily(500 * time.Millisecond)
	g, primary := r.victim, r.victim.primary()
	g.listed = g.servers[:r.replicas+2]
	r.reloadAll()
	r.until(func() bool { return len(g.planned.Replicas) > r.replicas })
	restart := r.begin(killDecider, primary)
	r.crashTo(primary, simredis.Snapshot{}, true)()
	restart()
	r.pause(time.Second)
}}

// startReader starts a client that only reads the victim's key for a while, so that no write holds it up.
func (r *failoverRun) startReader(p *process) {
	end := r.w.Now() + 3*time.Second
	c := &client{s: &r.scene, address: p.address(0), greeting: []string{"HELLO", "3"}}
	c.think = func() time.Duration { return r.between(0, 50*time.Millisecond) }
	var done func(reply []byte)
	c.next = func() (args []string) {
		if r.w.Now() < end {
			args, done = r.command(p, r.victim.key, false)
		}
		return args
	}
	c.done = func(_ []string, reply []byte) { done(reply) }
	c.start()
}
