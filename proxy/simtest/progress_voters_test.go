package simtest

import (
	"slices"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/testkit/tier"
)

// In the first scenes of this file, a follower is cut off with four of six servers, and an operator tries to give up the victim. From then on,
// other proxies would use other nodes for its keys. The others are about stand-ins. No scene has a control.

var votersPool = progressCase{members: 1, followers: 1, nodes: 3}

// strandWithVoters leaves the follower with the victim and the replicas of the other nodes, which it returns.
func (r *progressRun) strandWithVoters() (replicas []*groupServer, heal func()) {
	hosts := append(addressesOf(r.victim.listed), r.witness.host)
	for _, g := range r.listedGroups()[1:] {
		replicas = append(replicas, g.others()[0])
	}
	hosts = append(hosts, addressesOf(replicas)...)
	r.touch(r.allServers()...)
	return replicas, r.cutOff(hosts, r.hostsBut(hosts...))
}

// removeVictim asks for the removal of the victim once that is out, and reports whether it was carried out.
func (r *progressRun) removeVictim() bool {
	r.until(func() bool { return !r.decider().statuses[r.victim.key].InUse })
	r.pause(3 * time.Second)
	return r.carryOut(state.ListChange{Action: state.RemoveServer, Name: r.victim.name}) == nil
}

// expectNoService checks that the follower no longer uses the victim.
func (r *progressRun) expectNoService() {
	for range 8 {
		r.visit(r.witness, r.victim, func() { r.fail(errOldValue, "%s still uses a node that has been removed", r.witness.host) })
		r.pause(visitInterval)
	}
}

// The announcement reaches most nodes, but only their primaries.
var strandedVotersScene = progressScene{votersPool, func(r *progressRun, _ bool) {
	_, heal := r.strandWithVoters()
	defer heal()
	if r.removeVictim() {
		r.expectNoService()
	}
}}

// The other nodes get new replicas first, so that the announcement reaches four of the six servers in the new list.
var replacedVotersScene = progressScene{votersPool, func(r *progressRun, _ bool) {
	_, heal := r.strandWithVoters()
	defer heal()
	r.pause(fleetFailoverTime)
	for _, g := range r.listedGroups()[1:] {
		primary, spare := g.primary(), g.servers[2]
		r.homes[spare.Address()] = r.machineOf(primary)
		r.mustCarryOut(state.ListChange{Action: state.SetReplicas, Name: g.name, Replicas: state.NewAddresses(spare.Address())})
		g.listed = []*groupServer{primary, spare}
	}
	if r.removeVictim() {
		r.expectNoService()
	}
}}

// The replicas take the announcement, and then restart with the plan of the follower, which has only reached the victim until then.
var restartedVotersScene = progressScene{votersPool, func(r *progressRun, _ bool) {
	r.closing = true // the clients end, because the victim's keys are given up
	r.pause(time.Second)
	hosts := append(addressesOf(r.victim.listed), r.witness.host)
	r.cutOff(hosts, r.hostsBut(hosts...))
	replicas := []*groupServer{r.groups[1].others()[0], r.groups[2].others()[0]}
	files := []simredis.Snapshot{replicas[0].Snapshot(), replicas[1].Snapshot()}
	if !r.removeVictim() {
		r.fail(errRefused, "a node cannot be removed although all others answer")
	}
	r.cutOff(addressesOf(replicas), r.hostsBut(r.witness.host))
	for k, s := range replicas {
		r.crashTo(s, files[k], true)()
		r.w.Partition(r.witness.host, s.Address(), false)
		r.w.Partition(s.Address(), r.witness.host, false)
	}
	r.pause(2 * time.Second)
	r.expectNoService()
	r.isOver = true
}}

// threeMachines is the set-up for production, with a follower on a fourth machine.
var threeMachines = progressCase{members: 3, followers: 1, nodes: 3, spread: 3}

// cutPowerFor lets all machines die at once. All but one come back.
func (r *progressRun) cutPowerFor(lost *machine) {
	r.note("the power fails")
	for _, m := range r.machines {
		r.strike(m, machineDead)
	}
	r.pause(r.between(0, time.Second))
	for _, i := range r.w.Rand().Perm(len(r.machines)) {
		if m := r.machines[i]; m != lost {
			r.run(r.between(0, 300*time.Millisecond))
			r.repair(m)
		}
	}
}

