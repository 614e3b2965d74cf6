package looptest

import (
	"context"
	"runtime"
	"testing"
	"time"

	"ringmain/internal/ioloop"
)

// Running has the common methods of harnesses whose loops run on separate goroutines.
type Running struct{ stops map[ioloop.Loop]func() }

// Start runs a loop until Stop or the cleanup of the test.
func (r *Running) Start(t testing.TB, loop ioloop.Loop, run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()
	if r.stops == nil {
		r.stops = map[ioloop.Loop]func(){}
	}
	r.stops[loop] = func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(func() { r.Stop(loop) })
}

// Stop implements Harness.
func (r *Running) Stop(loop ioloop.Loop) {
	if stop := r.stops[loop]; stop != nil {
		delete(r.stops, loop)
		stop()
	}
}

// Do implements Harness.
func (r *Running) Do(loop ioloop.Loop, f func()) {
	done := make(chan struct{})
	loop.Post(func() { f(); close(done) })
	<-done
}

// Wait implements Harness.
func (r *Running) Wait(loop ioloop.Loop, cond func() bool) bool {
	for began := time.Now(); time.Since(began) < Patience; pauseAfter(time.Since(began)) {
		met := make(chan bool, 1)
		if !loop.Post(func() { met <- cond() }) {
			if r.stops[loop] == nil {
				return cond()
			}
			continue // the queue is full
		}
		if <-met {
			return true
		}
	}
	return false
}

// pauseAfter pauses between two checks of a condition. Most conditions hold within a few iterations, and a longer wait leaves
// the processor to others.
func pauseAfter(waited time.Duration) {
	if waited < 200*time.Microsecond {
		runtime.Gosched()
	} else {
		time.Sleep(time.Millisecond)
	}
}
