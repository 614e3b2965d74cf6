package health

import (
	"errors"
	"net"
	"os"
	"time"
)

// A deadline also passes while this process stands still. That must not count against the server.

const (
	// A read that ends overslept too late shows that the process has stood still.
	overslept = 20 * time.Millisecond
	// readingTime is enough to read what has arrived meanwhile.
	readingTime = 10 * time.Millisecond
)

// patientConn repeats a read once if its deadline has passed while the process stood still. Only one goroutine may read.
type patientConn struct {
	net.Conn
	// Its grace returns how long the second read may take. Its heard, if not nil, is set by each read that brings something.
	probing
	deadline time.Time
}

// SetDeadline implements net.Conn.
func (c *patientConn) SetDeadline(t time.Time) error {
	c.deadline = t
	return c.Conn.SetDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (c *patientConn) SetReadDeadline(t time.Time) error {
	c.deadline = t
	return c.Conn.SetReadDeadline(t)
}

// Read implements net.Conn.
func (c *patientConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	hasOverslept := n == 0 && errors.Is(err, os.ErrDeadlineExceeded) && c.world.Now().Sub(c.deadline) >= overslept
	if hasOverslept && c.SetReadDeadline(c.world.Now().Add(c.grace())) == nil {
		n, err = c.Conn.Read(b)
	}
	if n > 0 && c.heard != nil {
		c.heard.Store(true)
	}
	return n, err
}
