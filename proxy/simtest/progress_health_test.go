package simtest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
)

// The scenes in this file check that servers and coordinators lose their roles for the right reasons, and only then. They have no
// controls.

var errNoise = errors.New("an idle fleet is not quiet")

// expectNoChange lets time pass in which the victim must keep its primary and its replicas in sync.
func (r *progressRun) expectNoChange(d time.Duration) {
	replica := r.victim.others()[0]
	if r.soon(d, func() bool { return replica.promoted || r.stateOf(replica) != state.ReplicaInSync }) {
		r.fail(errNeedlessChange, "the replica is promoted or dropped")
	}
}

// mute keeps the witness from subscribing to the echoes of the victim's replica for a while. Its other connections work.
func (r *progressRun) mute(d time.Duration) {
	replica := r.victim.others()[0]
	r.touch(replica)
	r.stall(d, func(c *wire, _ []byte) bool { return c.kind == forEchoes && c.to == replica })
	for _, c := range slices.Clone(r.wires) {
		if c.kind == forEchoes && c.to == replica {
			c.loop.After(0, c.Abort)
		}
	}
}

// The replica answers the controller, but its echoes do not arrive. Each attempt to attach it makes clients wait.
var muteReplicaScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, _ bool) {
	const lasts, mostDrops = 30 * time.Second, 5
	r.mute(lasts)
	end := r.w.Now() + lasts
	if !r.servesSoon(r.witness, r.victim) {
		r.fail(errStalled, "the replica is not dropped")
	}
	r.pause(end - r.w.Now())
	if drops := r.counts["drops"]; drops > mostDrops {
		r.fail(errNeedlessChange, "the replica is dropped %d times in %v", drops, lasts)
	}
}}

// The echoes are missing for over two seconds, but the primary hangs for most of the second one.
var muteAndHungScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, _ bool) {
	primary := r.machineOf(r.victim.primary())
	r.mute(2600 * time.Millisecond)
	r.expectNoChange(1500 * time.Millisecond)
	r.strike(primary, machineFrozen)
	r.expectNoChange(800 * time.Millisecond)
	r.repair(primary)
	r.expectNoChange(3 * time.Second)
}}

// Both servers freeze with a script and then writes pending, and later the proxy. The replica stays frozen, with its subscription intact.
var frozenSubscriptionScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, _ bool) {
	primary, proxy := r.machineOf(r.victim.primary()), r.homes[r.witness.host]
	r.sendScripts()
	r.pause(time.Second)
	r.strike(primary, machineFrozen)
	r.strike(r.machineOf(r.victim.others()[0]), machineFrozen)
	r.pause(200 * time.Millisecond)
	for range 8 { // so that one shares the script's event loop
		r.visit(r.witness, r.victim, func() {})
	}
	r.pause(2500 * time.Millisecond)
	r.strike(proxy, machineFrozen)
	r.pause(5 * time.Second)
}}

// overdueSubscriptionScene is frozenSubscriptionScene in a pool that does not wait, because only that has overdue writes so soon.
var overdueSubscriptionScene = progressScene{progressCase{nodes: 1, onNodeDown: "fail"}, frozenSubscriptionScene.play}

// The coordinator and a follower lose their links to the replica, which the other members reach.
var hiddenReplicaScene = progressScene{progressCase{members: 3, followers: 1, nodes: 1}, func(r *progressRun, _ bool) {
	replica := r.machineOf(r.victim.others()[0])
	r.setCut(replica, r.homes[r.witness.host], true)
	r.setCut(replica, r.homes[r.decider().host], true)
	r.expectNoChange(10 * time.Second)
}}

// Both disks fill up, and the replica has not noticed a write yet.
var twoFullDisksScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, _ bool) {
	replica := r.victim.others()[0]
	r.setDiskFull(r.victim.primary(), true)
	r.setDiskFull(replica, true)
	if r.soon(3*time.Second, func() bool {
		return replica.promoted || !replica.down && r.witness.statuses[0].Replication.Candidate != ""
	}) {
		r.fail(errNeedlessChange, "a replica that cannot save is chosen")
	}
}}

// The primary's disk fills up while the sole proxy restarts. One of two replicas has long been dead.
var fullDiskAtAStartScene = progressScene{progressCase{nodes: 1, twoReplicas: true}, func(r *progressRun, _ bool) {
	dead, proxy := r.victim.others()[1], r.homes[r.witness.host]
	r.strike(r.machineOf(dead), machineCrashed)
	r.untilState(dead, state.ReplicaOut)
	r.pause(time.Second)
	r.strike(proxy, machineCrashed)
	r.setDiskFull(r.victim.primary(), true)
	r.repair(proxy)
	if !r.servesSoon(r.witness, r.victim) {
		r.fail(errStalled, "the replica in sync does not take over")
	}
}}

// The primary is cut off from the proxy for a while. The disk of its replica fills up as that is promoted.
var unwritableSuccessorScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, _ bool) {
	replica := r.victim.others()[0]
	r.setCut(r.machineOf(r.victim.primary()), r.homes[r.witness.host], true)
	r.until(func() bool { return replica.promoted })
	r.setDiskFull(replica, true)
	r.pause(time.Second)
}}

