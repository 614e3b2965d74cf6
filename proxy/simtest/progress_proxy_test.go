package simtest

import (
	"bufio"
	"context"
	"errors"
	"strings"
	"syscall"
	"time"

	"ringmain/health"
	"ringmain/internal/pools"
	"ringmain/internal/pools/pace"
	"ringmain/internal/pools/state"
	"ringmain/resp"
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
		return &timedMonitor{Checked: c, world: p.world, timeout: timeout, generations: map[int]int{}, news: make(chan struct{}, 1)}
	}
	p.pace.stepped = p.watch
	p.rerouter, p.layout = nil, nil
	p.statuses = map[int]state.Status{}
	p.runs = true
	p.pace.Go(func() {
		if _, err := p.boot(file, &model, number); err != nil {
			panic(err)
		}
		p.watch()
		p.listen()
	})
}

// timedMonitor is health.Monitor for a durable pool, with tasks of the process in place of goroutines. It implements pools.Monitor.
type timedMonitor struct {
	pools.Checked
	world       *simWorld
	timeout     time.Duration // health.timeout
	generations map[int]int   // how often each slot has got another server
	news        chan struct{} // has an element if the time of the next probe may have changed
}

func (m *timedMonitor) Run(ctx context.Context) error {
	for w := m.world; ctx.Err() == nil; {
		for _, slot := range m.Detector.Due(w.Now()) {
			generation := m.generations[slot]
			w.Go(func() { m.probed(slot, generation, m.probe(m.Address(slot))) })
		}
		until := time.Duration(pace.Never)
		if at, ok := m.Detector.Next(); ok {
			until = w.Clock() + at.Sub(w.Now())
		}
		w.Wait(ctx, until, m.news)
	}
	return nil
}

// probe asks a server for its role. It sends no PING, whose MISCONF a durable pool ignores.
func (m *timedMonitor) probe(address string) health.Outcome {
	conn, _ := m.world.Dialer(health.Target{Address: address, Timeout: m.timeout})(context.Background()) // it dials in Write
	defer conn.Close()
	_, err := conn.Write(resp.AppendCommand(nil, "ROLE"))
	line := ""
	if err == nil {
		line, err = bufio.NewReaderSize(conn, 16).ReadString('\n')
	}
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return health.Outcome{Kind: health.Failed, Reason: "refuses connections"}
	case err != nil:
		return health.Outcome{Kind: health.Failed, Reason: "does not answer"} // see health.Silent
	case !strings.HasPrefix(line, "*3"):
		return health.Outcome{Kind: health.Failed, Reason: "is a replica, where a primary is expected"}
	}
	return health.Outcome{Kind: health.OK}
}

func (m *timedMonitor) probed(slot, generation int, o health.Outcome) {
	if generation != m.generations[slot] {
		return
	}
	m.notify()
	if change, changed := m.Detector.Probed(m.world.Now(), slot, o, m.Slow(slot)); changed {
		m.Changed(change)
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

func (m *timedMonitor) Configure(_ context.Context, s health.Settings) {
	m.Detector.Configure(m.world.Now(), s)
	m.notify()
}

func (m *timedMonitor) Retire(_ context.Context, slot int) {
	m.generations[slot]++
	m.Detector.Retire(slot)
}

func (m *timedMonitor) Replace(_ context.Context, slot int, reason string, apply func(health.Verdict)) {
	m.generations[slot]++
	m.notify()
	apply(m.Detector.Replaced(m.world.Now(), slot, reason))
}

func (m *timedMonitor) ReplaceUnproven(_ context.Context, slot int, reason string, apply func(health.Verdict)) {
	m.generations[slot]++
	m.notify()
	apply(m.Detector.ReplacedByUnproven(m.world.Now(), slot, reason))
}
