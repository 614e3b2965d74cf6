package health

import (
	"context"
	"sync"
	"sync/atomic"
)

// Monitor probes the servers of a pool, and reports changes of their states.
type Monitor struct {
	// Probe checks a server. The Monitor calls it on several goroutines, but never twice at the same time for the same
	// server.
	Probe func(ctx context.Context, server int) Outcome
	// Slow reports whether a server may be executing a slow command. Such a command can delay the reply to a probe. The
	// goroutine of the method Run calls Slow.
	Slow func(server int) bool
	// Changed is called when the state of a server has changed. The goroutine of the method Run calls it.
	Changed func(Change)

	world World
	// Only the goroutine of Run uses these two. generation[i] is the number of times that the server at index i was replaced or retired.
	detector   *Detector
	generation []int

	mu sync.Mutex
	// events has the functions that Run has yet to call, and probes counts those that have not ended.
	events []func()
	probes int
	// news gets a value after a change of these.
	news chan struct{}
}

// maxEvents is the number of waiting events from which Suspect does nothing. This does no harm, because the Monitor probes all servers
// regularly.
const maxEvents = 256

// NewMonitor returns a Monitor for n servers. Probe, Slow and Changed must be set before Run.
func NewMonitor(w World, d *Detector, n int) *Monitor {
	return &Monitor{world: w, detector: d, generation: make([]int, n), news: make(chan struct{}, 1)}
}

// update calls f with mu locked, and wakes Run.
func (m *Monitor) update(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
	select {
	case m.news <- struct{}{}:
	default:
	}
}

// post makes Run call f.
func (m *Monitor) post(f func()) { m.update(func() { m.events = append(m.events, f) }) }

// call is post, and waits until f has returned. If ctx ends before f has begun, f is not called.
func (m *Monitor) call(ctx context.Context, f func()) {
	var isTaken atomic.Bool
	done := make(chan struct{})
	m.post(func() {
		if !isTaken.Swap(true) {
			defer close(done)
			f()
		}
	})
	if !m.world.Wait(ctx, never, done) && isTaken.Swap(true) {
		m.world.Wait(context.Background(), never, done)
	}
}

// Replace tells the Monitor that there is another server at this index now. reason is a clause such as "has moved". The
// goroutine of Run calls apply with the state of the new server, after the last call of Changed for the old server, and
// before the first one for the new server. Replace returns when apply has returned. But if ctx ends before Run has
// accepted the request, apply is not called. Replace may only be called while Run is running.
func (m *Monitor) Replace(ctx context.Context, server int, reason string, apply func(Verdict)) {
	m.call(ctx, func() {
		m.generation[server]++
		apply(m.detector.Replaced(m.world.Now(), server, reason))
	})
}

// ReplaceUnproven is like Replace, but the new server counts as down until its first probe.
func (m *Monitor) ReplaceUnproven(ctx context.Context, server int, reason string, apply func(Verdict)) {
	m.call(ctx, func() {
		m.generation[server]++
		apply(m.detector.ReplacedByUnproven(m.world.Now(), server, reason))
	})
}

// Retire tells the Monitor that there is no server at this index any more. After Retire has returned, the Monitor does
// not call Changed for this index until Replace is called. Retire may only be called while Run is running.
func (m *Monitor) Retire(ctx context.Context, server int) {
	m.call(ctx, func() {
		m.generation[server]++
		m.detector.Retire(server)
	})
}

// Configure replaces the settings. It waits until the method Run has received the new settings, or until ctx ends. It
// may only be called while Run is running.
func (m *Monitor) Configure(ctx context.Context, s Settings) {
	m.call(ctx, func() { m.detector.Configure(m.world.Now(), s) })
}

// Suspect tells the Monitor about a problem with a connection to a server. If refused is true, Ringmain could not open
// the connection. If refused is false, the connection was lost, or a reply is late. Suspect does not block, and any
// goroutine may call it.
func (m *Monitor) Suspect(server int, refused bool) {
	m.update(func() {
		if len(m.events) < maxEvents {
			m.events = append(m.events, func() { m.detector.Suspect(m.world.Now(), server, refused) })
		}
	})
}

// Trust leads to a call of Detector.Trust. It does not block, and any goroutine may call it.
func (m *Monitor) Trust(server int) {
	m.post(func() { m.report(m.detector.Trust(m.world.Now(), server)) })
}

// Distrust is like Trust, for Detector.Distrust.
func (m *Monitor) Distrust(server int) {
	m.post(func() { m.report(m.detector.Distrust(m.world.Now(), server)) })
}

// report takes the results of a method of the Detector.
func (m *Monitor) report(change Change, hasChanged bool) {
	if hasChanged {
		m.Changed(change)
	}
}

// Run probes the servers until ctx ends. Then it waits until all probes have ended.
func (m *Monitor) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		events, _ := m.take()
		for _, event := range events {
			event()
		}
		for _, server := range m.detector.Due(m.world.Now()) {
			m.beginProbe(ctx, server)
		}
		until := never
		if at, ok := m.detector.Next(); ok {
			until = m.world.Clock() + at.Sub(m.world.Now())
		}
		m.world.Wait(ctx, until, m.news)
	}
	for _, probes := m.take(); probes > 0; _, probes = m.take() {
		m.world.Wait(context.Background(), never, m.news)
	}
	return nil
}

// take removes the events, and returns them with the number of probes.
func (m *Monitor) take() (events []func(), probes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	events, m.events = m.events, nil
	return events, m.probes
}

// beginProbe probes a server on another goroutine. The outcome only counts if the server has not been replaced meanwhile.
func (m *Monitor) beginProbe(ctx context.Context, server int) {
	m.mu.Lock()
	m.probes++
	m.mu.Unlock()
	generation := m.generation[server]
	m.world.Go(func() {
		outcome := m.Probe(ctx, server)
		m.update(func() {
			m.probes--
			m.events = append(m.events, func() {
				if generation == m.generation[server] && ctx.Err() == nil {
					m.report(m.detector.Probed(m.world.Now(), server, outcome, m.Slow(server)))
				}
			})
		})
	})
}
