//go:build linux

package epoll

import (
	"crypto/tls"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/driver"
)

// After CloseAfterFlush, the loop waits for the peer to close the connection as well, but no longer than usualLingerTime.
// SetLingerTime changes this limit.
const usualLingerTime = time.Second

// SetLingerTime limits how long the loop waits after CloseAfterFlush for the peer to close the connection as well. Call
// SetLingerTime on the loop. The new limit applies to all connections for which this wait has not begun yet.
func (l *Loop) SetLingerTime(d time.Duration) { l.lingerTime = d }

type state uint8

// The states of a connection, in their usual order.
const (
	dialling    state = iota
	handshaking       // TLS handshake of a connection to a server
	open
	flushing  // CloseAfterFlush was called: input is discarded
	lingering // all output is sent, and the connection is closed for writing
	closing   // will be closed at the end of the iteration
	closed
)

// conn is a connection with its socket.
type conn struct {
	l             *Loop
	h             ioloop.Handler
	in            []byte // in[start:] is the kept input: the handler has not consumed it yet
	start         int
	out           driver.Output
	finalBuffered int                // the result of Buffered once the connection is closed
	timer         ioloop.Timer       // the timeout of Dial, or of lingering
	tls           *session           // nil without TLS
	secure        func() *tls.Config // returns the settings for dialling with TLS; nil without TLS
	cancel        func()             // cancels a running handshake
	err           error              // the argument for Closed
	peer          driver.Departure
	server        string // the result of RemoteAddr for a dialled connection, which is asked before each of Ringmain's own commands
	fd            int
	interest      uint32 // the events that epoll reports for this connection
	state         state
	accepted      bool
	paused        bool
	eof           bool // the peer has closed the connection for writing, so no more input will arrive
	halfClosed    bool // HalfClosed was called
	sendQueued    bool // SendLater was called
	deliverQueued bool // DeliverLater was called
	unwatched     bool // epoll does not know the socket, see watch
	drainDue      bool // output was above LowWater, and Drained has not been called since
}

// Write implements ioloop.Conn.
func (c *conn) Write(b []byte) {
	if c.state != open || len(b) == 0 || c.peer.DiscardsOutput() {
		return
	}
	if c.tls != nil {
		c.tls.plain.Append(&c.l.buffers, b)
	} else {
		c.out.Append(&c.l.buffers, b)
	}
	c.queueSend()
}

// WritePieces implements ioloop.Conn.
func (c *conn) WritePieces(pieces [][]byte) {
	if c.state != open || len(pieces) == 0 || c.peer.DiscardsOutput() {
		return
	}
	if c.tls != nil {
		c.tls.plain.Adopt(&c.l.buffers, pieces)
	} else {
		c.out.Adopt(&c.l.buffers, pieces)
	}
	c.queueSend()
}

// queueSend makes the loop send the output at the end of the iteration.
func (c *conn) queueSend() {
	// If the kernel's buffer was full, the loop already waits until epoll reports that there is room again.
	if !c.sendQueued && c.interest&unix.EPOLLOUT == 0 {
		c.sendQueued = true
		c.l.iter.SendLater(c)
	}
}

// Buffered implements ioloop.Conn.
func (c *conn) Buffered() int {
	switch {
	case c.state == closed:
		return c.finalBuffered
	case c.tls != nil:
		return c.tls.unsent(&c.out)
	}
	return c.out.Size()
}

// Kept implements ioloop.Conn.
func (c *conn) Kept() int { return len(c.in) - c.start }

// Pause implements ioloop.Conn.
func (c *conn) Pause() { c.paused = true }

// Resume implements ioloop.Conn.
func (c *conn) Resume() {
	if c.state != open {
		return
	}
	c.paused = false
	if !c.eof {
		c.watch(c.interest | unix.EPOLLIN)
	}
	endIsDue := c.eof && !c.halfClosed
	if c.Kept() > 0 || c.inData() || endIsDue {
		c.deliverLater()
	}
}

// deliverLater makes the next iteration call DeliverKept.
func (c *conn) deliverLater() {
	if !c.deliverQueued {
		c.deliverQueued = true
		c.l.iter.DeliverLater(c)
	}
}

// inData reports whether the handler's Data is running. In this case, there may soon be more kept input: the loop adds
// input that Data does not consume to c.in when Data has returned.
func (c *conn) inData() bool { return c.l.delivering == c }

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
	if c.state <= handshaking {
		c.h.Opened(nil, err)
		c.h = nil
	}
	if c.cancel != nil {
		c.cancel()
	}
	c.state = closing
	c.err = err
	c.l.iter.CloseLater(c)
}