// The first primary saves again once it has been replaced. Then the disk of the second one fills up for a while.
var alternatingDisksScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, _ bool) {
	g, first := r.victim, r.victim.primary()
	r.setDiskFull(first, true)
	r.until(func() bool { return g.primary() != first })
	r.setDiskFull(first, false)
	r.untilState(first, state.ReplicaInSync)
	r.setDiskFull(g.primary(), true)
	r.expectNoChange(10 * time.Second)
	r.setDiskFull(g.primary(), false)
}}

// The primary runs a script for a little less than its busy-reply-threshold.
var longScriptScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, _ bool) {
	primary := r.machineOf(r.victim.primary())
	r.closing = true // the other clients end, because a script behind an unanswered command does not explain the silence
	r.pause(time.Second)
	r.strike(primary, machineFrozen)
	r.sendScripts()
	r.expectNoChange(4500 * time.Millisecond)
	r.repair(primary)
	r.expectNoChange(time.Second)
}}

// An operator does not wait for the end of that excuse.
var lastResortScene = progressScene{progressCase{members: 1, nodes: 1}, func(r *progressRun, _ bool) {
	g, chosen := r.victim, r.victim.others()[0]
	r.strike(r.machineOf(g.primary()), machineFrozen)
	r.sendScripts()
	r.pause(200 * time.Millisecond)
	began := r.w.Now()
	r.mustCarryOut(state.ListChange{Action: state.FailOver, Name: g.name, Failover: state.Failover{To: chosen.Address(), Force: true}})
	if took := r.w.Now() - began; took > 3*time.Second {
		r.fail(errRefused, "a forced failover takes %v", took)
	}
}}

// The clients of a fleet end. Then no proxy may write to a server, or read a whole plan.
var idleFleetScene = progressScene{progressCase{members: 1, followers: 1, nodes: 3}, func(r *progressRun, _ bool) {
	r.closing = true
	r.pause(5 * time.Second)
	r.observe = func(host *server, id int64, args [][]byte) {
		command := fmt.Sprintf("%s", args[:min(2, len(args))])
		_, sender := host.Sender(id)
		readsPlan := command == "[GET "+state.NoticeKey+"]" && strings.HasPrefix(sender, peers.PlansName)
		if readsPlan || command == "[EVAL "+state.PutNotice+"]" || string(args[0]) == "SET" || string(args[0]) == "INCR" {
			r.fail(errNoise, "%s gets %.60s", host.Address(), command)
		}
	}
	r.pause(10 * time.Second)
	r.observe = r.executes
}}

// The coordinator's machine dies with a primary.
var deadCoordinatorScene = progressScene{progressCase{members: 3, nodes: 1}, func(r *progressRun, _ bool) {
	const limit = 4500 * time.Millisecond
	r.pause(15 * time.Second) // a start makes members late
	coordinator := r.decider()
	r.witness = bestFirst(r.processes, func(p *process) bool { return p != coordinator })[0]
	r.strike(r.homes[coordinator.host], machineDead)
	r.strike(r.machineOf(r.victim.primary()), machineDead)
	began := r.w.Now()
	if !r.servesSoon(r.witness, r.victim) || r.w.Now()-began > limit {
		r.fail(errStalled, "the node pauses for %v", r.w.Now()-began)
	}
}}

// expectSameCoordinator lets time pass in which no other member may take over.
func (r *progressRun) expectSameCoordinator(p *process, d time.Duration) {
	isRival := func(other *process) bool { return other != p && other.rerouter.View().Decides }
	if r.soon(d, func() bool { return slices.ContainsFunc(r.processes, isRival) }) {
		r.fail(errNeedlessChange, "another member replaces %s", p.host)
	}
}

// The coordinator gets no processor for a while, in which there is nothing to decide.
var pausedCoordinatorScene = progressScene{progressCase{members: 3, nodes: 1}, func(r *progressRun, _ bool) {
	r.pause(15 * time.Second)
	coordinator := r.decider()
	resume := hangProcess(coordinator)
	r.expectSameCoordinator(coordinator, 2500*time.Millisecond)
	resume()
	r.expectSameCoordinator(coordinator, 3*time.Second)
}}

// A whole fleet shares a starved processor with its primary. Only the other members get it for moments, and find their permits expired.
var starvedFleetScene = progressScene{progressCase{members: 3, nodes: 1}, func(r *progressRun, _ bool) {
	r.pause(15 * time.Second)
	coordinator, primary := r.decider(), r.machineOf(r.victim.primary())
	others := slices.DeleteFunc(slices.Clone(r.processes), func(p *process) bool { return p == coordinator })
	r.strike(r.homes[coordinator.host], machineFrozen)
	r.strike(primary, machineFrozen)
	for range 5 {
		resumeFirst, resumeSecond := hangProcess(others[0]), hangProcess(others[1])
		r.pause(500 * time.Millisecond)
		resumeFirst()
		resumeSecond()
		r.expectSameCoordinator(coordinator, 100*time.Millisecond)
	}
	r.healTogether(r.machines)
}}
