// Package progress lets slow work tell an operator what it waits for. The work calls Set with its context, and whoever has
// made that context with Watch passes the text on: the API to the command line, and the command line to standard error.
package progress

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Header asks for progress in a request to the API. The API then sends the status 102 every Interval until it responds, with
// the text in the same header, escaped as in a query.
const Header = "Ringmain-Waiting"

// Interval is how often Watch reports.
const Interval = time.Second

type key struct{}

// Watch returns a context for work that waits for what, a phrase such as "the servers of quorum safe". Every Interval, it
// calls report with the latest phrase, on another goroutine. The caller must call stop, which waits for that goroutine.
func Watch(ctx context.Context, what string, report func(what string)) (_ context.Context, stop func()) {
	latest := new(atomic.Pointer[string])
	latest.Store(&what)
	stopped := make(chan struct{})
	var reporter sync.WaitGroup
	reporter.Go(func() {
		tick := time.NewTicker(Interval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				report(*latest.Load())
			case <-stopped:
				return
			}
		}
	})
	return context.WithValue(ctx, key{}, latest), func() {
		close(stopped)
		reporter.Wait()
	}
}

// Set says what the work with this context waits for from now on. Unless ctx comes from Watch, it does nothing. Any goroutine
// may call it.
func Set(ctx context.Context, what string) {
	if latest, ok := ctx.Value(key{}).(*atomic.Pointer[string]); ok {
		latest.Store(&what)
	}
}
