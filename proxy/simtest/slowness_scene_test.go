package simtest

import (
	"io"
	"net"
	"testing"
	"time"

	"ringmain/internal/state"
)

// The scenes in this file are about rules that keep a slow fleet going. They have no controls.

func TestSlowFleetKeepsGoing(t *testing.T) {
	playScenes(t, map[string]func(uint64, io.Writer) error{
		"a deserted machine":         desertedMachineScene.run,
		"a late claim":               lateClaimScene.run,
		"a frozen machine":           frozenMachineScene.run,
		"stalls before a switchover": pastStallsScene.run,
		"a stall in a switchover":    stallInSwitchoverScene.run,
		"a late first plan":          lateFirstPlanScene.run,
	})
}

// shareAddresses gives each proxy the IP address of a server on its machine, if there is one. A coordinator tells the address that it had
// when it took its role.
func (r *progressRun) shareAddresses() {
	for _, m := range r.machines {
		if m.proxy != nil && len(m.servers) > 0 {
			m.proxy.ip, _, _ = net.SplitHostPort(m.servers[0].Address())
		}
	}
}

// The coordinator's machine dies with its servers. The other members have just stood still, which would make them patient.
var desertedMachineScene = progressScene{progressCase{members: 3, nodes: 3, spread: 3, sharesAddresses: true}, func(r *progressRun, _ bool) {
	const limit = 3500 * time.Millisecond
	for _, p := range r.processes {
		r.stallProcess(p, 600*time.Millisecond)
	}
	r.pause(2 * time.Second)
	coordinator, before := r.decider(), len(r.coordinators)
	r.witness = bestFirst(r.processes, func(p *process) bool { return p != coordinator })[0]
	r.strike(r.homes[coordinator.host], machineDead)
	if !r.soon(limit, func() bool { return len(r.coordinators) > before }) {
		r.fail(errStalled, "no member takes over within %v", limit)
	}
}}

// The coordinator's machine freezes with its servers, so their kernel still accepts connections. Three waits of 1.1 s follow, and no other.
var frozenMachineScene = progressScene{slowFleet, func(r *progressRun, _ bool) {
	const limit = 3900 * time.Millisecond
	r.pause(15 * time.Second) // a start makes members late
	coordinator, began := r.decider(), r.w.Now()
	r.witness = bestFirst(r.processes, func(p *process) bool { return p != coordinator })[0]
	r.strike(r.homes[coordinator.host], machineFrozen)
	for _, g := range r.listedGroups() {
		if !r.servesSoon(r.witness, g) || r.w.Now()-began > limit {
			r.fail(errStalled, "node %s pauses for %v", g.name, r.w.Now()-began)
		}
	}
}}

// The coordinator's process hangs. A primary stands still for 1.3 s, just as the successor takes the role.
var stallInTakeoverScene = progressScene{slowFleet, func(r *progressRun, _ bool) {
	r.pause(15 * time.Second) // a start makes members late
	former, before, failovers := r.decider(), len(r.coordinators), r.counts["failovers"]
	r.witness = bestFirst(r.processes, func(p *process) bool { return p != former })[0]
	r.stallProcess(former, 15*time.Second)
	r.store.stored = func(by *process, plan string) {
		if r.stores(by, plan); len(r.coordinators) > before {
			r.store.stored = r.stores
			r.victim.primary().Loop.Stall(1300 * time.Millisecond)
		}
	}
	r.pause(15 * time.Second)
	if len(r.coordinators) == before {
		r.fail(errNoProgress, "no member takes over")
	}
	if r.counts["failovers"] > failovers {
		r.fail(errStalled, "a primary that has only stalled is replaced")
	}
}}

// The coordinator resigns and dies. The claims of the others need the disks, and take effect after their requests have been given up.
var lateClaimScene = progressScene{membersPool, func(r *progressRun, _ bool) {
	raft := newModelRaft(r)
	r.store.raft = raft
	r.pause(time.Second)
	former, before := r.decider(), len(r.coordinators)
	r.witness = bestFirst(r.processes, func(p *process) bool { return p != former })[0]
	r.strike(r.homes[former.host], machineDead)
	r.pause(100 * time.Millisecond)
	r.store.texts[beatRegister] = ""
	r.store.revisions[beatRegister]++
	isClaimed := func() bool { return r.store.texts[beatRegister] != "" }
	raft.syncTime, raft.givesUp = slowSync, func() bool { return !isClaimed() }
	if !r.soon(time.Minute, isClaimed) {
		r.fail(errNoProgress, "no member claims the role")
	}
	raft.syncTime, raft.givesUp = 0, nil
	if !r.soon(3*time.Second, func() bool { return len(r.coordinators) > before }) {
		r.fail(errStalled, "a claim has taken effect, but its member does not take the role")
	}
}}

// All proxies stand still a few times. A while later, an operator asks for a failover.
var pastStallsScene = progressScene{membersPool, func(r *progressRun, _ bool) {
	const limit = 3 * time.Second
	for range 3 {
		for _, p := range r.processes {
			r.stallProcess(p, shortStall)
		}
		r.pause(2 * time.Second)
	}
	isAnswered := false
	r.orderWithin(time.Minute, r.victim, state.Failover{}, func(err error) { isAnswered = err == nil })
	if !r.soon(limit, func() bool { return isAnswered }) {
		r.fail(errStalled, "a planned failover takes more than %v", limit)
	}
}}

// The coordinator stands still before a planned failover, and again while the permits expire. Other proxies may stall, too, so their
// pending commands must get time.
var stallInSwitchoverScene = progressScene{slowFleet, func(r *progressRun, _ bool) {
	r.pause(25 * time.Second) // a start makes members late
	coordinator, failovers := r.decider(), r.counts["failovers"]
	r.stallProcess(coordinator, shortStall)
	r.pause(3 * time.Second)
	r.orderWithin(time.Minute, r.victim, state.Failover{}, func(error) {})
	if !r.soon(5*time.Second, func() bool { return r.victim.planned != nil && r.victim.planned.Candidate != "" }) {
		r.fail(errNoProgress, "the failover does not begin")
	}
	r.pause(400 * time.Millisecond)
	other := bestFirst(r.listedGroups(), func(g *replicaGroup) bool { return g != r.victim })[0]
	other.others()[0].Loop.Stall(1200 * time.Millisecond) // so the round that measures the stall waits for an answer first
	r.pause(300 * time.Millisecond)
	r.stallProcess(coordinator, shortStall)
	if r.pause(shortStall + 500*time.Millisecond); r.counts["failovers"] > failovers {
		r.fail(errFailedCommand, "pending commands get no time after the stall")
	}
}}

// The coordinator dies. The first plan of its successor takes effect after the request has been given up.
var lateFirstPlanScene = progressScene{membersPool, func(r *progressRun, _ bool) {
	raft := newModelRaft(r)
	r.store.raft = raft
	r.pause(time.Second)
	former, before := r.decider(), len(r.coordinators)
	r.witness = bestFirst(r.processes, func(p *process) bool { return p != former })[0]
	raft.syncTime, raft.givesUp = slowSync, func() bool { return len(r.coordinators) == before }
	r.strike(r.homes[former.host], machineDead)
	decides := func(p *process) bool { return p != former && p.rerouter.View().Decides }
	if !r.soon(time.Minute, func() bool { return howMany(r.processes, decides) > 0 }) || len(r.coordinators) != before+1 {
		r.fail(errStalled, "the role is taken %d times, want once", len(r.coordinators)-before)
	}
	raft.syncTime, raft.givesUp = 0, nil
}}
