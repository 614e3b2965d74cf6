package backend

import (
	"bytes"
	"errors"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// witnessConn is the connection of a witness. It asks for the run id and sends questions and CLIENT KILLs, nothing else. Unlike a Conn, it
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
	limit  time.Duration // of the dial, after connectToAsk; otherwise 0
}

// connect opens the witness's connection, unless it has one that works.
func (w *witness) connect() {
	if w.conn != nil && !w.conn.closed {
		return
	}
	w.conn = &witnessConn{w: w}
	w.asked = w.s.loop.Elapsed()
	w.s.dial(w.address, patience*w.s.opt.Request, w.conn)
}

// connectToAsk is connect with the limit of an ordinary connection, so that the health checks learn as early of a machine that is gone.
func (w *witness) connectToAsk() {
	w.conn = &witnessConn{w: w, limit: w.s.attemptLimit()}
	w.asked = w.s.loop.Elapsed()
	w.s.dial(w.address, w.conn.limit, w.conn)
}

// askingTimedOut is called when the dial of connectToAsk has timed out. Doubts are left to the next connection.
func (c *witnessConn) askingTimedOut(err error) {
	w, s := c.w, c.w.s
	switch {
	case c.closed || w.address != s.address:
	case errors.Is(err, ioloop.ErrTLS):
		s.allowSlowerHandshakes(c.limit)
	case stallBefore(w.asked+c.limit, s.loop.Elapsed()) == 0:
		s.suspect(true)
	}
	c.close()
}

// Opened implements ioloop.Handler.
func (c *witnessConn) Opened(conn ioloop.Conn, err error) {
	switch {
	case errors.Is(err, ioloop.ErrDialTimeout) && c.limit > 0:
		c.askingTimedOut(err)
	case errors.Is(err, ioloop.ErrDialTimeout):
		c.giveUp()
	case err != nil:
		c.fail()
	case c.closed:
		conn.Abort()
	default:
		c.conn = conn
		account := c.w.s.opt.AccountAt(c.w.address)
		c.logIn(account, []string{account.password()})
	}
}

// logIn sends the first commands, with the last of the passwords. The server has rejected the others.
func (c *witnessConn) logIn(account Account, passwords []string) {
	repeated := false
	for _, auth := range account.authSteps(passwords[len(passwords)-1]) {
		c.send(step{auth.args, func(reply []byte) error {
			err := auth.answer(reply)
			if !isRejection(err) || account.NextPassword == nil {
				return err
			}
			next, ok := account.NextPassword(passwords)
			if !ok {
				return err
			}
			repeated = true
			c.logIn(account, append(passwords, next))
			return nil
		}})
	}
	c.send(step{[]string{"CLIENT", "SETNAME", c.w.s.connName()}, func([]byte) error { return nil }},
		step{[]string{"INFO", "server"}, func(reply []byte) error {
			if repeated {
				return nil
			}
			return c.readRunID(reply)
		}})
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
	c.w.rounds++
	var kills []pendingKill // kill can change the list of doubts
	for _, d := range c.w.doubts {
		kills = append(kills, d.kill)
	}
	for _, k := range kills {
		c.kill(k)
	}
	c.askAboutUploads()
	return nil
}

// countRound gets the reply to a question of witness.ask. It does not count if it explains the silence: the server runs a script, which
// may be that of the silent connection, or it has blocked this connection, as during CLIENT PAUSE WRITE. Any other error counts.
func (c *witnessConn) countRound(reply []byte) error {
	_, flags, _ := bytes.Cut(reply, []byte(" flags="))
	flags, _, _ = bytes.Cut(flags, []byte(" "))
	if !isBusy(reply) && bytes.IndexByte(flags, 'b') < 0 {
		c.w.rounds++
	}
	return nil
}

func isBusy(reply []byte) bool { return servererr.OfReply(reply) == servererr.Busy }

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
		switch {
		case answer(reply) == nil:
		case isBusy(reply):
			c.giveUp()
		default:
			c.fail()
		}
	}
	return len(b)
}

// fail is giveUp for a connection that the server has refused or closed, which is an answer, too.
func (c *witnessConn) fail() {
	if !c.closed {
		c.w.rounds++
	}
	c.giveUp()
}

// giveUp closes the connection, and ends the doubts that no other connection can settle.
func (c *witnessConn) giveUp() {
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
