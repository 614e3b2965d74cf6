package backend

import (
	"errors"
	"fmt"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/serverinfo"
)

// DialFunc is the type of Options.Dial.
type DialFunc = func(loop ioloop.Loop, address string, timeout time.Duration, h ioloop.Handler)

// OptionalTLS returns a DialFunc that uses plain or secure, whichever the server speaks at that moment. Package serverinfo explains
// the method. Only a reply in plain text leads to a plain connection, and never a failed handshake.
func OptionalTLS(plain, secure DialFunc) DialFunc {
	return func(loop ioloop.Loop, address string, timeout time.Duration, h ioloop.Handler) {
		d := &eitherDial{loop: loop, address: address, to: h, plain: plain, secure: secure, began: loop.Elapsed(), timeout: timeout}
		d.deadline = loop.After(timeout, d.timedOut)
		d.ping()
	}
}

// eitherDial is one dial with OptionalTLS. Its handler gets the first candidate that works.
type eitherDial struct {
	loop           ioloop.Loop
	address        string
	to             ioloop.Handler
	plain, secure  DialFunc
	began, timeout time.Duration
	deadline       ioloop.Timer
	// pinging waits for the reply to the ping, and direct for its dial, which usually has TLS. Both can be nil.
	pinging, direct *candidate
	repeated        int  // tries that a closed port has caused
	accepted        bool // the server's machine has accepted a connection
	done            bool
}

// open begins a candidate. Its own timeout ends after that of the whole dial.
func (d *eitherDial) open(dial DialFunc) *candidate {
	c := &candidate{dial: d}
	dial(d.loop, d.address, d.timeout+serverinfo.SwitchPoll, c)
	return c
}

func (d *eitherDial) ping() {
	if !d.done && d.pinging == nil {
		d.pinging = d.open(d.plain)
	}
}

func (d *eitherDial) endPing() {
	c := d.pinging
	d.pinging = nil
	if c != nil && c.conn != nil && !c.chosen {
		c.conn.Abort()
	}
}

// tryTLS is called when a ping has got no plain reply.
func (d *eitherDial) tryTLS() {
	d.endPing()
	if d.direct == nil {
		d.direct = d.open(d.secure)
		d.loop.After(serverinfo.LateHandshake, d.ping)
	}
}

// failed is called when a candidate could not be opened.
func (d *eitherDial) failed(err error) {
	if !serverinfo.MaySwitch(err, d.repeated, d.loop.Elapsed()-d.began, d.timeout) {
		d.finish(nil, err)
		return
	}
	d.repeated++
	d.endPing()
	d.direct = nil
	d.loop.After(serverinfo.SwitchPoll, d.ping)
}

// timedOut reports a late reply to the ping like a late TLS handshake: the server is slow, and not gone.
func (d *eitherDial) timedOut() {
	if d.accepted {
		d.finish(nil, fmt.Errorf("%w: %w", ioloop.ErrTLS, ioloop.ErrDialTimeout))
	} else {
		d.finish(nil, ioloop.ErrDialTimeout)
	}
}

func (d *eitherDial) finish(conn ioloop.Conn, err error) {
	d.done, d.direct = true, nil
	d.deadline.Stop()
	d.endPing()
	d.to.Opened(conn, err)
}

// candidate is a connection of an eitherDial. Once it is chosen, it passes all events on.
type candidate struct {
	dial   *eitherDial
	conn   ioloop.Conn // of a ping
	chosen bool
}

// Opened implements ioloop.Handler.
func (c *candidate) Opened(conn ioloop.Conn, err error) {
	switch d := c.dial; {
	case c != d.pinging && c != d.direct:
		if conn != nil {
			conn.Abort()
		}
	case err != nil:
		d.failed(err)
	case c == d.direct:
		c.chosen = true
		d.finish(conn, nil)
	default:
		c.conn, d.accepted = conn, true
		conn.Write([]byte(serverinfo.PlainPing))
	}
}

// Data implements ioloop.Handler.
func (c *candidate) Data(b []byte) int {
	d := c.dial
	if c.chosen {
		return d.to.Data(b)
	}
	if c != d.pinging {
		return len(b)
	}
	switch serverinfo.ReadPong(b) {
	case serverinfo.Incomplete:
		return 0
	case serverinfo.NotPlain:
		d.tryTLS()
	case serverinfo.PlainRefusal: // the handler must see it, too
		d.endPing()
		d.direct = d.open(d.plain)
	case serverinfo.Plain:
		c.chosen = true
		d.finish(c.conn, nil)
	}
	return len(b)
}

// ExpectsBulk implements ioloop.BulkReader.
func (c *candidate) ExpectsBulk() bool {
	reader, ok := c.dial.to.(ioloop.BulkReader)
	return ok && c.chosen && reader.ExpectsBulk()
}

// Drained implements ioloop.Handler.
func (c *candidate) Drained() {
	if c.chosen {
		c.dial.to.Drained()
	}
}

// HalfClosed implements ioloop.Handler.
func (c *candidate) HalfClosed() {
	if c.chosen {
		c.dial.to.HalfClosed()
	} else if c == c.dial.pinging {
		c.dial.tryTLS()
	}
}

// Closed implements ioloop.Handler.
func (c *candidate) Closed(err error) {
	switch d := c.dial; {
	case c.chosen:
		d.to.Closed(err)
	case c != d.pinging:
	case errors.Is(err, ioloop.ErrAborted): // the loop stops
		d.finish(nil, err)
	default:
		d.tryTLS()
	}
}
