package foreign

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/driver"
)

// After CloseAfterFlush, the loop waits for the peer to close the connection as well, but no longer than lingerTime.
const lingerTime = time.Second

type state uint8

// The states of a connection, in their usual order.
const (
	open      state = iota
	flushing        // CloseAfterFlush was called: input is discarded
	lingering       // all output is sent, and the connection is or will be closed for writing
	closing         // will be closed at the end of the iteration
	closed
)

// conn is a connection with its net.Conn. The code of its goroutines is in readwrite.go.
type conn struct {
	l   *Loop
	h   ioloop.Handler
	net net.Conn

	in      []byte // in[start:] is the kept input: the handler has not consumed it yet
	start   int
	readBuf []byte        // the reader's buffer, while it waits to be delivered after the kept input
	release chan struct{} // tells the reader that its buffer is released
	done    chan struct{} // closed together with the connection

	out           driver.Output
	sending       int // the number of bytes at the front of out that the writer is sending
	jobs          chan job
	finalBuffered int // the result of Buffered once the connection is closed

	timer         ioloop.Timer // the timeout of lingering
	err           error        // the argument for Closed
	peer          driver.Departure
	readPaused    int // bytes that were read since the pause began
	state         state
	accepted      bool
	paused        bool
	eof           bool // the peer has closed the connection for writing, so no more input will arrive
	writeClosed   bool // the connection is closed for writing
	halfClosed    bool // HalfClosed was called
	sendQueued    bool // SendLater was called
	deliverQueued bool // DeliverLater was called
	drainDue      bool // output was above LowWater, and Drained has not been called since
}

// start creates a connection and starts its goroutines.
func (l *Loop) start(n net.Conn, h ioloop.Handler, accepted bool) {
	c := &conn{l: l, h: h, net: n, accepted: accepted,
		release: make(chan struct{}, 1), done: make(chan struct{}), jobs: make(chan job, 1)}
	l.conns[c] = struct{}{}
	if accepted {
		c.peer.Client, _ = h.(ioloop.Client)
		c.setKeepAlive()
	}
	l.workers.Go(c.read)
	l.workers.Go(c.write)
	h.Opened(c, nil)
}

// Write implements ioloop.Conn.
func (c *conn) Write(b []byte) {
	if c.state != open || len(b) == 0 || c.peer.DiscardsOutput() {
		return
	}
	c.out.Append(&c.l.buffers, b)
	c.outputAdded()
}

// WritePieces implements ioloop.Conn.
func (c *conn) WritePieces(pieces [][]byte) {
	if c.state != open || len(pieces) == 0 || c.peer.DiscardsOutput() {
		return
	}
	c.out.Adopt(&c.l.buffers, pieces)
	c.outputAdded()
}

// outputAdded is called when there is more output.
func (c *conn) outputAdded() {
	// Compare the size with LowWater now. At the end of the iteration, it may already be lower, because the writer may
	// have sent earlier output by then. The handler must still get its call of Drained.
	c.drainDue = c.drainDue || c.out.Size() > ioloop.LowWater
	c.queueSend()
}

// queueSend passes the output to the writer at the end of the iteration.
func (c *conn) queueSend() {
	if !c.sendQueued {
		c.sendQueued = true
		c.l.iter.SendLater(c)
	}
}

// Buffered implements ioloop.Conn. While a connection is closing, the result must only include bytes that were certainly
// not sent. The writer may already have sent a part of its current job, so the whole job is left out.
func (c *conn) Buffered() int {
	switch c.state {
	case closed:
		return c.finalBuffered
	case closing:
		return c.out.Size() - c.sending
	}
	return c.out.Size()
}

// Kept implements ioloop.Conn.
func (c *conn) Kept() int { return len(c.in) - c.start + len(c.readBuf) }

// Pause implements ioloop.Conn.
func (c *conn) Pause() { c.paused = true }

