package ioloop

import (
	"context"
	"time"
)

// Poster is the part of an event loop that any goroutine may use. See Loop.Post.
type Poster interface {
	Post(f func()) bool
}

// Wait returns true when it has received from signal, or false when ctx has ended. It is Receive, except in simulations.
type Wait func(ctx context.Context, signal <-chan struct{}) bool

// Receive is the Wait of the real world.
func Receive(ctx context.Context, signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	case <-ctx.Done():
		return false
	}
}

// AwaitAll calls f on each of the loops, and returns true when each has called done. f must call done once, at once or
// later. A loop whose queue is full is asked again, and does not delay the calls on the others.
//
// If ctx ends first, AwaitAll returns false. This ends only the waiting: every loop is asked at least once, and a loop that has
// accepted the call still makes it. So f may run after AwaitAll has returned, and should hand out results through a buffered
// channel. If ctx cannot end, the loops must be running. AwaitAll must not be called on an event loop.
func AwaitAll[L Poster](ctx context.Context, wait Wait, loops []L, f func(loop L, done func())) bool {
	finished := make(chan struct{}, len(loops))
	done := func() { finished <- struct{}{} }
	if !postToAll(ctx, loops, func(loop L) { f(loop, done) }) {
		return false
	}
	for range loops {
		if !wait(ctx, finished) {
			return false
		}
	}
	return true
}

// postToAll returns true when all loops have accepted a call of f, or false if ctx ends first.
func postToAll[L Poster](ctx context.Context, loops []L, f func(L)) bool {
	for {
		var full []L
		for _, loop := range loops {
			accepted := loop.Post(func() { f(loop) })
			if !accepted {
				full = append(full, loop)
			}
		}
		if len(full) == 0 {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(PostRetryInterval):
		}
		loops = full
	}
}