// CloseNow implements driver.Conn.
func (c *conn) CloseNow() {
	if c.timer != nil {
		c.timer.Stop()
	}
	if c.err != nil {
		// Send a reset, so that the peer knows that it has not received everything.
		_ = unix.SetsockoptLinger(c.fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	}
	// Close alone does not end the events while a child has a copy of the descriptor, and the next connection would get them.
	_ = c.l.control(unix.EPOLL_CTL_DEL, c.fd, 0) // fails during a TLS handshake, for which it has been removed
	_ = unix.Close(c.fd)
	c.l.conns[c.fd] = nil
	for i, e := range c.l.unserved {
		if int(e.Fd) == c.fd {
			c.l.unserved[i].Events = 0 // a new connection can get the same number
		}
	}
	c.l.open--
	if c.accepted {
		c.l.clients.Add(-1)
	}
	c.finalBuffered = c.Buffered()
	c.state = closed
	c.dropInput()
	c.dropOutput()
	c.tls = nil // releases memory, because the handler may keep c for a long time
	if c.h != nil {
		c.h.Closed(c.err)
	}
	c.h, c.peer.Client = nil, nil
}

// watch sets the events that epoll reports.
func (c *conn) watch(events uint32) {
	if events &^= unix.EPOLLRDHUP; c.peer.Awaited() && !c.eof && c.state == open {
		events |= unix.EPOLLRDHUP
	}
	// Whatever the events are, epoll always reports a socket that is closed in both directions.
	unwatched := events == 0 && c.peer.DiscardsOutput()
	if events == c.interest && unwatched == c.unwatched || c.state >= closing {
		return
	}
	op := unix.EPOLL_CTL_MOD
	if unwatched {
		op = unix.EPOLL_CTL_DEL
	} else if c.unwatched {
		op = unix.EPOLL_CTL_ADD
	}
	if err := c.l.control(op, c.fd, events); err != nil {
		c.closeWith(err)
		return
	}
	c.interest, c.unwatched = events, unwatched
}

// broken is called when no more output can reach the peer. It closes the connection, unless an ioloop.Client needs its input.
func (c *conn) broken(err error) {
	switch {
	case c.peer.Client == nil || c.state != open:
		c.closeWith(err)
	case !c.peer.DiscardsOutput():
		c.err = err
		c.peer.Note(false)
		c.drainDue = c.drainDue || c.Buffered() > ioloop.LowWater
		c.dropOutput()
		c.checkDrained()
		c.watch(c.interest &^ unix.EPOLLOUT)
		c.l.After(0, func() { // not while the loop sends output
			if c.state == open {
				c.peer.Tell()
			}
		})
	}
}

// ready handles the events that epoll has reported for this connection. It returns false if there was nothing to do.
func (c *conn) ready(events uint32) (useful bool) {
	if c.state == dialling {
		c.finishDial()
		return true
	}
	if events&unix.EPOLLOUT != 0 && c.state < closing {
		c.flush()
		useful = true
	}
	if events&(unix.EPOLLIN|unix.EPOLLRDHUP|unix.EPOLLHUP|unix.EPOLLERR) != 0 && c.state < closing {
		useful = c.readable(events) || useful
	}
	return useful
}

// NotifyDrained implements driver.Conn.
func (c *conn) NotifyDrained() {
	if c.drainDue && c.state == open && c.Buffered() <= ioloop.LowWater {
		c.drainDue = false
		c.h.Drained()
	}
}

// RemoteAddr implements ioloop.Conn.
func (c *conn) RemoteAddr() string {
	if c.accepted || c.state != open {
		return c.address(unix.Getpeername)
	}
	if c.server == "" || c.server == "?" {
		c.server = c.address(unix.Getpeername)
	}
	return c.server
}

// LocalAddr implements ioloop.Conn.
func (c *conn) LocalAddr() string { return c.address(unix.Getsockname) }

// address returns the address of one end as text, or "?" if the connection is closed.
func (c *conn) address(getAddress func(fd int) (unix.Sockaddr, error)) string {
	if c.state == closed {
		return "?"
	}
	return addressOf(c.fd, getAddress, c.accepted)
}

// addressOf returns the address of one end of a socket as text. getAddress is unix.Getpeername or unix.Getsockname.
func addressOf(fd int, getAddress func(fd int) (unix.Sockaddr, error), accepted bool) string {
	sa, err := getAddress(fd)
	if _, ok := sa.(*unix.SockaddrUnix); ok {
		// For both ends of a Unix socket, use the address of the listener. The client's end has no useful address: it is either
		// empty, or a text that the client has chosen freely.
		getAddress = unix.Getpeername
		if accepted {
			getAddress = unix.Getsockname
		}
		sa, err = getAddress(fd)
	}
	if err != nil {
		return "?"
	}
	switch sa := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(sa.Addr), uint16(sa.Port)).String()
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(sa.Addr).Unmap(), uint16(sa.Port)).String()
	case *unix.SockaddrUnix:
		return driver.UnixPrefix + sa.Name
	}
	return "?"
}