// Resume implements ioloop.Conn.
func (c *conn) Resume() {
	if c.state != open {
		return
	}
	c.paused, c.readPaused = false, 0
	endIsDue := c.eof && !c.halfClosed
	if !c.deliverQueued && (c.Kept() > 0 || c.l.delivering == c || endIsDue) {
		c.deliverQueued = true
		c.l.iter.DeliverLater(c)
	}
}

// CloseAfterFlush implements ioloop.Conn.
func (c *conn) CloseAfterFlush() {
	if c.state != open {
		return
	}
	if c.peer.DiscardsOutput() {
		c.closeWith(c.err)
		return
	}
	c.state = flushing
	c.dropInput()
	c.queueSend()
}

// Abort implements ioloop.Conn.
func (c *conn) Abort() { c.closeWith(ioloop.ErrAborted) }

// closeWith makes the loop close the connection at the end of the iteration, and pass err to the handler.
func (c *conn) closeWith(err error) {
	if c.state >= closing {
		return
	}
	c.state = closing
	c.err = err
	c.l.iter.CloseLater(c)
}

// broken is called when no more output can reach the peer. It closes the connection, unless an ioloop.Client needs its input.
func (c *conn) broken(err error) {
	switch {
	case c.peer.Client == nil || c.state != open:
		c.closeWith(err)
	case !c.peer.DiscardsOutput():
		c.err = err
		c.out.Abandon(&c.l.buffers, c.sending)
		c.sending = 0
		c.l.iter.DrainedLater(c)
		c.peer.Note(false)
		c.peer.Tell()
	}
}

// CloseNow implements driver.Conn. It also ends the connection's goroutines.
func (c *conn) CloseNow() {
	if c.timer != nil {
		c.timer.Stop()
	}
	socket := socketOf(c.net)
	if tcp, ok := socket.(*net.TCPConn); ok && c.err != nil {
		// Send a reset, so that the peer knows that it has not received everything.
		_ = tcp.SetLinger(0)
	}
	_ = socket.Close()
	close(c.done)
	close(c.jobs)
	delete(c.l.conns, c)
	if c.accepted {
		c.l.clients.Add(-1)
	}
	c.finalBuffered = c.Buffered()
	c.state = closed
	c.dropInput()
	c.out.Abandon(&c.l.buffers, c.sending)
	c.h.Closed(c.err)
	c.h, c.peer.Client = nil, nil
}

// socketOf returns the connection without TLS.
func socketOf(c net.Conn) net.Conn {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	if p, ok := c.(*peeked); ok {
		return p.TCPConn
	}
	return c
}

// maxReadPaused is how many bytes are read from a paused ioloop.Client, because only a read shows that its peer has left.
const maxReadPaused = 64 << 10

// received is called each time the reader has read from the socket. b is the input, if there is any, and err is the error
// of the read.
func (c *conn) received(b []byte, err error) {
	if c.state >= flushing {
		c.discard(err)
		return
	}
	switch {
	case len(b) == 0:
		c.releaseReader()
	case c.paused && c.peer.Awaited() && c.readPaused < maxReadPaused && !c.peer.ReadsLittle():
		c.readPaused += len(b)
		c.keep(b)
		c.releaseReader()
	case c.paused || c.deliverQueued: // keep b: the handler is paused, or must get earlier input first
		c.readBuf = b
		c.l.waiting += cap(b)
	default:
		c.receive(b)
		c.releaseReader()
	}
	switch {
	case err == nil:
	case c.state >= flushing:
		c.discard(err)
	case errors.Is(err, io.EOF):
		c.eof = true
		c.peer.Note(true)
		c.peer.Tell()
		c.afterData()
	default:
		c.eof = true
		c.broken(err)
		c.afterData()
	}
}

// discard ignores input after CloseAfterFlush.
func (c *conn) discard(err error) {
	switch {
	case c.state >= closing:
	case err == nil:
		c.releaseReader()
	case c.state == lingering || errors.Is(err, io.EOF):
		c.eof = true // this is also right after an error: the peer has sent a reset, but has already received all output
		c.endLinger()
	default:
		c.closeWith(err)
	}
}

