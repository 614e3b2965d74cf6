package foreign

import (
	"crypto/tls"
	"net"
	"sync"

	"ringmain/internal/ioloop"
)

const (
	// smallRead is the size of the buffer that a reader uses at first, to save memory for idle
	// connections. Once input has filled this buffer, the reader uses buffers of bigRead bytes.
	smallRead = 512
	bigRead   = 16 << 10
	// maxJob is the maximum number of chunks that the writer gets at a time.
	maxJob = 16
)

// bigBuffers has the buffers of bigRead bytes, for the readers of all loops.
var bigBuffers = sync.Pool{New: func() any { return new([bigRead]byte) }}

// read is the reader. It passes each buffer of input to the loop, and then waits until the loop
// releases it.
func (c *conn) read() {
	small := make([]byte, smallRead)
	for big := false; ; {
		buf := small
		var pooled *[bigRead]byte
		if big {
			pooled = bigBuffers.Get().(*[bigRead]byte)
			buf = pooled[:]
		}
		n, err := c.net.Read(buf)
		c.l.notify(func() { c.received(buf[:n], err) })
		if err != nil {
			return // the loop keeps the last buffer
		}
		select {
		case <-c.release:
		case <-c.done:
			return
		}
		if pooled != nil {
			bigBuffers.Put(pooled)
		}
		big = n == len(buf)
	}
}

// job is a task for the writer: writing chunks, or closing the connection for writing.
type job struct {
	chunks     net.Buffers
	closeWrite bool
}

// write is the writer. It does the jobs from c.jobs until this channel is closed. After each job, it makes the loop call
// c.wrote. Until then, the loop must not change the chunks of the job.
func (c *conn) write() {
	for j := range c.jobs {
		var err error
		if j.closeWrite {
			err = closeWrite(c.net)
		} else {
			err = writeAll(c.net, j.chunks)
		}
		c.l.notify(func() { c.wrote(j.closeWrite, err) })
		if err != nil {
			return
		}
	}
}

// writeAll writes all chunks. It blocks.
func writeAll(c net.Conn, chunks net.Buffers) error {
	if _, secure := c.(*tls.Conn); !secure {
		_, err := chunks.WriteTo(c) // a single system call, if the system supports it
		return err
	}
	for _, b := range chunks {
		if _, err := c.Write(b); err != nil {
			return err
		}
	}
	return nil
}

// closeWrite closes a connection for writing, including TLS.
func closeWrite(c net.Conn) error {
	if secure, ok := c.(*tls.Conn); ok {
		if err := secure.CloseWrite(); err != nil {
			return err
		}
	}
	if half, ok := socketOf(c).(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// flush passes output to the writer, unless the writer is still busy.
func (c *conn) flush() {
	if c.state >= lingering {
		return
	}
	switch {
	case c.sending > 0:
	case c.out.Size() > 0:
		chunks := c.out.Chunks(make([][]byte, maxJob))
		for _, b := range chunks {
			c.sending += len(b)
		}
		c.jobs <- job{chunks: chunks}
	case c.state == flushing:
		c.state = lingering
		c.timer = c.l.After(lingerTime, func() { c.closeWith(nil) })
		c.jobs <- job{closeWrite: true}
	}
}

// SendOutput implements driver.Conn.
func (c *conn) SendOutput() {
	c.sendQueued = false
	c.flush()
}

// wrote is called when the writer has done a job.
func (c *conn) wrote(closeWrite bool, err error) {
	switch {
	case c.state >= closing || c.peer.DiscardsOutput():
		return
	case closeWrite:
		c.writeClosed = true
		if err != nil {
			c.closeWith(nil) // the error does not matter, because all output was already sent
		}
		c.endLinger()
		return
	case err != nil:
		c.broken(err)
		return
	}
	c.out.Drop(&c.l.buffers, c.sending)
	c.sending = 0
	if c.drainDue && c.out.Size() <= ioloop.LowWater {
		c.l.iter.DrainedLater(c)
	}
	if c.out.Size() > 0 || c.state == flushing {
		c.queueSend()
	}
}

// endLinger closes the connection completely if both sides have closed it for writing.
func (c *conn) endLinger() {
	if c.state == lingering && c.writeClosed && c.eof {
		c.closeWith(nil)
	}
}
