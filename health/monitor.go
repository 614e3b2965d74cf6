package health

import (
	"context"
	"sync"
	"time"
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
	// Awaited, if not nil, reports whether to call Detector.Hurry after a probe. The goroutine of the method Run calls it.
	Awaited func(server int) bool

	settings chan Settings
	detector *Detector
	signals  chan signal
	trusted  chan int
	outcomes chan probed
	// replacements has the requests from the methods Replace and Retire.
	replacements chan replacement
	// generation[i] is the number of times that the server at index i was replaced or retired.
	generation []int
}

// signal has the arguments of a call to the method Suspect.
type signal struct {
	server  int
	refused bool
}

// probed is the outcome of a probe. generation shows whether the server was replaced during the probe.
type probed struct {
	server, generation int
	outcome            Outcome
}

// replacement is a request from the method Replace or Retire.
type replacement struct {
	server int
	reason string
	apply  func(Verdict)
	// unproven is set if the new server counts as down until its first probe has ended.
	unproven bool
	retire   func() // only set in requests from Retire
}

// maxSignals is the length of the queue for signals. If the queue is full, Suspect drops the signal. This does no harm,
// because the Monitor probes all servers regularly.
const maxSignals = 256

// NewMonitor returns a Monitor for n servers. Probe, Slow and Changed must be set before Run.
func NewMonitor(d *Detector, n int) *Monitor {
	return &Monitor{
		detector: d, signals: make(chan signal, maxSignals), outcomes: make(chan probed, n),
		settings: make(chan Settings), replacements: make(chan replacement), generation: make([]int, n),
		trusted: make(chan int, n),
	}
}

// Replace tells the Monitor that there is another server at this index now. reason is a clause such as "has moved". The
// goroutine of Run calls apply with the state of the new server, after the last call of Changed for the old server, and
// before the first one for the new server. Replace returns when apply has returned. But if ctx ends before Run has
// accepted the request, apply is not called. Replace may only be called while Run is running.
func (m *Monitor) Replace(ctx context.Context, server int, reason string, apply func(Verdict)) {
	m.replace(ctx, replacement{server: server, reason: reason}, apply)
}

// ReplaceUnproven is like Replace, but the new server counts as down until its first probe.
func (m *Monitor) ReplaceUnproven(ctx context.Context, server int, reason string, apply func(Verdict)) {
	m.replace(ctx, replacement{server: server, reason: reason, unproven: true}, apply)
}

// replace sends a request to the method Run, and waits until apply has returned.
func (m *Monitor) replace(ctx context.Context, r replacement, apply func(Verdict)) {
	done := make(chan struct{})
	r.apply = func(v Verdict) {
		defer close(done)
		apply(v)
	}
	select {
	case m.replacements <- r:
		<-done
	case <-ctx.Done():
	}
}

// Retire tells the Monitor that there is no server at this index any more. After Retire has returned, the Monitor does
// not call Changed for this index until Replace is called. Retire may only be called while Run is running.
func (m *Monitor) Retire(ctx context.Context, server int) {
	done := make(chan struct{})
	select {
	case m.replacements <- replacement{server: server, retire: func() { close(done) }}:
		<-done
	case <-ctx.Done():
	}
}

// Configure replaces the settings. It waits until the method Run has received the new settings, or until ctx ends. It
// may only be called while Run is running.
func (m *Monitor) Configure(ctx context.Context, s Settings) {
	select {
	case m.settings <- s:
	case <-ctx.Done():
	}
}

// Suspect tells the Monitor about a problem with a connection to a server. If refused is true, Ringmain could not open
// the connection. If refused is false, the connection was lost, or a reply is late. Suspect does not block, and any
// goroutine may call it.
func (m *Monitor) Suspect(server int, refused bool) {
	select {
	case m.signals <- signal{server, refused}:
	default:
	}
}

// Trust leads to a call of Detector.Trust. It only waits if many such calls are pending, and until ctx ends at most. Any goroutine may call it.
func (m *Monitor) Trust(ctx context.Context, server int) {
	select {
	case m.trusted <- server:
	case <-ctx.Done():
	}
}

// Run probes the servers until ctx ends. Then it waits until all probes have ended.
func (m *Monitor) Run(ctx context.Context) error {
	var probes sync.WaitGroup
	defer probes.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		for _, server := range m.detector.Due(time.Now()) {
			generation := m.generation[server]
			probes.Go(func() {
				select {
				case m.outcomes <- probed{server, generation, m.Probe(ctx, server)}:
				case <-ctx.Done():
				}
			})
		}
		timer.Reset(m.untilNext())
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C:
		case s := <-m.settings:
			m.detector.Configure(time.Now(), s)
		case s := <-m.signals:
			m.detector.Suspect(time.Now(), s.server, s.refused)
		case server := <-m.trusted:
			if change, changed := m.detector.Trust(time.Now(), server); changed {
				m.Changed(change)
			}
		case r := <-m.replacements:
			m.takeReplacement(r)
		case p := <-m.outcomes:
			m.takeOutcome(p)
		}
	}
}

// takeReplacement executes a request from the method Replace or Retire.
func (m *Monitor) takeReplacement(r replacement) {
	m.generation[r.server]++
	if r.retire != nil {
		m.detector.Retire(r.server)
		r.retire()
		return
	}
	replaced := m.detector.Replaced
	if r.unproven {
		replaced = m.detector.ReplacedByUnproven
	}
	r.apply(replaced(time.Now(), r.server, r.reason))
}

// takeOutcome passes the outcome of a probe to the Detector. If this changes the state of the server, takeOutcome calls
// Changed.
func (m *Monitor) takeOutcome(p probed) {
	if p.generation != m.generation[p.server] {
		return // the probe was for the old server at this index
	}
	if change, changed := m.detector.Probed(time.Now(), p.server, p.outcome, m.Slow(p.server)); changed {
		m.Changed(change)
	}
	if m.Awaited != nil && m.Awaited(p.server) {
		m.detector.Hurry(time.Now(), p.server)
	}
}

// idle is the time that the Monitor waits if all servers are being probed. The wait ends earlier when one of these
// probes ends.
const idle = time.Hour

// untilNext returns the time until the next probe must begin.
func (m *Monitor) untilNext() time.Duration {
	at, ok := m.detector.Next()
	if !ok {
		return idle
	}
	return max(0, time.Until(at))
}
