package delay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

// maxAbandoned bounds the requests that go on without their callers. Each may hold a connection.
const maxAbandoned = 8

// ErrLate means that a server has not answered in time. The request may still take effect.
var ErrLate = errors.New("no answer")

// Waiter limits the requests to servers that show no other sign of life than their answers. It gives up on a dead server after a fixed time, but
// lets the request go on. If the answer was only late, the connection stays, and the next requests to this server get more time.
//
// The zero Waiter is ready, and any goroutine may use it.
type Waiter struct {
	work sync.WaitGroup

	mu        sync.Mutex
	delays    map[string]*Peak // by server
	requests  map[*request]struct{}
	abandoned int
	closed    bool
}

type request struct {
	clock  Clock
	cancel context.CancelFunc
	// These fields are set when the caller gives up. Waiter.mu guards them.
	gaveUp time.Time
	waited time.Duration // on clock
	expiry *time.Timer
}

// Do calls send on another goroutine, and returns its result. send must return soon after its context has ended.
//
// Do waits for timeout plus the server's recent delay, without the time in which this process stands still. After that, or if ctx ends first,
// the error is ErrLate or that of ctx. send may then still be running, so the caller must not touch what it writes.
func (w *Waiter) Do(ctx context.Context, server string, timeout time.Duration, send func(context.Context) error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	sending, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r, ended := &request{cancel: cancel}, make(chan error, 1)
	r.clock.Now()
	delay := w.begin(r, server, func() error { return send(sending) }, ended)
	if delay == nil {
		cancel()
		return net.ErrClosed
	}
	wake := time.NewTimer(min(Tick, timeout))
	defer wake.Stop()
	for {
		select {
		case err := <-ended:
			return err
		case <-ctx.Done():
			w.abandon(r)
			return context.Cause(ctx)
		case <-wake.C:
			left := timeout + delay.Value() - r.clock.Now()
			if left <= 0 && len(ended) == 0 {
				w.abandon(r)
				return fmt.Errorf("%w within %v", ErrLate, timeout)
			}
			wake.Reset(min(Tick, left))
		}
	}
}

// begin starts a request, whose result goes to ended. It returns the delay of the server, or nil if Close was called.
func (w *Waiter) begin(r *request, server string, send func() error, ended chan<- error) *Peak {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return nil
	}
	if w.requests == nil {
		w.requests, w.delays = map[*request]struct{}{}, map[string]*Peak{}
	}
	if w.delays[server] == nil {
		w.delays[server] = &Peak{}
	}
	delay := w.delays[server]
	w.requests[r] = struct{}{}
	w.work.Go(func() {
		err := send()
		if took := w.end(r); err == nil {
			delay.Note(took)
		}
		ended <- err
	})
	return delay
}

// end forgets a request, and returns how long it has taken.
func (w *Waiter) end(r *request) time.Duration {
	r.cancel()
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.requests, r)
	if r.expiry == nil {
		return r.clock.Now()
	}
	r.expiry.Stop()
	w.abandoned--
	return r.waited + time.Since(r.gaveUp) // nobody has read the clock meanwhile
}

// abandon lets a request go on for a while without its caller, unless too many do so already.
func (w *Waiter) abandon(r *request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, isRunning := w.requests[r]; !isRunning || w.abandoned >= maxAbandoned {
		r.cancel()
		return
	}
	w.abandoned++
	r.gaveUp, r.waited = time.Now(), r.clock.Now()
	r.expiry = time.AfterFunc(outage-r.waited, r.cancel)
}

// Close ends all requests, and waits for them. Later calls of Do fail.
func (w *Waiter) Close() {
	w.mu.Lock()
	w.closed = true
	for r := range w.requests {
		r.cancel()
	}
	w.mu.Unlock()
	w.work.Wait()
}
