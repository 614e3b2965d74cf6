package simtest

import (
	"net"
	"time"
)

// The scenes in this file are about rules that keep a slow fleet going. They have no controls.

// slownessMutants returns the mistakes that make a delay worse.
func slownessMutants() []sourceMutant {
	const heartbeat = "pools/fleet/heartbeat.go"
	return []sourceMutant{
		{"a silent machine hurries no takeover", heartbeat, "&& «f.isDeserted(p)» {", "false", desertedMachineScene.run, errStalled},
	}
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
