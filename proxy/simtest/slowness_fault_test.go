package simtest

import (
	"fmt"
	"slices"
	"time"

	"ringmain/internal/state"
)

// This file has the kinds of slowness, and the events that happen during them. Each kind lasts until calmDown.

const (
	// shortStall is the longest stall of a starving machine that must go unnoticed, and longStall that of one which may cost commands.
	shortStall, longStall = 800 * time.Millisecond, 3 * time.Second
	// slowSync is the least time for a sync on a slow disk.
	slowSync = 700 * time.Millisecond
	// hiccupInterval is the time from the beginning of one hiccup to that of the next.
	hiccupInterval = 5 * time.Second
)

// standStill stalls all processes of a machine.
func (r *slowRun) standStill(m *machine, d time.Duration) {
	if m.state != machineRuns {
		return
	}
	for _, s := range m.servers {
		s.Loop.Stall(d)
	}
	if m.proxy != nil {
		r.stallProcess(m.proxy, d)
	}
}

// stallProcess stalls all loops and tasks of a proxy.
func (r *progressRun) stallProcess(p *process, d time.Duration) {
	for _, loop := range p.allLoops() {
		loop.Stall(d)
	}
}

// stutter lets a machine stand still for a time from shortest to longest, then run for the time runs, and so on.
func (r *slowRun) stutter(m *machine, shortest, longest, runs time.Duration) {
	if !r.isCalm {
		d := r.between(shortest, longest)
		r.standStill(m, d)
		r.chaos.After(d+runs, func() { r.stutter(m, shortest, longest, runs) })
	}
}

// starve lets each machine run for 0.1 s at a time, between stalls of up to longest.
func (r *slowRun) starve(longest time.Duration) {
	r.note("all machines starve, with stalls of up to %v", longest)
	r.isStarving = true
	if longest > shortStall {
		r.allowLongStalls()
	}
	for _, m := range r.machines {
		r.stutter(m, 0, longest, 100*time.Millisecond)
	}
}

// hiccup lets a machine stand still for 1.3 s every 5 s.
func (r *slowRun) hiccup(m *machine) {
	const lasts = 1300 * time.Millisecond
	r.hasHiccups = true
	r.note("%s has hiccups", m.name)
	r.stutter(m, lasts, lasts, hiccupInterval-lasts)
}

// stallAnyProcess lets one proxy or server after the other stand still for up to longStall. The stalls can overlap.
func (r *slowRun) stallAnyProcess() {
	if r.isCalm {
		return
	}
	r.allowLongStalls()
	d := r.between(0, longStall)
	if s := r.anyServer(); r.w.Rand().IntN(2) == 0 {
		r.note("%s stands still for %v", s.Address(), d)
		s.Loop.Stall(d)
	} else if p := oneOf(r.failoverRun, r.decider(), oneOf(r.failoverRun, r.processes...)); p.runs {
		r.note("%s stands still for %v", p.host, d)
		r.stallProcess(p, d)
	}
	r.chaos.After(r.between(0, longStall), r.stallAnyProcess)
}

// slowDownSyncs gives all members of the store slow disks. A sole proxy has no store.
func (r *slowRun) slowDownSyncs() {
	if raft := r.store.raft; raft != nil {
		raft.syncTime = r.between(slowSync, time.Second)
		if r.w.Rand().IntN(3) == 0 {
			raft.syncsAll = r.w.Rand().IntN(2) == 0
			raft.givesUp = func() bool { return r.w.Rand().IntN(4) == 0 }
		}
		r.hasSlowStore = true
		r.note("a sync of the store takes %v; callers give writes up: %v; heartbeats are synced: %v", raft.syncTime, raft.givesUp != nil, raft.syncsAll)
	}
}

// slowDownHandshakes makes each new connection cost its server up to 0.1 s. A starving server only runs for a fifth of the time, and its
// handshakes are that much shorter. Otherwise, a single one would join two stalls.
func (r *slowRun) slowDownHandshakes() {
	d := r.between(5*time.Millisecond, 100*time.Millisecond)
	if r.isStarving {
		d /= 5
	}
	r.note("a handshake takes %v", d)
	for _, s := range r.servers {
		s.HandshakeTime = d
	}
}

// calmDown ends all slowness. Stalls that have begun last until their end.
func (r *slowRun) calmDown() {
	r.note("the slowness ends")
	r.isCalm = true
	for _, s := range r.servers {
		s.HandshakeTime = 0
	}
	if r.store.raft != nil {
		r.store.raft.syncTime, r.store.raft.givesUp = 0, nil
	}
}

// allowFailures is called before something happens that may cost commands and primaries.
func (r *slowRun) allowFailures() {
	r.checkUnnoticed()
	r.mayFail, r.mayPromote = true, true
}

// allowLongStalls gives up all demands for the time until calmDown.
func (r *slowRun) allowLongStalls() {
	r.allowFailures()
	r.hasLongStalls = true
}

