package pace

import (
	"context"
	"sync"
	"time"
)

// Monitor guards state that several goroutines share although they often wait. Each has the lock while it runs, and gives it up
// for each wait, as a World demands. Except for Lock and Changed, all methods need the lock.
type Monitor struct {
	World World

	mu      sync.Mutex
	running int // goroutines of Go

	signal  sync.Mutex    // guards changed
	changed chan struct{} // closed by the next call of Changed; nil if nobody waits
}

// Lock takes the lock. Defer the call of Unlock, because a simulation ends a goroutine with a panic in a wait.
func (m *Monitor) Lock() { m.mu.Lock() }

// Unlock gives the lock up.
func (m *Monitor) Unlock() { m.mu.Unlock() }

// Unlocked calls f, which may wait, without the lock. The state can change meanwhile.
func (m *Monitor) Unlocked(f func()) {
	m.mu.Unlock()
	defer m.mu.Lock()
	f()
}

// Changed makes all calls of Await check their conditions again. It never waits for the lock.
func (m *Monitor) Changed() {
	m.signal.Lock()
	defer m.signal.Unlock()
	if m.changed != nil {
		close(m.changed)
		m.changed = nil
	}
}

func (m *Monitor) nextChange() <-chan struct{} {
	m.signal.Lock()
	defer m.signal.Unlock()
	if m.changed == nil {
		m.changed = make(chan struct{})
	}
	return m.changed
}

// Await waits until a condition holds. It returns false if ctx ends first, or World.Clock reaches until.
func (m *Monitor) Await(ctx context.Context, until time.Duration, holds func() bool) bool {
	for {
		changed := m.nextChange()
		if holds() {
			return true
		}
		if ctx.Err() != nil || m.World.Clock() >= until {
			return false
		}
		m.Unlocked(func() { m.World.Wait(ctx, until, changed) })
	}
}

// Sleep waits until World.Clock reaches until. It returns false if ctx has ended.
func (m *Monitor) Sleep(ctx context.Context, until time.Duration) bool {
	for ctx.Err() == nil && m.World.Clock() < until {
		m.Unlocked(func() { m.World.Wait(ctx, until, nil) })
	}
	return ctx.Err() == nil
}

// Go calls f on a new goroutine, with the lock.
func (m *Monitor) Go(f func()) {
	m.running++
	m.World.Go(func() {
		m.Lock()
		defer m.Unlock()
		f()
		if m.running--; m.running == 0 {
			m.Changed()
		}
	})
}

// Join waits until all goroutines of Go have ended.
func (m *Monitor) Join() {
	m.Await(context.Background(), Never, func() bool { return m.running == 0 })
}
