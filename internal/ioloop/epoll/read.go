//go:build linux

package epoll

import (
	"golang.org/x/sys/unix"

	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/driver"
)

// bulkRead is the size of a read for an ioloop.BulkReader, in bytes.
const bulkRead = 1 << 20

// readSize returns how many bytes to read at most.
func (c *conn) readSize() int {
	if c.peer.ReadsLittle() {
		return ioloop.LittleInput
	}
	if c.accepted {
		return driver.HugeChunk // what the handler leaves must fit into a buffer of the pool
	}
	if h, ok := c.h.(ioloop.BulkReader); ok && h.ExpectsBulk() {
		return bulkRead
	}
	return driver.MinInput
}

// readable reads once and delivers the input. It returns false if there was nothing to do.
func (c *conn) readable(events uint32) (useful bool) {
	if c.state >= flushing {
		c.discard()
		return true
	}
	if events&unix.EPOLLRDHUP != 0 && c.peer.Note(true) {
		wasPaused := c.paused
		if c.peer.Tell(); wasPaused && c.deliverQueued {
			c.DeliverKept() // before what the peer has sent on another connection since then
		}
		if c.state != open {
			return true
		}
	}
	if c.paused || c.eof {
		if events&(unix.EPOLLHUP|unix.EPOLLERR) != 0 && !c.peer.DiscardsOutput() { // both directions are closed
			c.broken(c.socketError())
		}
		c.watch(c.interest &^ unix.EPOLLIN) // epoll reports no more input until Resume
		return true
	}
	if c.deliverQueued {
		return false // the handler must get the kept input first
	}
	if c.tls != nil {
		c.readTLS()
		return true
	}
	if c.Kept() > 0 {
		c.readMore()
		return true
	}
	buffers := &c.l.buffers
	b := c.inputArea(c.readSize())
	n, errno := read(c.fd, b)
	if !c.readOK(n, errno) {
		return true
	}
	buffers.Filled(n)
	if used := c.data(b[:n:n]); used < n && c.state == open {
		c.in = append(buffers.Get(n-used), b[used:n]...)
	}
	c.afterData()
	return true
}

// inputArea returns the loop's room for a read of up to n bytes.
func (c *conn) inputArea(n int) []byte {
	b := c.l.buffers.Input(n)
	return b[:min(len(b), n)]
}

// maxRead is the maximum number of bytes that readMore reads.
const maxRead = 512 << 10

// readMore reads more of a request. The beginning of this request is already in the kept input. The buffer grows only
// as input arrives. So a client cannot make Ringmain use much memory just by announcing a long request.
func (c *conn) readMore() {
	limit := maxRead
	if c.peer.ReadsLittle() {
		limit = ioloop.LittleInput
	}
	switch {
	case cap(c.in)-len(c.in) >= driver.SmallChunk:
	case limit < maxRead && c.Kept() < ioloop.LittleInput:
		c.replaceInput(append(c.l.buffers.Get(ioloop.LittleInput), c.in[c.start:]...))
	default:
		c.growInput(driver.SmallChunk)
	}
	n, errno := read(c.fd, c.in[len(c.in):min(cap(c.in), len(c.in)+limit)])
	if !c.readOK(n, errno) {
		return
	}
	c.in = c.in[:len(c.in)+n]
	c.deliver()
}

// growInput makes room for at least n bytes of new input after the kept input.
func (c *conn) growInput(n int) { c.replaceInput(c.l.buffers.Grow(c.in[c.start:], n, c.h)) }

// replaceInput takes a buffer with a copy of the kept input.
func (c *conn) replaceInput(in []byte) {
	c.l.buffers.Put(c.in)
	c.in, c.start = in, 0
}

// deliver passes the kept input to the handler.
func (c *conn) deliver() {
	if c.state != open || c.paused {
		return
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
	delivered := !c.paused && !c.deliverQueued
	if c.eof && delivered && !c.halfClosed && c.state == open {
		c.halfClosed = true
		c.h.HalfClosed()
	}
}

// readOK handles errors and the end of the input after a read. It returns true if the read has returned input.
func (c *conn) readOK(n int, errno unix.Errno) bool {
	switch {
	case errno == unix.EAGAIN:
		return false
	case n > 0 && errno == 0:
		c.l.received += n
		return true
	case errno != 0:
		c.broken(errno)
	}
	c.endInput()
	return false
}

// endInput is called when no more input will arrive.
func (c *conn) endInput() {
	c.eof = true
	c.watch(c.interest &^ unix.EPOLLIN)
	c.afterData()
}

// discard reads and discards input after CloseAfterFlush.
func (c *conn) discard() {
	n, errno := read(c.fd, c.l.buffers.Input(driver.MinInput))
	switch {
	case errno == unix.EAGAIN, n > 0 && errno == 0:
	case errno != 0 && c.state == lingering:
		c.closeWith(nil) // the peer has sent a reset, but has already received all output
	case errno != 0:
		c.closeWith(errno)
	case c.state == lingering:
		c.closeWith(nil)
	default: // the peer sends nothing more, but we still have output for it
		c.eof = true
		c.watch(c.interest &^ unix.EPOLLIN)
	}
}

// dropInput discards the kept input.
func (c *conn) dropInput() {
	if c.in != nil {
		c.l.buffers.Put(c.in)
		c.in, c.start = nil, 0
	}
}

// socketError returns the socket's pending error, or ErrPeerGone if there is none.
func (c *conn) socketError() error {
	code, err := unix.GetsockoptInt(c.fd, unix.SOL_SOCKET, unix.SO_ERROR)
	if err == nil && code != 0 {
		return unix.Errno(code)
	}
	return ioloop.ErrPeerGone
}
