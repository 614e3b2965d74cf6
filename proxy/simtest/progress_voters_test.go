package simtest

import (
	"time"

	"ringmain/internal/pools/state"
	"ringmain/internal/testkit/simredis"
)

// In the scenes of this file, a follower is cut off with four of six servers, and an operator tries to give up the victim. From then on,
// other proxies would use other nodes for its keys. The scenes have no controls.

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
