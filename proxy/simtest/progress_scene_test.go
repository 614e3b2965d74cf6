package simtest

import (
	"fmt"
	"time"

	"ringmain/internal/state"
)

// progressScene is a scripted storm. Its control differs in one circumstance, and must pass, too.
type progressScene struct {
	pool progressCase
	play func(r *progressRun, control bool)
}

// with returns the case for the scene or its control. Unless the scene chooses others, the victim is the first node, and the witness is
// the first proxy, which is the follower if there is one.
func (s progressScene) with(control bool) progressCase {
	c := s.pool
	c.storm = func(r *progressRun) {
		r.victim, r.witness = r.groups[0], r.processes[0]
		s.play(r, control)
	}
	return c
}

// The replica of another node freezes just before a planned failover. Then the victim's primary crashes. The control has no planned failover.
var stuckSwitchoverScene = progressScene{progressCase{nodes: 2}, func(r *progressRun, control bool) {
	if other := r.groups[1]; control {
		r.strike(r.machineOf(other.others()[0]), machineFrozen)
	} else {
		r.switchOverAfter(other, machineFrozen, 200*time.Millisecond)
	}
	r.pause(3 * time.Second)
	r.strike(r.machineOf(r.victim.primary()), machineCrashed)
}}

// The primaries of 16 nodes freeze together. In the control, only the victim's does.
var manySilentPrimariesScene = progressScene{progressCase{nodes: 16}, func(r *progressRun, control bool) {
	r.victim = r.groups[r.nodes-1]
	r.strike(r.machineOf(r.victim.primary()), machineFrozen)
	if !control {
		r.strikePrimaries(machineFrozen)
	}
}}

// Everything is shut down and started again, with append-only files. The control has dumps.
var fullRestartScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, control bool) {
	if control {
		r.persistence = snapshotsOnly
	}
	r.restartInOrder()
}}

// The machines of the primary and of the sole proxy reboot. The control spares the proxy.
var rebootWithProxyScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, control bool) {
	if !control {
		r.strike(r.homes[r.witness.host], machineCrashed)
	}
	r.strike(r.machineOf(r.victim.primary()), machineCrashed)
	r.bootMachines(len(r.machines))
}}

// The primary and the sole proxy reboot. The replica freezes for a moment, when the start has elected it. In the control, it does not.
var interruptedStartScene = progressScene{progressCase{nodes: 1, persistence: snapshotsOnly}, func(r *progressRun, control bool) {
	primary, replica, proxy := r.machineOf(r.victim.primary()), r.victim.others()[0], r.homes[r.witness.host]
	r.strike(proxy, machineCrashed)
	r.strike(primary, machineCrashed)
	r.pause(100 * time.Millisecond)
	r.repair(primary)
	r.repair(proxy)
	isElected := false
	r.observe = func(host *server, id int64, args [][]byte) {
		if !isElected && !control && host == replica.server && fmt.Sprintf("%s", args) == "[CLIENT LIST]" {
			isElected = true
			r.strike(r.machineOf(replica), machineFrozen)
		}
		r.executes(host, id, args)
	}
	r.pause(1500 * time.Millisecond)
}}

// The sole proxy and the primary reboot, whose dump has a write that has not reached the replica. In the control, the replica has it.
var undecidedScene = progressScene{progressCase{nodes: 1, persistence: snapshotsOnly}, func(r *progressRun, control bool) {
	primary := r.machineOf(r.victim.primary())
	if !control {
		r.victim.others()[0].Lag(3 * time.Second)
	}
	r.visit(r.witness, r.victim, func() {})
	r.pause(1200 * time.Millisecond)
	r.strike(r.homes[r.witness.host], machineCrashed)
	r.strike(primary, machineCrashed)
	r.victim.others()[0].DropLink()
	r.pause(100 * time.Millisecond)
}}

// The only member dies with the primary of one node and the replica of another, as on one machine of three. The victim loses nothing. The
// control spares the replica.
var deadMachineScene = progressScene{progressCase{members: 1, followers: 1, nodes: 3}, func(r *progressRun, control bool) {
	r.strike(r.homes[r.decider().host], machineDead)
	r.strike(r.machineOf(r.groups[1].primary()), machineDead)
	if !control {
		r.strike(r.machineOf(r.groups[2].others()[0]), machineDead)
	}
}}

// The replica dies, and then the coordinator, which has begun the drop in the primary's marker but in no plan. In the control, the store has
// that plan.
var unpublishedDropScene = progressScene{progressCase{members: 3, nodes: 1}, func(r *progressRun, control bool) {
	g, replica, coordinator := r.victim, r.victim.others()[0], r.decider()
	r.witness = bestFirst(r.processes, func(p *process) bool { return p != coordinator })[0]
	hasDrop := func(record *state.Replication) bool {
		return record.Replica(replica.Address()).State != state.ReplicaInSync
	}
	r.strike(r.machineOf(replica), machineCrashed)
	r.until(func() bool { return hasDrop(g.marked) && (!control || hasDrop(g.planned)) })
	r.strike(r.homes[coordinator.host], machineCrashed)
}}

