package foreign

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/driver"
)

// Loop implements ioloop.Loop with the package net.
type Loop struct {
	conns   map[*conn]struct{}
	buffers driver.Buffers
	waiting int // the size of the readers' buffers that wait to be delivered, in bytes

	// iter has the work for the end of the current iteration and for the next one.
	iter driver.Iteration[*conn]
	// delivering is the connection whose Data is running, or nil.
	delivering *conn
	keepAlive  net.KeepAliveConfig // see SetClientKeepAlive

	clients atomic.Int64 // accepted connections, each counted from the call of Attach until it is closed

	wake chan struct{} // wakes the loop
	// posted has the functions that were passed to Post. messages has the functions that were passed to notify, by
	// goroutines that read, write or dial.
	posted, messages driver.Calls

	lookup  driver.Resolver
	dials   sync.WaitGroup // goroutines that dial
	workers sync.WaitGroup // readers and writers
	ctx     context.Context
	cancel  context.CancelFunc
}

// Option is a setting for New.
type Option func(*Loop)

// WithResolver sets the function that resolves names, for tests that must not depend on name
// servers.
func WithResolver(r driver.Resolver) Option { return func(l *Loop) { l.lookup = r } }

// New creates a loop. The error is always nil. It exists only because the function New of package epoll can return an
// error, and both functions must have the same signature.
func New(options ...Option) (*Loop, error) {
	l := &Loop{conns: map[*conn]struct{}{}, wake: make(chan struct{}, 1), lookup: driver.LookUp}
	l.posted.Wake, l.posted.Max = l.wakeUp, ioloop.MaxPosted
	l.messages.Wake = l.wakeUp
	l.iter.Start()
	for _, o := range options {
		o(l)
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l, nil
}

// Run runs the loop until ctx ends. Then it aborts all connections, notifies their handlers, and waits until all
// goroutines have ended. Run must be called once. The error is always nil.
func (l *Loop) Run(ctx context.Context) error {
	stop := context.AfterFunc(ctx, l.wakeUp)
	defer stop()
	for ctx.Err() == nil {
		l.wait()
		l.iterate()
	}
	l.shutDown()
	return nil
}

// iterate runs one iteration. All input arrives as messages, which runPosted handles.
func (l *Loop) iterate() {
	l.iter.Begin()
	l.runPosted()
	l.iter.RunTimers()
	l.iter.Finish()
}

// wait waits until there is something to do.
func (l *Loop) wait() {
	d, ok := l.iter.Wait()
	switch {
	case !ok:
		<-l.wake
		return
	case d == 0:
		return
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-l.wake:
	case <-timer.C:
	}
}

// wakeUp makes wait return.
func (l *Loop) wakeUp() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// runPosted first calls the functions that were passed to Post. Then it calls the functions that were passed to notify:
// these deliver input. The order matters. Assume that another loop posts a change, and then replies to a client. The
// client's next command may arrive on this loop, which must already know the change.
func (l *Loop) runPosted() {
	// Empty the queue of messages first, and the queue of Post second. So if a function was posted before one of these
	// messages arrived, it certainly runs before the message.
	messages := l.messages.Take()
	driver.Run(l.posted.Take())
	driver.Run(messages)
}

// Now implements ioloop.Loop.
func (l *Loop) Now() time.Time { return l.iter.Now() }

// Elapsed implements ioloop.Loop.
func (l *Loop) Elapsed() time.Duration { return l.iter.Elapsed() }

// Since implements ioloop.Loop.
func (l *Loop) Since(t time.Time) time.Duration { return time.Since(t) }

// Memory implements ioloop.Loop. The result does not include the buffers that readers are using. These buffers have up
// to bigRead bytes for each connection.
func (l *Loop) Memory() int { return l.buffers.Lent() + l.waiting }

// FreeUnused frees the buffers that the loop keeps for reuse. It must be called on the loop.
func (l *Loop) FreeUnused() { l.buffers.FreeUnused() }

// Clients returns the number of accepted connections that the loop has or is about to get. It can
// be called from any goroutine.
func (l *Loop) Clients() int { return int(l.clients.Load()) }

// Iterations returns the number of iterations so far. It must be called on the loop.
func (l *Loop) Iterations() uint64 { return l.iter.Count() }

// Posted returns the length of the queue of Post. It can be called from any goroutine.
func (l *Loop) Posted() int { return l.posted.Len() }

// AtEnd implements ioloop.Loop.
func (l *Loop) AtEnd(f func()) { l.iter.AtEnd(f) }

// After implements ioloop.Loop.
func (l *Loop) After(d time.Duration, f func()) ioloop.Timer { return l.iter.After(d, f) }

// Post implements ioloop.Loop.
func (l *Loop) Post(f func()) bool { return l.posted.Add(f) }

// notify calls f on the loop, unless the loop has stopped. Unlike Post, it accepts f even if many functions are already
// waiting. Only goroutines that read, write or dial use it. Each of them has at most one function in the queue.
func (l *Loop) notify(f func()) { l.messages.Add(f) }

// shutDown ends the loop: it makes Post refuse new functions, calls those that were already posted, and aborts all
// connections.
func (l *Loop) shutDown() {
	l.cancel()
	l.dials.Wait()
	l.posted.Stop()
	l.messages.Stop()
	l.runPosted()
	for l.iter.NotifyFailedDials() || len(l.conns) > 0 {
		for c := range l.conns {
			c.Abort()
		}
		l.iter.CloseConns()
	}
	l.workers.Wait()
}
