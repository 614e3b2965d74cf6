// Package looptest has the conformance tests for ioloop's drivers. They check everything that
// handlers can rely on.
package looptest

import (
	"io"
	"testing"
	"time"

	"ringmain/internal/ioloop"
)

// Harness creates and runs the loops of a driver. Its methods are called on the test's goroutine.
type Harness interface {
	// NewLoop starts a loop that runs until Stop or the cleanup of the test. The loop must not use name servers, and names
	// under .invalid must not resolve.
	NewLoop(t testing.TB) ioloop.Loop
	// Stop stops the loop. When Stop returns, the loop calls no more handlers.
	Stop(loop ioloop.Loop)
	// Do calls f on the loop and waits until f returns.
	Do(loop ioloop.Loop, f func())
	// Wait runs the loops until cond is true. The harness calls cond on the loop that was passed to Wait. Wait returns
	// false after a long timeout.
	Wait(loop ioloop.Loop, cond func() bool) bool
	// Listen accepts connections on the loop until the cleanup of the test, and returns the
	// address. accept is called on the loop.
	Listen(t testing.TB, loop ioloop.Loop, accept func() ioloop.Handler) (address string)
	// DialPeer connects to an address with a blocking socket.
	DialPeer(t testing.TB, address string) Peer
	// Refusing returns an address that refuses connections.
	Refusing(t testing.TB) string
	// Silent returns an address that does not reply to attempts to connect.
	Silent(t testing.TB) string
	// Resets reports whether Abort causes an error at the other end. With Unix sockets, the other
	// end cannot distinguish Abort from a normal close.
	Resets() bool
	// Concurrent reports whether Post can be called from any goroutine.
	Concurrent() bool
}

// Peer is a blocking socket.
type Peer interface {
	io.ReadWriteCloser
	// CloseWrite closes the socket for writing. Reading is still possible.
	CloseWrite() error
	// Reset closes the socket with a reset, if its type supports that.
	Reset() error
}

// Patience is the timeout for harnesses with real sockets.
const Patience = 30 * time.Second

// Run runs all tests. Each test has its own loops.
func Run(t *testing.T, h Harness) {
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			e := newEnv(t, h)
			test.run(e)
			e.settle()
		})
	}
}

type test struct {
	name string
	run  func(e *env)
}

var tests = func() (all []test) {
	for _, part := range [][]test{orderTests, dataTests, outputTests, endTests, clientTests, dialTests, iterationTests, bulkTests} {
		all = append(all, part...)
	}
	return all
}()

// env is the environment of a test: a loop, and the common state of its probes. The fields busy, iteration and inIteration
// must only be used on this loop.
type env struct {
	*testing.T
	h    Harness
	loop ioloop.Loop
	// busy says what is running: a method of a handler, or a function that was passed to env.do. The driver must not call a
	// handler while busy is set.
	busy string
	// iteration counts the iterations in which a handler was called.
	iteration int
	// inIteration is true until the end of the current iteration.
	inIteration bool
}

func newEnv(t *testing.T, h Harness) *env {
	return &env{T: t, h: h, loop: h.NewLoop(t)}
}

// second returns an env for the same test with another loop.
func (e *env) second() *env { return newEnv(e.T, e.h) }

// do calls f on the loop, and waits until f returns. The driver must not call handlers in the
// meantime.
func (e *env) do(f func()) {
	e.Helper()
	e.h.Do(e.loop, func() {
		defer e.enter("a posted function")()
		f()
	})
}

// wait waits until cond is true. cond is called on the loop.
func (e *env) wait(what string, cond func() bool) {
	e.Helper()
	if !e.h.Wait(e.loop, cond) {
		e.Fatalf("timeout while waiting until %s", what)
	}
}

// Each function of the test that runs on the loop calls enter when it begins. When it ends, it calls the function that
// enter has returned. enter fails the test if another such function is already running.
func (e *env) enter(what string) (leave func()) {
	outer := e.busy
	if outer != "" {
		e.Errorf("%s is called inside %s", what, outer)
	}
	e.busy = what
	if !e.inIteration {
		e.inIteration = true
		e.iteration++
		e.loop.AtEnd(func() { e.inIteration = false })
	}
	return func() { e.busy = outer }
}

// settle waits for some iterations. So if the driver makes a call that it must not make, the test notices this.
func (e *env) settle() {
	for range 10 {
		if !e.post() {
			return
		}
	}
}

// post waits for at least one iteration. It returns false if the loop has stopped.
func (e *env) post() bool {
	done := false
	if !e.loop.Post(func() { done = true }) {
		return false
	}
	e.wait("a posted function is called", func() bool { return done })
	return true
}

// listen accepts connections. The first connection gets the first probe as its handler, the second connection gets the
// second probe, and so on.
func (e *env) listen(probes ...*probe) (address string) {
	e.Helper()
	next := 0
	return e.h.Listen(e.T, e.loop, func() ioloop.Handler {
		if next == len(probes) {
			e.Errorf("more than %d connections were accepted", len(probes))
			return newProbe(e)
		}
		next++
		return probes[next-1]
	})
}

// pair connects two probes of this loop and waits until both are open.
func (e *env) pair(client, server *probe) {
	e.Helper()
	address := e.listen(server)
	e.do(func() { e.loop.Dial(address, longTimeout, client) })
	e.wait("both ends are open", func() bool { return client.conn != nil && server.conn != nil })
}

// peer connects a blocking socket to the probe.
func (e *env) peer(server *probe) Peer {
	e.Helper()
	p := e.h.DialPeer(e.T, e.listen(server))
	e.wait("the connection is accepted", func() bool { return server.conn != nil })
	return p
}
