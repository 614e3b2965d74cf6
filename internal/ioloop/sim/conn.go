package sim

import (
	"bytes"
	"fmt"
	"strings"
	"syscall"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/driver"
)

// After CloseAfterFlush, the loop waits for the peer to close the connection as well, but no longer than lingerTime.
const lingerTime = time.Second

// When Data has returned, its input is overwritten with poison. So tests fail if a handler still uses this input.
var poison = [1 << 10]byte([]byte(strings.Repeat("\xa5", 1<<10)))

type connState uint8

// The states of a connection.
const (
	dialing connState = iota
	waiting           // accepted by the kernel, but not yet by the loop
	open
	closing   // after CloseAfterFlush, with output left
	lingering // after CloseAfterFlush, waiting until the peer sends no more data
	closed
)

// Conn is a connection of a Loop. It implements ioloop.Conn.
type Conn struct {
	l       *Loop
	s       *socket // nil while dialling
	h       ioloop.Handler
	backlog *listener // the listener that has accepted the connection; nil for dialled connections
	dial    *dial
	timer   ioloop.Timer // the timeout of Dial, or of lingering
	state   connState
	index   int // in l.conns
	err     error
	peer    driver.Departure

	out, kept     []byte
	finalBuffered int // the result of Buffered once the connection is closed
	counted       int // how many bytes of l.memory belong to this connection
	local, remote string

	paused        bool
	resumed       bool // Resume was called, so kept input must be delivered again
	resumedAt     int  // the iteration in which Resume was called
	halfClosed    bool // HalfClosed was called
	outputBlocked bool // the kernel's buffer is full
	drainDue      bool // output was above LowWater, and Drained has not been called since
	sendQueued    bool // in l.sending
	ready         bool // in l.ready
	dialFailed    bool // closed before it was opened
}

var _ ioloop.Conn = (*Conn)(nil)

// Write implements ioloop.Conn.
func (c *Conn) Write(b []byte) {
	if c.state != open || len(b) == 0 || c.peer.DiscardsOutput() {
		return
	}
	c.out = append(c.out, b...)
	// Drained must be called even if all output will be sent at once. The handler may have seen that Buffered was above
	// LowWater, and may now be waiting for Drained.
	c.drainDue = c.drainDue || len(c.out) > ioloop.LowWater
	c.account()
	c.sendLater()
}

// WritePieces implements ioloop.Conn. It overwrites the pieces, so that tests fail if the caller
// still uses them.
func (c *Conn) WritePieces(pieces [][]byte) {
	for _, b := range pieces {
		c.Write(b)
		overwrite(b)
	}
}

// sendLater sends the output at the end of the iteration.
func (c *Conn) sendLater() {
	if !c.sendQueued {
		c.sendQueued = true
		c.l.sending = append(c.l.sending, c)
		c.l.wakeUp()
	}
}

// Buffered implements ioloop.Conn.
func (c *Conn) Buffered() int {
	if c.state == closed {
		return c.finalBuffered
	}
	return len(c.out)
}

// Kept implements ioloop.Conn.
func (c *Conn) Kept() int { return len(c.kept) }

// Pause implements ioloop.Conn.
func (c *Conn) Pause() { c.paused = true }

// Resume implements ioloop.Conn.
func (c *Conn) Resume() {
	if c.state == open {
		c.paused, c.resumed, c.resumedAt = false, true, c.l.iteration
		c.serveLater()
	}
}

// CloseAfterFlush implements ioloop.Conn.
func (c *Conn) CloseAfterFlush() {
	if c.state == open {
		c.state = closing
		c.kept = nil
		c.account()
		c.sendLater()
		c.serveLater()
	}
}

// Abort implements ioloop.Conn.
func (c *Conn) Abort() {
	if c.state != closed {
		c.finish(ioloop.ErrAborted)
	}
}

// RemoteAddr implements ioloop.Conn.
func (c *Conn) RemoteAddr() string { return c.remote }

// LocalAddr implements ioloop.Conn.
func (c *Conn) LocalAddr() string { return c.local }

// serveLater makes the loop call serve in the next iteration.
func (c *Conn) serveLater() {
	if !c.ready && c.state != closed {
		c.ready = true
		c.l.ready = append(c.l.ready, c)
		c.l.wakeUp()
	}
}

// blocked reports whether output waits for room in the kernel's buffer.
func (c *Conn) blocked() bool { return c.outputBlocked }

// dialled is called by the simulated kernel with the result of a dial. The loop handles it in its
// next iteration.
func (c *Conn) dialled(s *socket, err error) {
	c.s, c.err = s, err
	if s != nil {
		s.conn = c
		c.local = s.local
	}
	c.serveLater()
}

// serve handles everything that has happened to the connection.
func (c *Conn) serve() {
	switch c.state {
	case closed:
		return
	case dialing:
		if c.s == nil {
			c.finish(c.err)
			return
		}
		c.timer.Stop()
		c.opened()
	case waiting:
		c.h = c.backlog.accept()
		c.peer.Client, _ = c.h.(ioloop.Client)
		c.opened()
	default:
		c.events()
	}
	c.account()
}

// opened notifies the handler that the connection is open.
func (c *Conn) opened() {
	c.state = open
	c.trace("opened")
	c.serveLater()
	c.h.Opened(c, nil)
}

