//go:build linux

package epoll

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/driver"
)

const (
	maxEvents = 512
	// maxPolls is how many times an iteration polls for more events before it sends output. With more events, the loop can
	// send more output in each write, and needs fewer writes. Writes take most of the loop's time.
	maxPolls = 10
	// maxPolling limits how long an iteration polls, because output has to wait during this time.
	maxPolling = time.Millisecond
	// An iteration stops polling when it has read maxReceived bytes, besides borrowed ones. While a very large reply
	// arrives, there is always more input. Without this limit, the other connections would have to wait for their output.
	maxReceived = 256 << 10
	// When outputs have borrowed maxBorrowed bytes of input, the loop sends them at once, while they are still in the CPU's cache.
	maxBorrowed = 1 << 20
	// Timers wait until the loop has read all input. But if epoll returns the maximum number of events again and again, the
	// timers run after maxFullBatches batches of events.
	maxFullBatches = 32
	// An iteration stops polling when maxSending connections have new output.
	maxSending = 256
)

// Loop implements ioloop.Loop with epoll.
type Loop struct {
	epfd, wakefd int
	streak       streak
	received     int     // bytes that were read in this iteration
	fullBatches  int     // the number of consecutive batches of maxEvents events
	conns        []*conn // indexed by file descriptor
	open         int     // the number of connections in conns
	events       [maxEvents]unix.EpollEvent
	unserved     []unix.EpollEvent // see finish
	plainBuf     []byte            // for decrypted input; nil until there is a connection with TLS
	buffers      driver.Buffers

	// iter has the work for the end of the current iteration and for the next one.
	iter driver.Iteration[*conn]
	// delivering is the connection whose Data is running, or nil.
	delivering *conn
	lingerTime time.Duration       // see SetLingerTime
	keepAlive  net.KeepAliveConfig // see SetClientKeepAlive

	clients atomic.Int64 // accepted connections, each counted from the call of Attach until it is closed

	posted driver.Calls

	lookup driver.Resolver
	work   sync.WaitGroup // goroutines for name resolution and handshakes
	ctx    context.Context
	cancel context.CancelFunc

	freeProcessor func() // from reserveProcessor
}

// Option is a setting for New.
type Option func(*Loop)

// WithResolver sets the function that resolves names, for tests that must not depend on name
// servers.
func WithResolver(r driver.Resolver) Option { return func(l *Loop) { l.lookup = r } }

// New creates a loop. Run must be called, because it also releases the loop's resources. Create all loops before running any: New may
// raise GOMAXPROCS, which stops all goroutines.
func New(options ...Option) (*Loop, error) {
	epfd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("epoll_create: %w", err)
	}
	wakefd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		_ = unix.Close(epfd)
		return nil, fmt.Errorf("eventfd: %w", err)
	}
	l := &Loop{epfd: epfd, wakefd: wakefd, lookup: driver.LookUp, lingerTime: usualLingerTime, freeProcessor: reserveProcessor()}
	l.posted.Wake, l.posted.Max = l.wake, ioloop.MaxPosted
	l.iter.Start()
	for _, o := range options {
		o(l)
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	if err := l.control(unix.EPOLL_CTL_ADD, wakefd, unix.EPOLLIN); err != nil {
		l.release()
		return nil, err
	}
	return l, nil
}

// Run runs the loop until ctx ends. Then it aborts all connections, notifies their handlers, and returns. Run must be
// called once. It returns an error if epoll fails.
func (l *Loop) Run(ctx context.Context) error {
	defer l.release()
	stop := context.AfterFunc(ctx, func() { l.Post(func() {}) })
	defer stop()
	for ctx.Err() == nil {
		if err := l.iterate(); err != nil {
			l.shutDown()
			return err
		}
	}
	l.shutDown()
	return nil
}

// iterate waits for events and handles them. Before it sends the output, it polls for more events,
// within the limits of maxPolls, maxReceived, maxSending and maxPolling.
func (l *Loop) iterate() error {
	first, err := l.wait(l.timeout())
	if err != nil {
		return err
	}
	l.iter.Begin()
	began := l.iter.Elapsed()
	l.received = 0
	l.serve(first)
	// After a lone event, more events are unlikely.
	for polls := 0; first > 1 && polls < maxPolls && l.received-l.buffers.Borrowed() < maxReceived && l.iter.Sending() < maxSending && l.iter.Elapsed()-began < maxPolling; polls++ {
		n, err := l.poll(0)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
		l.iter.Tick()
		if !l.serve(n) {
			break
		}
	}
	l.finish(nil)
	l.streak.note(l.iter.Elapsed(), first)
	return nil
}