// The replica loses its links to the primary and to the coordinator, as if these two shared a machine. The control has another member there.
var cutLinkScene = progressScene{progressCase{members: 3, nodes: 1}, func(r *progressRun, control bool) {
	r.setCut(r.cutFromMember(r.victim.others()[0], !control), r.machineOf(r.victim.primary()), true)
}}

// The replica loses its link to the coordinator, and the primary crashes. In the control, it loses that to another member.
var hiddenCandidateScene = progressScene{progressCase{members: 3, nodes: 1}, func(r *progressRun, control bool) {
	r.cutFromMember(r.victim.others()[0], !control)
	r.strike(r.machineOf(r.victim.primary()), machineCrashed)
}}

// All machines but the coordinator's reboot, and the primary has lost its link to that one. So the other members find no plan.
var planlessMembersScene = progressScene{progressCase{members: 3, nodes: 1}, func(r *progressRun, _ bool) {
	coordinator := r.homes[r.decider().host]
	r.cutFromMember(r.victim.primary(), true)
	for _, m := range r.machines {
		if m != coordinator {
			r.strike(m, machineCrashed)
		}
	}
	r.pause(time.Second)
}}

// The replica loses its link to the coordinator and reboots, with min_copies: 2. In the control, it loses that to another member.
var hiddenJoinerScene = progressScene{progressCase{members: 3, nodes: 1, twoCopies: true}, func(r *progressRun, control bool) {
	r.strike(r.cutFromMember(r.victim.others()[0], !control), machineCrashed)
	r.pause(3 * time.Second)
}}

// The primary loses its links to the replica and to the coordinator. In the control, it loses that to another member.
var hiddenPrimaryScene = progressScene{progressCase{members: 3, nodes: 1}, func(r *progressRun, control bool) {
	r.setCut(r.cutFromMember(r.victim.primary(), !control), r.machineOf(r.victim.others()[0]), true)
}}

// The replica crashes and is dropped, with min_copies: 2. Before it is back, the primary loses its link to the coordinator. In the control,
// it loses that to another member.
var hiddenLonePrimaryScene = progressScene{progressCase{members: 3, nodes: 1, twoCopies: true}, func(r *progressRun, control bool) {
	r.strike(r.machineOf(r.victim.others()[0]), machineCrashed)
	r.pause(3 * time.Second)
	r.cutFromMember(r.victim.primary(), !control)
}}

// cutFromMember cuts a server off from one of three members, and returns its machine. Another member becomes the witness.
func (r *progressRun) cutFromMember(s *groupServer, isCoordinator bool) *machine {
	members := bestFirst(r.processes, func(p *process) bool { return (p == r.decider()) == isCoordinator })
	r.witness = members[1]
	r.setCut(r.machineOf(s), r.homes[members[0].host], true)
	return r.machineOf(s)
}

// The disk of the primary fills up. In the control, that of the replica does.
var fullDiskScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, control bool) {
	s := r.victim.primary()
	if control {
		s = r.victim.others()[0]
	}
	r.setDiskFull(s, true)
}}

// The primary freezes while a client sends short scripts. The control has no scripts.
var shortScriptScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, control bool) {
	r.strike(r.machineOf(r.victim.primary()), machineFrozen)
	if !control {
		r.sendScripts()
	}
	r.pause(200 * time.Millisecond)
}}

// The primary freezes for longer than timeouts.request, with a script and then writes pending. Its replica freezes for good. In the
// control, the primary is back before they are late.
var overdueWriteScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, control bool) {
	primary := r.machineOf(r.victim.primary())
	r.strike(primary, machineFrozen)
	r.sendScripts()
	r.pause(200 * time.Millisecond)
	for range 8 { // so that one shares the script's event loop
		r.visit(r.witness, r.victim, func() {})
	}
	r.pause(300 * time.Millisecond)
	if !control {
		r.pause(defaultRequestTimeout)
	}
	r.strike(r.machineOf(r.victim.others()[0]), machineFrozen)
	r.repair(primary)
}}

// The sole proxy loses its link to the replica and drops it, but the replica still follows. The primary reboots without its last write, and
// is elected while the link is cut. In the control, it has saved that write.
var droppedFollowerScene = progressScene{progressCase{nodes: 1, persistence: fsyncEverySecond}, func(r *progressRun, control bool) {
	primary, replica, proxy := r.victim.primary(), r.machineOf(r.victim.others()[0]), r.homes[r.witness.host]
	r.setCut(replica, proxy, true)
	r.pause(soleFailoverTime)
	saved := primary.Snapshot()
	r.visit(r.witness, r.victim, func() {})
	r.pause(100 * time.Millisecond)
	if control {
		saved = primary.Snapshot()
	}
	primary.saved = saved
	r.strike(r.machineOf(primary), machineCrashed)
	r.repair(r.machineOf(primary))
	r.pause(3 * time.Second)
}}