// patience returns how long an event waits for something that must happen unless there are long stalls.
func (r *slowRun) patience() time.Duration {
	if r.hasLongStalls {
		return slowSpan
	}
	return r.failoverLimit() + time.Second
}

// coordinatorsMachine returns the machine of the coordinator, or of the sole proxy.
func (r *slowRun) coordinatorsMachine() *machine { return r.homes[r.decider().host] }

// otherMachine returns the machine of a primary. It is not the coordinator's, unless that has them all.
func (r *slowRun) otherMachine() *machine {
	var machines []*machine
	for _, g := range r.listedGroups() {
		machines = append(machines, r.machineOf(g.primary()))
	}
	if others := slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool { return m == r.coordinatorsMachine() }); len(others) > 0 {
		machines = others
	}
	return oneOf(r.failoverRun, machines...)
}

// loseMachine lets a machine die, and measures how long it takes until all nodes accept writes through all other proxies.
func (r *slowRun) loseMachine(m *machine) {
	r.allowFailures()
	mayLackCopy := r.hasRightlyDropped()
	r.strike(m, machineDead)
	if took := r.awaitWrites(); !r.hasLongStalls && !mayLackCopy {
		r.failover = took
	}
}

// hasRightlyDropped reports whether a replica has been dropped, and slow handshakes have made a hiccup longer than a replica may be silent.
// Until it is back in sync, its node cannot fail over.
func (r *slowRun) hasRightlyDropped() bool {
	const tolerated = 1500 * time.Millisecond // a failed call, and replset's askAgainTime
	return r.counts["drops"] > 0 && slices.ContainsFunc(r.servers, func(s *server) bool { return s.Loop.LongestStandstill() >= tolerated })
}

// planFailover asks for a planned failover of the victim, and waits for the answer. It may be refused.
func (r *slowRun) planFailover() {
	r.beginFailover()
	r.soon(r.patience(), r.isAnswered)
}

// beginFailover is planFailover without the wait.
func (r *slowRun) beginFailover() {
	r.note("an operator asks for a failover of node %s", r.victim.name)
	r.mayPromote = true
	r.asked = r.processes[len(r.processes)-1].pace
	r.orderWithin(time.Minute, r.victim, state.Failover{}, func(err error) {
		r.note("the answer is %v", err)
		r.asked = nil
	})
}

// isAnswered reports whether no operator waits for a planned failover, and no client for a costly read.
func (r *slowRun) isAnswered() bool { return (r.asked == nil || r.asked.killed) && r.costlyRead == nil }

// addNode adds a node to all files, unless that has been done. The move takes some time, but need not end before the slowness does.
func (r *slowRun) addNode() {
	if r.moves {
		return
	}
	g := r.groups[r.nodes]
	r.note("node %s joins", g.name)
	r.moves = true
	g.listed = g.servers[:r.replicas+1]
	r.reloadAll()
	r.watchMove()
	r.soon(r.between(0, slowSpan), func() bool { return r.moveEnded })
}

// readAtACost sends the victim one read that keeps a server busy for d, and waits for its reply, which may be an error. It may be
// executed twice. If the node is out sooner after the second time than the read could be late, that follows from an earlier verdict, and
// earns the read one more attempt.
func (r *slowRun) readAtACost(d time.Duration) {
	mostExecutions := 2
	r.note("a read of node %s takes %v", r.victim.name, d)
	r.allowFailures()
	executions := 0
	for _, s := range r.servers {
		s.Cost = func(args [][]byte) time.Duration {
			if string(args[0]) != "LRANGE" {
				return 0
			}
			if executions++; executions > mostExecutions {
				r.fail(errRepeatedRead, "%s executes it as number %d", s.Address(), executions)
			}
			if executions == 2 {
				r.chaos.After(time.Duration(r.witness.Config().Timeouts.Request), func() {
					if !r.witness.statuses[r.victim.key].InUse {
						mostExecutions++
					}
				})
			}
			return d
		}
	}
	r.costlyRead = []string{"LRANGE", r.unusedKeyOf(r.victim), "0", "-1"}
	c := &client{s: &r.scene, address: r.witness.address(0), think: func() time.Duration { return 0 }}
	c.next = func() []string { return r.costlyRead }
	c.done = func(_ []string, reply []byte) {
		r.note("the read gets %q", reply)
		r.costlyRead = nil
	}
	c.start()
	if !r.soon(r.patience(), func() bool { return r.costlyRead == nil }) && !r.hasLongStalls {
		r.fail(errStalled, "a costly read gets no reply")
	}
}

// unusedKeyOf returns a key of a node that no client writes.
func (r *slowRun) unusedKeyOf(g *replicaGroup) string {
	placed := placeOf(r.listedGroups())
	for i := 0; ; i++ {
		if key := fmt.Sprint("unused", i); int(placed.Home(0, []byte(key)).Server) == g.key {
			return key
		}
	}
}
