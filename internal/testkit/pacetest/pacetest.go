// Package pacetest has a pace.World for tests that run in a bubble of package synctest.
package pacetest

import (
	"context"
	"sync/atomic"
	"testing/synctest"
	"time"

	"ringmain/internal/pace"
)

// World is pace.Real with the clock of a bubble.
type World struct {
	pace.Real
	zero time.Time
	// advances shows the race detector that a test's writes before Advance precede whatever a timer wakes.
	advances atomic.Int64
}

// New returns a World whose Clock starts at an hour. Call it in the bubble.
func New() *World { return &World{zero: time.Now().Add(-time.Hour)} }

// Clock implements pace.World.
func (w *World) Clock() time.Duration { return time.Since(w.zero) }

// Wait implements pace.World.
func (w *World) Wait(ctx context.Context, until time.Duration, signal <-chan struct{}) bool {
	defer w.advances.Load()
	var due <-chan time.Time
	if until != pace.Never {
		due = time.After(until - w.Clock())
	}
	select {
	case <-signal:
		return true
	case <-due:
	case <-ctx.Done():
	}
	return false
}

// Advance lets time pass, and returns when all other goroutines wait. The test may then read and change what they use, until it wakes one.
func (w *World) Advance(d time.Duration) {
	w.advances.Add(1)
	time.Sleep(d)
	synctest.Wait()
}

// Call is a function that runs beside the test.
type Call struct {
	ended <-chan struct{}
	// Err is its result, once it has ended.
	Err error
}

// Begin calls f on a new goroutine, and returns when all other goroutines wait. No time passes.
func (w *World) Begin(f func() error) *Call {
	c := &Call{}
	c.ended = w.Go(func() { c.Err = f() })
	synctest.Wait()
	return c
}

// HasEnded reports whether the function has returned.
func (c *Call) HasEnded() bool {
	select {
	case <-c.ended:
		return true
	default:
		return false
	}
}

// HasSucceeded reports whether the function has returned nil.
func (c *Call) HasSucceeded() bool { return c.HasEnded() && c.Err == nil }