// events handles the events of an open connection: first output, then input, then the end of the
// connection.
func (c *Conn) events() {
	if c.outputBlocked {
		c.push()
	}
	if c.state == open && c.peer.Client != nil && (c.s.eof || c.s.reset) {
		if c.peer.Note(!c.s.reset); c.s.reset {
			c.out, c.outputBlocked = nil, false
		}
		c.peer.Tell()
	}
	if c.state == open && c.drainDue && len(c.out) <= ioloop.LowWater {
		c.drainDue = false
		c.h.Drained()
	}
	if c.state == open && !c.paused {
		c.read()
	}
	if c.state == closing || c.state == lingering {
		c.s.take(len(c.s.in)) // discard the input
	}
	moreInput := !c.paused && (len(c.s.in) > 0 || c.resumed && len(c.kept) > 0)
	if c.state == closed || moreInput {
		return // the handler must get all input before the end of the connection
	}
	switch {
	case c.s.reset && (c.peer.Client == nil || c.state != open):
		c.finish(syscall.ECONNRESET)
	case !c.s.eof && !c.s.reset:
	case c.state == lingering:
		c.finish(nil)
	case c.state == open && !c.paused && !c.halfClosed:
		c.halfClosed = true
		c.trace("half closed")
		c.h.HalfClosed()
	}
}

// read delivers input to the handler if there is new input, or after Resume.
func (c *Conn) read() {
	n := min(len(c.s.in), c.l.w.readSize())
	if c.peer.ReadsLittle() {
		n = min(n, ioloop.LittleInput)
	}
	if n == 0 && c.resumed && c.resumedAt == c.l.iteration {
		c.serveLater() // wait for the next iteration
		return
	}
	deliverKept := c.resumed && len(c.kept) > 0
	c.resumed = false
	if n == 0 && !deliverKept {
		return
	}
	if n > 0 {
		c.kept = join(c.kept, c.s.take(n))
	}
	c.account()
	c.deliver()
	if c.state == open && !c.paused && len(c.s.in) > 0 {
		c.serveLater()
	}
}

// readSize returns a random number of bytes for one read.
func (w *World) readSize() int {
	if w.chance(0.1) {
		return 1 + w.rng.IntN(1024)
	}
	return 16 << 10
}

// deliver passes the kept input to the handler.
func (c *Conn) deliver() {
	b := c.kept
	c.l.delivered = append(c.l.delivered[:0], b...)
	n := c.h.Data(b)
	if !bytes.Equal(b, c.l.delivered) {
		panic("sim: Data has changed its input, which a real loop may still have to send")
	}
	if c.state != open {
		overwrite(b)
		return
	}
	if n < 0 || n > len(b) {
		panic(fmt.Sprintf("sim: %T.Data consumed %d of %d bytes", c.h, n, len(b)))
	}
	c.kept = b[n:]
	switch {
	case n == len(b):
		c.kept = nil
	case len(c.kept) <= 16<<10 && c.l.w.chance(0.5):
		// Move the kept input, as other drivers sometimes do. Handlers must not rely on its address.
		c.kept = append([]byte(nil), c.kept...)
		n = len(b)
	}
	overwrite(b[:n])
}

// join appends b to a. It takes the ownership of b, whose capacity must be its length, and so needs no copy if a is empty.
func join(a, b []byte) []byte {
	if len(a) == 0 {
		return b
	}
	return append(a, b...)
}

// overwrite fills b with poison.
func overwrite(b []byte) {
	for len(b) > 0 {
		b = b[copy(b, poison[:]):]
	}
}

// flush sends the output at the end of an iteration.
func (c *Conn) flush() {
	if c.state == closed {
		return
	}
	c.push()
	if c.drainDue && len(c.out) <= ioloop.LowWater {
		c.serveLater()
	}
}

// push passes as much output to the kernel as fits into its buffer.
func (c *Conn) push() {
	if n := c.s.send(c.out); n == len(c.out) {
		c.out = c.out[:0]
	} else {
		c.out = c.out[n:]
	}
	c.outputBlocked = len(c.out) > 0
	c.account()
	if c.state == closing && !c.outputBlocked {
		c.state = lingering
		c.s.shutdownWrite()
		c.timer = c.l.After(lingerTime, func() { c.finish(nil) })
		c.serveLater()
	}
}

// finish closes the connection. The loop tells the handler at the end of the iteration.
func (c *Conn) finish(err error) {
	if c.state == closed {
		return
	}
	hasHandler := c.h != nil
	c.dialFailed = c.state == dialing
	if c.dial != nil {
		c.dial.canceled = true
	}
	if c.timer != nil {
		c.timer.Stop()
	}
	if c.s != nil {
		c.s.close(err == ioloop.ErrAborted || c.dialFailed)
	}
	c.err = err
	c.detach()
	if hasHandler {
		c.l.closed = append(c.l.closed, c)
		c.l.wakeUp()
	}
}

// detach removes the connection from its loop.
func (c *Conn) detach() {
	c.finalBuffered = len(c.out)
	c.state, c.out, c.kept = closed, nil, nil
	c.account()
	c.l.remove(c)
}

// notify tells the handler that the connection is closed or that the dial has failed.
func (c *Conn) notify() {
	c.trace("closed: %v", c.err)
	if c.dialFailed {
		c.h.Opened(nil, c.err)
	} else {
		c.h.Closed(c.err)
	}
}

// account updates the loop's memory usage.
func (c *Conn) account() {
	size := len(c.out) + len(c.kept)
	c.l.memory += size - c.counted
	c.counted = size
}

// trace adds a line about this connection to the world's trace.
func (c *Conn) trace(format string, args ...any) {
	if c.l.w.trace != nil {
		c.l.w.Logf(c.l.name, c.local+">"+c.remote+" "+format, args...)
	}
}