// outlastPowerCut demands that after cutPowerFor, each proxy that runs serves each node that has all its servers.
func (r *progressRun) outlastPowerCut(lost *machine) {
	r.cutPowerFor(lost)
	r.pause(takeoverTime)
	for _, g := range r.listedGroups() {
		isWhole := !slices.ContainsFunc(g.listed, func(s *groupServer) bool { return s.down })
		for _, p := range r.processes {
			if isWhole && p.runs && !r.servesSoon(p, g) {
				r.fail(errStalled, "%s does not serve node %s without %s", p.host, g.name, lost.name)
			}
		}
	}
}

// powerCutScene loses any machine with servers, except that of a sole proxy.
func powerCutScene(pool progressCase) progressScene {
	return progressScene{pool, func(r *progressRun, _ bool) {
		first := 1 - min(1, pool.members)
		r.outlastPowerCut(oneOf(r.failoverRun, r.machines[first:pool.spread]...))
	}}
}

// The lost machine has the primaries of two nodes, so the coordinator has no notice for either.
var lostPrimariesScene = progressScene{threeMachines, func(r *progressRun, _ bool) {
	g, former := r.groups[2], r.groups[2].primary()
	r.switchOver(g)
	r.until(func() bool { return g.primary() != former && r.isWhole() })
	r.outlastPowerCut(r.machineOf(g.primary()))
}}

// The replica of the lost primary comes back without its files.
var emptyVoterScene = progressScene{threeMachines, func(r *progressRun, _ bool) {
	lost, replica := r.machineOf(r.victim.primary()), r.victim.others()[0]
	r.strike(lost, machineDead)
	replica.saved = simredis.Snapshot{}
	r.endServer(replica, false)
	r.outlastPowerCut(lost)
}}

// strandedStandInsScene cuts the follower off with the victim while two servers of other nodes stand in. Then these nodes heal, and
// the victim is removed. The follower gets the two servers back, and must not count them. If they restart, they do so with their files from
// the time of its plan.
func strandedStandInsScene(restart bool) progressScene {
	return progressScene{votersPool, func(r *progressRun, _ bool) {
		r.closing = true // the clients end, because the victim's keys are given up
		r.pause(time.Second)
		primaries := []*groupServer{r.groups[1].primary(), r.groups[2].primary()}
		standIns := []*groupServer{r.groups[1].others()[0], r.groups[2].others()[0]}
		for _, s := range slices.Concat(primaries, standIns) {
			r.endServer(s, true)
		}
		for _, s := range standIns {
			r.repair(r.machineOf(s))
		}
		r.pause(fleetFailoverTime)
		if !r.servesSoon(r.witness, r.victim) {
			r.fail(errStalled, "the restarted servers do not stand in")
		}
		files := []simredis.Snapshot{standIns[0].Snapshot(), standIns[1].Snapshot()}
		for _, s := range primaries {
			r.repair(r.machineOf(s))
		}
		hosts := append(addressesOf(r.victim.listed), r.witness.host)
		r.cutOff(hosts, r.hostsBut(hosts...))
		r.pause(fleetFailoverTime)
		if !r.removeVictim() {
			r.fail(errRefused, "a node cannot be removed although all others answer")
		}
		r.cutOff(addressesOf(standIns), []string{r.decider().host})
		r.pause(fleetFailoverTime) // they are dropped but still follow, so their notices are not valid
		r.cutOff(addressesOf(standIns), r.hostsBut(r.witness.host))
		for k, s := range standIns {
			if restart {
				r.crashTo(s, files[k], true)()
			}
			r.w.Partition(r.witness.host, s.Address(), false)
			r.w.Partition(s.Address(), r.witness.host, false)
		}
		r.pause(2 * time.Second)
		r.expectNoService()
		r.isOver = true
	}}
}

func TestCompleteNodesServeAfterAPowerCutThatCostsAMachine(t *testing.T) {
	for name, scene := range map[string]progressScene{
		"three machines":           powerCutScene(threeMachines),
		"four machines":            powerCutScene(progressCase{members: 3, nodes: 4, spread: 4}),
		"five machines":            powerCutScene(progressCase{members: 5, nodes: 5, spread: 5}),
		"two nodes on each":        powerCutScene(progressCase{members: 3, nodes: 6, spread: 3}),
		"files that lack a second": powerCutScene(progressCase{members: 3, nodes: 3, spread: 3, persistence: fsyncEverySecond}),
		"dumps":                    powerCutScene(progressCase{members: 3, nodes: 3, spread: 3, persistence: snapshotsOnly}),
		"a sole proxy":             powerCutScene(progressCase{nodes: 3, spread: 3}),
		"two primaries are lost":   lostPrimariesScene,
		"a voter is empty":         emptyVoterScene,
	} {
		t.Run(name, func(t *testing.T) { explore(t, tier.Seeds(5, 200), scene.run) })
	}
}
