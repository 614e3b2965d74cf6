// Package pace has the clock, the goroutines and the waits of pools and their rerouters. A simulation replaces them, and so runs the
// real code in an order that depends only on its seed.
package pace

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
)

// World is the real world, or a simulated one. Code that uses a World must not block in any other way, not even on a mutex that
// another goroutine holds while it waits.
type World interface {
	// Now returns the time that operators see.
	Now() time.Time
	// Clock is like backend.Clock. It is always positive.
	Clock() time.Duration
	// Wait returns true when it has received from signal, which can be nil. It returns false when ctx has ended, or when Clock has
	// reached until.
	Wait(ctx context.Context, until time.Duration, signal <-chan struct{}) bool
	// Go calls f on a new goroutine. The result is closed when f has returned.
	Go(f func()) <-chan struct{}
	// WithTimeout is like context.WithTimeout.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	// Uint64 returns a random number, so a World is a rand.Source.
	Uint64() uint64
}

// Never is a time that Clock does not reach.
const Never = time.Duration(math.MaxInt64)

// Real is the real World.
type Real struct{}

// Now implements World.
func (Real) Now() time.Time { return time.Now() }

// Clock implements World.
func (Real) Clock() time.Duration { return backend.Clock() }

// Wait implements World.
func (Real) Wait(ctx context.Context, until time.Duration, signal <-chan struct{}) bool {
	var due <-chan time.Time
	if until != Never {
		due = time.After(until - backend.Clock())
	}
	select {
	case <-signal:
		return true
	case <-due:
	case <-ctx.Done():
	}
	return false
}

// Go implements World.
func (Real) Go(f func()) <-chan struct{} {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		f()
	}()
	return ended
}

// WithTimeout implements World.
func (Real) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

// AfterFunc is context.AfterFunc, for the worlds of packages health and direct.
func (Real) AfterFunc(ctx context.Context, f func()) func() bool { return context.AfterFunc(ctx, f) }

// Uint64 implements World.
func (Real) Uint64() uint64 { return rand.Uint64() }

// Group is like sync.WaitGroup, for one owner.
type Group struct {
	World World
	ended []<-chan struct{}
}

// Go calls f on a new goroutine.
func (g *Group) Go(f func()) { g.ended = append(g.ended, g.World.Go(f)) }

// Wait waits for all goroutines of the group.
func (g *Group) Wait() {
	for _, ended := range g.ended {
		g.World.Wait(context.Background(), Never, ended)
	}
}

// Ticker is like time.Ticker, for one goroutine. It need not be stopped.
type Ticker struct {
	world       World
	every, next time.Duration
}

// Every returns a Ticker with this interval.
func Every(w World, interval time.Duration) *Ticker {
	return &Ticker{w, interval, w.Clock() + interval}
}

// Next returns the time of the next tick, on World.Clock.
func (t *Ticker) Next() time.Duration { return t.next }

// Wait waits for the next tick, or until it has received from signal, which can be nil. It returns false if ctx has ended.
func (t *Ticker) Wait(ctx context.Context, signal <-chan struct{}) bool {
	if !t.world.Wait(ctx, t.next, signal) {
		t.next += (max(0, t.world.Clock()-t.next)/t.every + 1) * t.every
	}
	return ctx.Err() == nil
}

// OnLoop calls f on an event loop, and waits for this call. If the loop takes no more work until ctx ends, it returns false instead.
func OnLoop(ctx context.Context, w World, loop ioloop.Loop, f func()) bool {
	done := make(chan struct{})
	return ioloop.PostWithRetry(ctx, loop, func() {
		f()
		close(done)
	}) && w.Wait(context.Background(), Never, done)
}