// releaseReader tells the reader that it can use its buffer again, and continue to read.
func (c *conn) releaseReader() {
	select {
	case c.release <- struct{}{}:
	default:
	}
}

// receive delivers the kept input, if there is any, and then b.
func (c *conn) receive(b []byte) {
	if c.Kept() > 0 {
		c.keep(b)
		c.deliver()
		return
	}
	if used := c.data(b); used < len(b) && c.state == open {
		c.keep(b[used:])
	}
	c.afterData()
}

// keep appends b to the kept input. The buffer grows only as input arrives.
func (c *conn) keep(b []byte) {
	switch {
	case c.in == nil:
		c.in = c.l.buffers.Get(len(b))
	case cap(c.in)-len(c.in) < len(b):
		in := c.l.buffers.Grow(c.in[c.start:], len(b), c.h)
		c.l.buffers.Put(c.in)
		c.in, c.start = in, 0
	}
	c.in = append(c.in, b...)
}

// deliver passes the kept input to the handler, together with the waiting buffer of the reader.
func (c *conn) deliver() {
	if c.state != open || c.paused {
		return
	}
	if b := c.readBuf; b != nil {
		c.readBuf = nil
		c.l.waiting -= cap(b)
		c.keep(b)
		c.releaseReader()
	}
	if c.Kept() > 0 {
		c.l.buffers.Share(c.in)
		used := c.data(c.in[c.start:])
		c.l.buffers.Share(nil)
		if c.state != open {
			return // dropInput was called
		}
		if c.start += used; c.Kept() == 0 {
			c.dropInput()
		}
	}
	c.afterData()
}

// DeliverKept implements driver.Conn.
func (c *conn) DeliverKept() {
	c.deliverQueued = false
	c.deliver()
}

// data calls the handler's Data.
func (c *conn) data(b []byte) int {
	c.l.delivering = c
	used := c.h.Data(b)
	c.l.delivering = nil
	return used
}

// If the peer will send nothing more, and the handler has received all input, afterData calls the handler's
// HalfClosed.
func (c *conn) afterData() {
	delivered := !c.paused && !c.deliverQueued && c.readBuf == nil
	if c.eof && delivered && !c.halfClosed && c.state == open {
		c.halfClosed = true
		c.h.HalfClosed()
	}
}

// dropInput discards input that was not consumed, and lets the reader continue.
func (c *conn) dropInput() {
	if c.in != nil {
		c.l.buffers.Put(c.in)
		c.in, c.start = nil, 0
	}
	if c.readBuf != nil {
		c.l.waiting -= cap(c.readBuf)
		c.readBuf = nil
		c.releaseReader()
	}
}

// NotifyDrained implements driver.Conn.
func (c *conn) NotifyDrained() {
	if c.drainDue && c.state == open && c.Buffered() <= ioloop.LowWater {
		c.drainDue = false
		c.h.Drained()
	}
}

// RemoteAddr implements ioloop.Conn.
func (c *conn) RemoteAddr() string { return c.address(c.net.RemoteAddr) }

// LocalAddr implements ioloop.Conn.
func (c *conn) LocalAddr() string { return c.address(c.net.LocalAddr) }

// address returns the address of one end as text, or "?" if the connection is closed.
func (c *conn) address(end func() net.Addr) string {
	if c.state == closed {
		return "?"
	}
	return addressOf(c.net, end, c.accepted)
}

// addressOf returns the address of one end of a connection as text. For a Unix socket, addressOf always returns the
// address of the listener. The client's end has no useful address: it is either empty, or a text that the client has
// chosen freely.
func addressOf(c net.Conn, end func() net.Addr, accepted bool) string {
	a := end()
	if _, ok := a.(*net.UnixAddr); !ok {
		return a.String()
	}
	if accepted {
		return driver.UnixPrefix + c.LocalAddr().String()
	}
	return driver.UnixPrefix + c.RemoteAddr().String()
}
