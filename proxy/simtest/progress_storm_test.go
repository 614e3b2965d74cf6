package simtest

import (
	"time"

	"ringmain/internal/state"
)

// rage plays a random storm. Its faults last, unless the storm itself repairs them.
func (r *progressRun) rage() {
	if r.w.Rand().IntN(10) == 0 {
		r.sendScripts()
	}
	for i := range 1 + r.w.Rand().IntN(4) {
		if i > 0 {
			r.pause(r.between(0, oneOf(r.failoverRun, 100*time.Millisecond, time.Second, 5*time.Second)))
		}
		r.hurry(200 * time.Millisecond)
		r.anyFault()
	}
	r.pause(r.between(0, oneOf(r.failoverRun, 0, time.Second, 4*time.Second)))
}

// anyFault plays one fault, often at the victim.
func (r *progressRun) anyFault() {
	f := r.failoverRun
	g := oneOf(f, r.victim, oneOf(f, r.listedGroups()...))
	s := oneOf(f, g.primary(), oneOf(f, g.listed...))
	m := oneOf(f, r.machineOf(s), r.machineOf(s), oneOf(f, r.machines...), r.homes[r.decider().host])
	state := oneOf(f, machineCrashed, machineDead, machineFrozen)
	switch kind := r.w.Rand().IntN(40); {
	case kind < 16:
		r.strike(m, state)
	case kind < 21: // a reboot, or a freeze that ends
		r.strike(m, state)
		r.pause(r.between(0, 3*time.Second))
		r.repair(m)
	case kind < 28:
		r.setCut(m, oneOf(f, r.machineOf(oneOf(f, g.others()...)), r.homes[oneOf(f, r.processes...).host]), true)
	case kind < 30:
		r.setDiskFull(s, true)
	case kind < 33:
		r.switchOver(g)
	case kind < 36:
		r.switchOverAfter(oneOf(f, r.listedGroups()...), state, r.between(0, 400*time.Millisecond))
	case kind < 38:
		r.strikePrimaries(state)
	case kind == 38:
		r.cutPower()
	default:
		r.restartInOrder()
	}
}

// switchOver asks for a planned failover.
func (r *progressRun) switchOver(g *replicaGroup) {
	r.note("an operator asks for a failover of node %s", g.name)
	r.touched[g] = true
	r.orderWithin(time.Minute, g, state.Failover{}, nil)
}

// switchOverAfter strikes the machine of a replica, sends its node a write, and asks for a planned failover after a delay.
func (r *progressRun) switchOverAfter(g *replicaGroup, state machineState, delay time.Duration) {
	r.strike(r.machineOf(g.others()[0]), state)
	r.visit(r.witness, g, func() {})
	r.pause(delay)
	r.switchOver(g)
}

// strikePrimaries strikes the machines of all primaries at once.
func (r *progressRun) strikePrimaries(state machineState) {
	for _, g := range r.listedGroups() {
		r.strike(r.machineOf(g.primary()), state)
	}
}

// cutPower lets all machines die at once. Most come back.
func (r *progressRun) cutPower() {
	r.note("the power fails")
	for _, m := range r.machines {
		r.strike(m, machineDead)
	}
	r.pause(r.between(0, time.Second))
	r.bootMachines(len(r.machines) - r.w.Rand().IntN(2))
}

// restartInOrder stops the proxies, and then the servers, which save all their data. Then it starts all machines.
func (r *progressRun) restartInOrder() {
	r.note("everything is shut down")
	for _, m := range r.machines {
		r.endProxy(m)
	}
	r.pause(200 * time.Millisecond)
	for _, m := range r.machines {
		for _, s := range m.servers {
			r.endServer(s, true)
		}
		r.strike(m, machineCrashed)
	}
	r.bootMachines(len(r.machines))
}

// bootMachines repairs n machines, in a random order and within a second.
func (r *progressRun) bootMachines(n int) {
	for _, i := range r.w.Rand().Perm(len(r.machines))[:n] {
		r.run(r.between(0, time.Second/time.Duration(n)))
		r.repair(r.machines[i])
	}
}
