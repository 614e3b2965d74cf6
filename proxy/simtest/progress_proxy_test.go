package simtest

import (
	"context"
	"time"

	"ringmain/health"
	"ringmain/internal/pace"
	"ringmain/internal/pools"
	"ringmain/internal/state"
)

// This file starts proxies whose probes take as long as real ones, because the check of progress measures time. The probes of simMonitor give
// up much sooner, know nothing of slow commands, and take a server with a full disk for down.

// startTimed starts a process with a timedMonitor. A reload must not change health.timeout.
func startTimed(p *process) {
	p.r.starts++
	number, file, model := p.r.starts, p.read(p.file), *p.r.cfg
	model.Backends = nil // keeps the default options
	p.skew = 0           // delayed posts would hide the stall of interruptedStartScene
	timeout := time.Duration(file.Pools["main"].Health.Timeout)
	p.begin()
	p.world.monitor = func(c pools.Checked) pools.Monitor {
		return &timedMonitor{Checked: c, world: p.world, timeout: timeout, probers: map[int]*timedProber{}, news: make(chan struct{}, 1)}
	}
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

// timedMonitor is health.Monitor with tasks of the process in place of goroutines. It implements pools.Monitor.
type timedMonitor struct {
	pools.Checked
	world   *simWorld
	timeout time.Duration        // health.timeout
	probers map[int]*timedProber // by slot, from the first probe of its present server on
	news    chan struct{}        // has an element if the time of the next probe may have changed
}

func (m *timedMonitor) Run(ctx context.Context) error {
	for w := m.world; ctx.Err() == nil; {
		for _, slot := range m.Detector.Due(w.Now()) {
			if m.probers[slot] == nil {
				m.probers[slot] = &timedProber{world: w, target: health.Target{Address: m.Address(slot), Timeout: m.timeout}}
			}
			prober := m.probers[slot]
			w.Go(func() { m.probed(slot, prober, prober.probe()) })
		}
		until := time.Duration(pace.Never)
		if at, ok := m.Detector.Next(); ok {
			until = w.Clock() + at.Sub(w.Now())
		}
		w.Wait(ctx, until, m.news)
	}
	return nil
}

func (m *timedMonitor) probed(slot int, by *timedProber, o health.Outcome) {
	if by != m.probers[slot] {
		by.close()
		return
	}
	m.notify()
	if change, changed := m.Detector.Probed(m.world.Now(), slot, o, m.Slow(slot)); changed {
		m.Changed(change)
	}
	if m.Awaited(slot) {
		m.Detector.Hurry(m.world.Now(), slot)
	}
}

// dropProber is called when a slot loses its server.
func (m *timedMonitor) dropProber(slot int) {
	if prober := m.probers[slot]; prober != nil {
		prober.close()
		delete(m.probers, slot)
	}
}

func (m *timedMonitor) notify() {
	select {
	case m.news <- struct{}{}:
	default:
	}
}

func (m *timedMonitor) Suspect(slot int, refused bool) {
	m.Detector.Suspect(m.world.Now(), slot, refused)
	m.notify()
}

func (m *timedMonitor) Trust(_ context.Context, slot int) {
	m.notify()
	if change, changed := m.Detector.Trust(m.world.Now(), slot); changed {
		m.Changed(change)
	}
}

func (m *timedMonitor) Configure(_ context.Context, s health.Settings) {
	m.Detector.Configure(m.world.Now(), s)
	m.notify()
}

func (m *timedMonitor) Retire(_ context.Context, slot int) {
	m.dropProber(slot)
	m.Detector.Retire(slot)
}

func (m *timedMonitor) Replace(_ context.Context, slot int, reason string, apply func(health.Verdict)) {
	m.dropProber(slot)
	m.notify()
	apply(m.Detector.Replaced(m.world.Now(), slot, reason))
}

func (m *timedMonitor) ReplaceUnproven(_ context.Context, slot int, reason string, apply func(health.Verdict)) {
	m.dropProber(slot)
	m.notify()
	apply(m.Detector.ReplacedByUnproven(m.world.Now(), slot, reason))
}
