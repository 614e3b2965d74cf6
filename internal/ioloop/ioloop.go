// Package ioloop defines the interface between Ringmain's state machines and the network: an event
// loop that has connections and timers, and calls their handlers on a single goroutine.
//
// The drivers implement this interface: epoll for Linux, foreign for other systems, and sim, a
// simulated network and clock for tests. Package driver has the common code of the first two.
// Package looptest has the tests that all drivers must pass.
package ioloop

import (
	"errors"
	"time"
)

// Errors that drivers pass to Opened and Closed, besides those of the operating system.
var (
	// ErrDialTimeout is passed to Opened if the timeout of Dial has expired.
	ErrDialTimeout = errors.New("connection attempt timed out")
	// ErrAborted is passed to Closed after Abort, and to Opened or Closed if the loop stops.
	ErrAborted = errors.New("connection aborted")
	// ErrPeerGone is passed to Closed if the peer has closed the connection in both directions
	// and the system reports no other error.
	ErrPeerGone = errors.New("connection closed by the peer")
	// ErrNoAddress is passed to Opened if a name does not resolve.
	// 127.0.0.1 and ::1 together count as one.
	ErrNoAddress = errors.New("name does not resolve")
	// ErrTLS means that the TLS handshake has failed. The error that is passed to Opened wraps both ErrTLS and the reason.
	ErrTLS = errors.New("TLS handshake failed")
)

// Handler is the state machine of a connection. The loop calls the handler's methods on the loop's
// goroutine, one at a time. It never calls them while the handler is calling a method of Conn or
// Loop.
//
// The first call is Opened. If it has an error, there are no other calls. Otherwise, calls of Data, Drained and HalfClosed
// can follow, and the last call is Closed.
type Handler interface {
	// Opened is called when the connection has been accepted, or when Dial has succeeded or
	// failed. c is nil if there is an error.
	Opened(c Conn, err error)
	// Data is called with input. b is only valid during the call, and must not be changed. The handler returns how many
	// bytes it has consumed. The driver keeps the rest, and passes it again with the next input,
	// or after Resume. Data is not called while the connection is paused.
	Data(b []byte) (n int)
	// Drained is called when the output was above LowWater, and has fallen to LowWater or less. It is always called in a
	// later iteration than Write, even if all output was sent at once.
	Drained()
	// HalfClosed is called once, when the peer has closed the connection for writing, so that no more input will arrive.
	// The peer can still read. Before the driver calls HalfClosed, it passes all input to Data at least once. If Data has
	// not consumed all input, the handler can still call Resume to get the rest again. If the connection is paused,
	// HalfClosed is called after the pause.
	HalfClosed()
	// Closed is called when the connection is closed. err is nil after a normal CloseAfterFlush.
	// Conn.Buffered can still be used, and returns how many bytes were never sent.
	Closed(err error)
}

// Client is a Handler of an accepted connection that needs all its input, even if the peer does not wait for the output. When the
// peer resets the connection, or output fails, the driver does not close it. It discards the output from then on, and passes on the
// input that has arrived, followed by HalfClosed. CloseAfterFlush then ends in Closed with the error.
type Client interface {
	// PeerLeft is called as soon as the driver knows that the peer has closed the connection, even while this is paused or has unread
	// input. The driver cannot know that while the peer's close waits behind input for which the kernel has no room. reads is set if the
	// peer may still get output, and then a second call can follow. HalfClosed need not be preceded by a call.
	PeerLeft(reads bool)
	// ReadsLittle reports whether the next read should take at most LittleInput bytes.
	ReadsLittle() bool
}

// LittleInput is the size of a read in bytes for a Client that is short of memory.
const LittleInput = 2 << 10

// BulkReader is a Handler of a dialled connection that sometimes gets large values.
type BulkReader interface {
	// ExpectsBulk reports whether the next call of Data may get much more input than usual. The driver sends no output during
	// this call, so the input must be quick to process, and must not multiply in the output.
	ExpectsBulk() bool
}

// Announcer is a Handler whose peer announces the length of long input.
type Announcer interface {
	// Announced returns how many bytes the kept input must have before Data can go on, or 0 if this is not known. The number comes from
	// the peer, so the driver only takes it as a hint.
	Announced() int
}

// LowWater is the low-water mark of the output, in bytes. See Handler.Drained.
const LowWater = 64 << 10

// Conn is a connection. Its methods must be called on its loop. After Closed, all methods except
// Buffered do nothing.
type Conn interface {
	// Write appends a copy of b to the output. The output is sent at the end of the iteration, and
	// if the peer is slow, in later iterations.
	Write(b []byte)
	// WritePieces appends several pieces to the output without copying them. No piece may be empty. The caller must not
	// use the pieces any more, even if the connection is already closed.
	WritePieces(pieces [][]byte)
	// Buffered returns how many bytes of output the kernel has not accepted yet. After Abort or Closed, it only counts
	// bytes that were certainly not sent.
	Buffered() int
	// Kept returns how many bytes of input the driver keeps for the handler.
	Kept() int
	// Pause makes the driver stop reading input and calling Data.
	Pause()
	// Resume ends a pause. If the driver keeps input for the handler, Resume also makes it call Data in the next
	// iteration, even if no new input arrives. So a handler can interrupt long work, and let other connections have their
	// turn: it calls Resume, and returns from Data.
	Resume()
	// CloseAfterFlush closes the connection after sending all output. To avoid losing the last reply, the driver first
	// closes the connection only for writing. Then it discards input until the peer closes the connection as well, but for
	// no longer than a second. Data, Drained and HalfClosed are not called any more.
	CloseAfterFlush()
	// Abort closes the connection at once and discards the output. The peer gets a reset, or on a Unix socket, an end of
	// stream. The driver calls Closed with ErrAborted before the loop waits for events again.
	Abort()
	// RemoteAddr and LocalAddr return host:port for logs. On a Unix socket, both return the
	// listener's address unix:/path.
	RemoteAddr() string
	LocalAddr() string
}

// Timer is a function call that Loop.After has scheduled.
type Timer interface {
	// Stop cancels the call. It reports whether the call was still pending.
	Stop() bool
}

// Loop is an event loop. All methods except Post must be called on its own goroutine.
type Loop interface {
	// Now returns the time of the current iteration, from a monotonic clock.
	Now() time.Time
	// Elapsed returns the same time as Now, as a positive duration since an arbitrary start. It never decreases, and
	// calculations with it are cheaper.
	Elapsed() time.Duration
	// Since returns how much time has passed since t, which is a result of Now of any loop. Unlike Elapsed, it reads the
	// clock, so it notices if the process was paused during this iteration.
	Since(t time.Time) time.Duration
	// After calls f when the duration d has passed, counted from the time that Now returns.
	After(d time.Duration, f func()) Timer
	// AtEnd calls f once at the end of this iteration, before output is sent.
	AtEnd(f func())
	// Dial connects to an address, which is host:port or unix:/path. If the host is a name, each call looks it up again,
	// without blocking the loop, and falls back to its last known addresses. The timeout includes the time for this. Opened is
	// called later, never during Dial.
	Dial(address string, timeout time.Duration, h Handler)
	// Post calls f on the loop. It can be called from any goroutine. It returns false, without
	// calling f, if the loop has stopped or its queue is full.
	Post(f func()) bool
	// Memory returns the size of all buffers of the loop's connections, in bytes.
	Memory() int
}

// MaxPosted is the maximum length of a loop's Post queue.
const MaxPosted = 64 << 10
