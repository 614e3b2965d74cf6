//go:build linux

package epoll

import (
	"unsafe"

	"golang.org/x/sys/unix"

	"ringmain/internal/ioloop"
)

// maxIovecs is the maximum number of chunks for one writev.
const maxIovecs = 64

// maxFlush is approximately how many bytes a connection sends in one iteration. The rest follows in the next iteration, so
// that other connections do not have to wait.
const maxFlush = 1 << 20

// flush sends output until the kernel's buffer is full, or maxFlush bytes are sent.
func (c *conn) flush() {
	if c.state <= handshaking || c.state >= lingering {
		return
	}
	if c.peer.DiscardsOutput() {
		c.dropOutput() // TLS can have written a message of its own
		return
	}
	c.drainDue = c.drainDue || c.Buffered() > ioloop.LowWater
	defer c.checkDrained()
	for sent := 0; c.toSend(); {
		if sent >= maxFlush {
			c.watch(c.interest | unix.EPOLLOUT)
			return
		}
		n, errno := c.writeOnce()
		if errno == unix.EAGAIN {
			c.watch(c.interest | unix.EPOLLOUT)
			return
		}
		if errno != 0 {
			c.broken(errno)
			return
		}
		sent += n
		c.out.Drop(&c.l.buffers, n)
		if c.tls != nil {
			c.tls.countSent(n, &c.out)
		}
	}
	if c.state >= closing {
		return // because encryption has failed
	}
	c.watch(c.interest &^ unix.EPOLLOUT)
	if c.state == flushing {
		c.linger()
	}
}

// dropOutput discards the output that was not sent.
func (c *conn) dropOutput() {
	c.out.Drop(&c.l.buffers, c.out.Size())
	if c.tls != nil {
		c.tls.plain.Drop(&c.l.buffers, c.tls.plain.Size())
		c.tls.countSent(0, &c.out)
	}
}

// SendOutput implements driver.Conn.
func (c *conn) SendOutput() {
	c.sendQueued = false
	c.flush()
}

// toSend reports whether there is output to send. With TLS, it first encrypts more output if
// necessary.
func (c *conn) toSend() bool {
	if c.tls != nil && c.out.Size() == 0 {
		c.encrypt()
	}
	return c.out.Size() > 0
}

// checkDrained makes the loop call Drained in the next iteration if the output has fallen to
// LowWater.
func (c *conn) checkDrained() {
	if c.drainDue && c.Buffered() <= ioloop.LowWater {
		c.l.iter.DrainedLater(c)
	}
}

// writeOnce makes one system call to send output.
func (c *conn) writeOnce() (int, unix.Errno) {
	if b, ok := c.out.Single(); ok {
		return write(c.fd, b)
	}
	var room [maxIovecs][]byte
	chunks := c.out.Chunks(room[:])
	var iov [maxIovecs]unix.Iovec
	for i, chunk := range chunks {
		iov[i].Base = unsafe.SliceData(chunk)
		iov[i].SetLen(len(chunk))
	}
	return writev(c.fd, iov[:len(chunks)])
}

// linger closes the connection for writing, and waits for the peer to close it as well. Closing a socket with unread input
// would send a reset, which can overtake the last reply.
func (c *conn) linger() {
	c.state = lingering
	if err := unix.Shutdown(c.fd, unix.SHUT_WR); err != nil || c.eof {
		c.closeWith(nil)
		return
	}
	c.watch(unix.EPOLLIN)
	c.timer = c.l.After(c.l.lingerTime, func() { c.closeWith(nil) })
}
