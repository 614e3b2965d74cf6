package simtest

import "ringmain/internal/state"

// This file starts proxies with the real probes, because the check of progress measures time. The probes of simMonitor give
// up much sooner, know nothing of slow commands, and take a server with a full disk for down.

// startTimed starts a process with the real health checks.
func startTimed(p *process) {
	p.r.starts++
	number, file, model := p.r.starts, p.read(p.file), *p.r.cfg
	model.Backends = nil // keeps the default options
	p.skew = 0           // delayed posts would hide the stall of interruptedStartScene
	p.begin()
	p.world.isTimed = true
	p.pace.stepped = p.watch
	p.rerouter, p.layout = nil, nil
	p.statuses = map[int]state.Status{}
	p.runs, p.reloading, p.loaded = true, false, p.file
	p.pace.Go(func() {
		if _, err := p.boot(file, &model, number); err != nil {
			panic(err)
		}
		p.watch()
		p.listen()
	})
}
