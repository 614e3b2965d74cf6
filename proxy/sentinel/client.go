package sentinel

import (
	"cmp"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/proxy/local"
	"ringmain/proxy/login"
	"ringmain/resp"
)

const (
	// maxTurn is how many commands a client executes before the loop serves others.
	maxTurn = 16
	// Above maxUnread bytes of output, no further command is executed. A subscriber with maxEvents more is disconnected.
	maxUnread = 2 * ioloop.LowWater
	maxEvents = 4 << 20
	// A client can track maxPrefixes prefixes, with maxPrefixBytes in all.
	maxPrefixes    = 128
	maxPrefixBytes = 16 << 10
	// A longer pattern than maxPattern bytes matches no setting, because matching it would be slow.
	maxPattern = 128
)

// requestLimits leave room for a password, and for all channels of a Sentinel in one SUBSCRIBE.
var requestLimits = resp.Limits{Request: 64 << 10, Arguments: 1 + maxSubscriptions, Bulk: 16 << 10, Inline: resp.MaxInline}

// Client is the connection of one client. It implements ioloop.Handler.
type Client struct {
	loop    *Loop
	budget  *Budget
	conn    ioloop.Conn
	remote  string // the client's host:port
	parser  resp.Parser
	request resp.Request
	state   local.Client
	login   login.Client
	out     []byte // the reply to the current command

	channels, patterns []string

	opened, active time.Duration // the loop's Elapsed at the start, and at the latest command

	mustReplace, hasPlace bool // see NewClient and Budget

	silent      bool // CLIENT REPLY suppresses the reply to the current command
	noEvictFlag bool
	needsLogin  bool
	waits       bool // for the next turn, for the client to read, or for the next View
	awaitsView  bool
	eof, ended  bool
}

// NewClient returns the handler for a client of a listener, which looks for a place in the budget when it is opened. With mustReplace, it
// can only take that of an idle client. The caller must attach the handler to the event loop, or else call Abandon. Any goroutine may call
// NewClient.
func (l *Loop) NewClient(listener *local.Listener, budget *Budget, mustReplace bool) *Client {
	l.connections.Add(1)
	return &Client{loop: l, budget: budget, mustReplace: mustReplace, state: local.Client{Protocol: 2, Listener: listener}}
}

// Abandon undoes NewClient for a handler that the event loop has not taken. Any goroutine may call it.
func (c *Client) Abandon() { c.loop.connections.Add(-1) }

// Opened implements ioloop.Handler.
func (c *Client) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		c.Abandon()
		return
	}
	c.conn, c.remote = conn, conn.RemoteAddr()
	c.opened, c.active = c.loop.events.Elapsed(), c.loop.events.Elapsed()
	c.loop.clients[c] = struct{}{}
	if !c.findPlace() {
		return
	}
	c.loop.logins.NoteConnection(c)
	if c.needsLogin = c.settings().Users != nil; c.needsLogin {
		c.loop.logins.Await(c, &c.login)
	}
	c.reconfigure()
}

func (c *Client) settings() local.ListenerSettings { return c.state.Listener.Settings() }

// reconfigure ends the connection if its listener is no Sentinel any more, or if its login is no longer sufficient.
func (c *Client) reconfigure() {
	l := c.settings()
	switch {
	case c.loop.stopped || l.Closed || !l.Sentinel:
		c.End()
	case l.Users == nil:
		c.needsLogin = false
	case !c.needsLogin && l.Users.Find(c.state.User) == nil:
		c.End()
	}
}

// Data implements ioloop.Handler.
func (c *Client) Data(b []byte) (used int) {
	c.loop.Refresh()
	c.waits = false
	defer c.request.Reset()
	for commands := 0; !c.ended && used < len(b); commands++ {
		if c.awaitsView = c.loop.view.isOutdated(); c.awaitsView || c.conn.Buffered() > maxUnread {
			c.waits = true
			c.conn.Pause()
			return used
		}
		if commands == maxTurn {
			c.waits = true
			c.conn.Resume()
			return used
		}
		n, err := c.parser.Next(b[used:], &requestLimits, &c.request)
		if err != nil {
			c.conn.Write(resp.AppendProtocolError(nil, err))
			c.End()
		}
		if n == 0 || err != nil {
			break
		}
		used += n
		if len(c.request.Args) > 0 {
			c.execute(c.request.Args)
		}
	}
	if c.eof {
		c.End()
	}
	return used
}

// Drained implements ioloop.Handler.
func (c *Client) Drained() { c.conn.Resume() }

// HalfClosed implements ioloop.Handler.
func (c *Client) HalfClosed() {
	if c.eof = true; !c.waits {
		c.End()
	}
}

// Closed implements ioloop.Handler.
func (c *Client) Closed(error) {
	c.ended = true
	if c.hasPlace {
		c.budget.taken.Add(-1)
	}
	c.loop.connections.Add(-1)
	delete(c.loop.clients, c)
	c.loop.reportDrained()
}

// End implements login.Session. It closes the connection after the output, unless the client has stopped reading.
func (c *Client) End() {
	switch {
	case c.ended:
	case c.conn.Buffered() > maxUnread && !c.eof:
		c.conn.Abort()
	default:
		c.conn.CloseAfterFlush()
	}
	c.ended = true
}

// Client implements login.Session.
func (c *Client) Client() *local.Client { return &c.state }

// RemoteAddr implements login.Session.
func (c *Client) RemoteAddr() string { return c.remote }

// AwaitsLogin implements login.Session.
func (c *Client) AwaitsLogin() bool { return c.needsLogin && !c.ended }

// host returns the host at which the client reaches this proxy.
func (c *Client) host() string {
	return cmp.Or(ParseAddress(c.settings().Announce).Host, ParseAddress(c.conn.LocalAddr()).Host)
}
