package backend

import (
	"errors"

	"ringmain/internal/ioloop"
	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// witnessConn is the connection of a witness. It asks for the run id and sends CLIENT KILLs, nothing else. Unlike a Conn, it
// has no deadline for its handshake, which a busy server would miss, and also works after the Server has moved or retired. It
// implements ioloop.Handler.
type witnessConn struct {
	w      *witness
	conn   ioloop.Conn // nil until the connection is open
	framer resp.Framer
	reply  []byte // the current reply, as far as it has arrived
	steps  []step // the commands without a reply
	runID  string // "" until the server has told it, and after close
	closed bool
}

// connect opens the witness's connection, unless it has one that works.
func (w *witness) connect() {
	if w.conn != nil && !w.conn.closed {
		return
	}
	w.conn = &witnessConn{w: w}
	w.s.dial(w.address, patience*w.s.opt.Request, w.conn)
}

// Opened implements ioloop.Handler.
func (c *witnessConn) Opened(conn ioloop.Conn, err error) {
	switch {
	case err != nil:
		c.fail()
	case c.closed:
		conn.Abort()
	default:
		s := c.w.s
		c.conn = conn
		c.send(s.opt.authSteps(s.opt.password())...)
		c.send(step{[]string{"CLIENT", "SETNAME", s.connName()}, func([]byte) error { return nil }},
			step{[]string{"INFO", "server"}, c.readRunID})
	}
}

func (c *witnessConn) send(steps ...step) {
	for _, s := range steps {
		c.conn.Write(resp.AppendCommand(nil, s.args...))
	}
	c.steps = append(c.steps, steps...)
}

func (c *witnessConn) readRunID(reply []byte) error {
	info, _ := resp.Bulk(reply)
	c.runID = serverinfo.Info(info).RunID()
	if c.runID == "" {
		return errors.New("INFO server names no run_id")
	}
	var kills []pendingKill // kill can change the list of doubts
	for _, d := range c.w.doubts {
		kills = append(kills, d.kill)
	}
	for _, k := range kills {
		c.kill(k)
	}
	return nil
}

// kill sends the CLIENT KILL for k. If the address leads to another process now, nobody can confirm it.
func (c *witnessConn) kill(k pendingKill) {
	s := c.w.s
	switch {
	case k.runID == c.runID:
		c.send(step{killArgs(k), func(reply []byte) error { return s.killReplied(k, reply) }})
	case !s.sendsKill(k):
		s.settle(k, false)
	}
}

// Data implements ioloop.Handler.
func (c *witnessConn) Data(b []byte) int {
	for rest := b; len(rest) > 0 && !c.closed; {
		n, last, err := c.framer.Scan(rest)
		if err != nil || len(c.steps) == 0 || len(c.reply)+n > maxHandshakeReply {
			c.fail()
			break
		}
		c.reply, rest = append(c.reply, rest[:n]...), rest[n:]
		if !last {
			continue
		}
		answer, reply := c.steps[0].answer, c.reply
		c.steps, c.reply = c.steps[1:], nil
		if !resp.IsError(reply) { // a server that only says BUSY executes nothing
			c.w.heard = c.w.s.loop.Elapsed()
		}
		if answer(reply) != nil {
			c.fail()
		}
	}
	return len(b)
}

// fail closes the connection, and ends the doubts that no other connection can settle.
func (c *witnessConn) fail() {
	if c.closed {
		return
	}
	c.close()
	c.w.endDoubts(false, func(d *doubt) bool { return !c.w.s.sendsKill(d.kill) })
}

func (c *witnessConn) close() {
	if c.conn != nil && !c.closed {
		c.conn.Abort()
	}
	c.closed, c.runID = true, ""
}

// Drained implements ioloop.Handler.
func (c *witnessConn) Drained() {}

// HalfClosed implements ioloop.Handler.
func (c *witnessConn) HalfClosed() { c.fail() }

// Closed implements ioloop.Handler.
func (c *witnessConn) Closed(error) { c.fail() }
