package simtest

import (
	"time"

	"ringmain/internal/ioloop"
	"ringmain/resp"
)

// client sends one command after the other on a connection to the proxy. It never sends a command twice: if the
// connection breaks, it reconnects and continues with the next command.
type client struct {
	s       *scene
	address string
	conn    ioloop.Conn
	sent    []string
	// next makes the next command; nil ends the client.
	next func() []string
	// behind, if set, makes the commands that follow it in the same pipeline.
	behind func() [][]string
	queued [][]string
	// done is called with each command and its reply, or with nil if the connection broke first.
	done func(args []string, reply []byte)
	// think is the pause before each command.
	think func() time.Duration
	// patience, if set, says how long the client waits for the replies to a pipeline. It then closes the connection, and dials again.
	patience func() time.Duration
	gaveUp   bool // is set while done gets the commands without a reply
	link     *clientLink
	rounds   int // of send
	// greeting is sent first on each connection. Its reply is ignored.
	greeting []string
	// pushed is called with each RESP3 push. It may be nil if the client gets none.
	pushed  func(push []byte)
	greeted bool
	ended   bool
	fault   error
}

func (c *client) start() { c.dial() }

func (c *client) dial() {
	c.conn, c.greeted = nil, false
	c.link = &clientLink{c}
	c.s.clients.Dial(c.address, time.Minute, c.link)
}

// clientLink is the handler of one connection, which its client can leave behind.
type clientLink struct{ ioloop.Handler }

// ignoring is the handler of a connection that a client has left.
type ignoring struct{}

func (ignoring) Opened(ioloop.Conn, error) {}
func (ignoring) Data(b []byte) int         { return len(b) }
func (ignoring) Drained()                  {}
func (ignoring) HalfClosed()               {}
func (ignoring) Closed(error)              {}

// giveUp closes the connection, with a reset or after its output.
func (c *client) giveUp() {
	if c.link.Handler = (ignoring{}); c.s.w.Rand().IntN(2) == 0 {
		c.conn.Abort()
	} else {
		c.conn.CloseAfterFlush()
	}
	c.gaveUp = true
	c.Closed(nil)
	c.gaveUp = false
}

// Opened implements ioloop.Handler.
func (c *client) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		c.later(c.dial)
		return
	}
	c.conn = conn
	if len(c.greeting) > 0 {
		conn.Write(resp.AppendCommand(nil, c.greeting...))
		return
	}
	c.greeted = true
	c.later(c.send)
}

// later calls f after a pause, unless the connection has changed by then.
func (c *client) later(f func()) {
	conn := c.conn
	c.s.clients.After(c.think(), func() {
		if c.conn == conn {
			f()
		}
	})
}

// send sends the next command, or ends the client if there is none.
func (c *client) send() {
	c.sent = c.next()
	if c.sent == nil {
		c.ended = true
		c.conn.CloseAfterFlush()
		return
	}
	pipeline := resp.AppendCommand(nil, c.sent...)
	if c.behind != nil {
		c.queued = c.behind()
	}
	for _, args := range c.queued {
		pipeline = resp.AppendCommand(pipeline, args...)
	}
	c.conn.Write(pipeline)
	if c.rounds++; c.patience != nil {
		round := c.rounds
		c.s.clients.After(c.patience(), func() {
			if c.rounds == round && c.sent != nil {
				c.giveUp()
			}
		})
	}
}

// Data implements ioloop.Handler.
func (c *client) Data(b []byte) (used int) {
	for used < len(b) {
		n, err := element(b[used:])
		if err != nil {
			c.fault = err
			c.conn.Abort()
			return len(b)
		}
		if n == 0 {
			return used
		}
		reply := b[used : used+n]
		used += n
		if reply[0] == '>' && c.pushed != nil {
			c.pushed(reply)
			continue
		}
		c.take(reply)
	}
	return used
}

// take passes on a reply, and then continues with the next command.
func (c *client) take(reply []byte) {
	if !c.greeted {
		c.greeted = true
		c.later(c.send)
		return
	}
	if c.done(c.pop(), reply); c.sent == nil {
		c.later(c.send)
	}
}

// pop removes the oldest command without a reply.
func (c *client) pop() (args []string) {
	if args, c.sent = c.sent, nil; len(c.queued) > 0 {
		c.sent, c.queued = c.queued[0], c.queued[1:]
	}
	return args
}

// Drained implements ioloop.Handler.
func (c *client) Drained() {}

// HalfClosed implements ioloop.Handler.
func (c *client) HalfClosed() { c.conn.Abort() }

// Closed implements ioloop.Handler.
func (c *client) Closed(error) {
	for c.sent != nil {
		c.done(c.pop(), nil)
	}
	if !c.ended {
		c.conn = nil
		c.later(c.dial)
	}
}

// allEnded returns a function that reports whether all clients have finished.
func allEnded(clients []*client) func() bool {
	waiting := clients
	return func() bool {
		for len(waiting) > 0 && waiting[0].ended {
			waiting = waiting[1:]
		}
		return len(waiting) == 0
	}
}