// finish does the work of the end of an iteration. unserved has the events that the loop will handle after that.
func (l *Loop) finish(unserved []unix.EpollEvent) {
	l.unserved = unserved
	l.iter.Finish()
	l.buffers.Settle()
	l.unserved = nil
}

// serve calls posted functions, handles n events, and runs timers. If there was nothing to do, it returns false, and the
// caller stops polling. This is important if some input must wait for the next iteration: until then, every poll reports
// this input again.
func (l *Loop) serve(n int) (useful bool) {
	if l.posted.Pending() {
		// Posted functions run before input is read. Assume that another loop posts a change, and then replies to a
		// client. The client's next command may arrive on this loop, which must already know the change.
		driver.Run(l.posted.Take())
		useful = true
	}
	for i := range l.events[:n] {
		e := &l.events[i]
		if int(e.Fd) == l.wakefd {
			l.resetWake()
		} else if c := l.conns[e.Fd]; c != nil && e.Events != 0 {
			useful = c.ready(e.Events) || useful
		}
		if l.buffers.Borrowed() >= maxBorrowed {
			l.finish(l.events[i+1 : n])
		}
	}
	// Timers run after the input was read. Otherwise, a request could time out although its reply has already arrived. If
	// there were maxEvents events, there may be more input, so the timers wait for this input, too, but for no more than
	// maxFullBatches batches.
	if l.fullBatches++; n < maxEvents || l.fullBatches == maxFullBatches {
		l.fullBatches = 0
		l.iter.RunTimers()
	}
	return useful
}

func (l *Loop) resetWake() {
	var count [8]byte
	_, _ = unix.Read(l.wakefd, count[:])
}

// wake ends the loop's wait for events. It ignores errors: the write can only fail if the counter of wakefd is at its
// maximum, and then epoll already reports an event.
func (l *Loop) wake() {
	one := [8]byte{0: 1}
	_, _ = unix.Write(l.wakefd, one[:])
}

// timeout returns how long to wait for events, in milliseconds rounded up.
func (l *Loop) timeout() int {
	// Do not wait if a function was posted after serve has looked for posted functions. Post has written to wakefd to wake
	// the loop, but resetWake may already have read this.
	if l.posted.Pending() {
		return 0
	}
	d, ok := l.iter.Wait()
	if !ok || d > longestSleep {
		d = longestSleep
	}
	return int((d + time.Millisecond - 1) / time.Millisecond)
}

// Now implements ioloop.Loop.
func (l *Loop) Now() time.Time { return l.iter.Now() }

// Elapsed implements ioloop.Loop.
func (l *Loop) Elapsed() time.Duration { return l.iter.Elapsed() }

// Since implements ioloop.Loop.
func (l *Loop) Since(t time.Time) time.Duration { return time.Since(t) }

// Memory implements ioloop.Loop.
func (l *Loop) Memory() int { return l.buffers.Lent() }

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

// shutDown ends the loop: it calls the functions that were already posted, makes Post refuse new ones, and aborts all
// connections.
func (l *Loop) shutDown() {
	l.cancel()
	l.work.Wait()
	l.posted.Stop()
	driver.Run(l.posted.Take())
	for l.iter.NotifyFailedDials() || l.open > 0 {
		for _, c := range l.conns {
			if c != nil {
				c.Abort()
			}
		}
		l.iter.CloseConns()
	}
}

// release closes the loop's file descriptors.
func (l *Loop) release() {
	l.cancel()
	_ = unix.Close(l.epfd)
	l.posted.Stop() // so nothing wakes the loop any more
	_ = unix.Close(l.wakefd)
	l.freeProcessor()
}

// control calls epoll_ctl.
func (l *Loop) control(op, fd int, events uint32) error {
	e := unix.EpollEvent{Events: events, Fd: int32(fd)}
	if err := unix.EpollCtl(l.epfd, op, fd, &e); err != nil {
		return fmt.Errorf("epoll_ctl: %w", err)
	}
	return nil
}

// add registers c with epoll and with the loop.
func (l *Loop) add(c *conn, events uint32) error {
	if err := l.control(unix.EPOLL_CTL_ADD, c.fd, events); err != nil {
		return err
	}
	c.interest = events
	l.register(c)
	return nil
}

// register adds c to the loop, which becomes responsible for closing its file descriptor.
func (l *Loop) register(c *conn) {
	for len(l.conns) <= c.fd {
		l.conns = append(l.conns, make([]*conn, len(l.conns)+64)...)
	}
	l.conns[c.fd] = c
	l.open++
}
