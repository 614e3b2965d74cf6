package backend

import (
	"strconv"
	"time"

	"ringmain/internal/servererr"
	"ringmain/resp"
)

// Some services close a connection when the token in its login expires. So when the password changes, open connections log in again.
// A *scout* connection tries the new password first, because a failed AUTH can end the login of a connection.

const (
	// renewInterval is the time between two looks at the password.
	renewInterval = 250 * time.Millisecond
	// scoutPause is the pause between two scouts while the server rejects the new password.
	scoutPause = time.Second
)

// renewal is the state of a Server's logins.
type renewal struct {
	runs     bool
	accepted string // the password of the latest handshake
	scout    *Conn  // nil if there is none
	scoutAt  time.Duration
}

// Resumer is a Receiver whose blocking request can be interrupted, and sent again.
type Resumer interface {
	// Rest returns the request that continues the wait, and its maxWait as in SendBlocking. request is nil if there is none.
	Rest() (request []byte, maxWait time.Duration)
}

// loggedIn is called when a handshake has succeeded.
func (c *Conn) loggedIn() {
	s, l := c.server, &c.handshake.login
	if l.current = l.tried[len(l.tried)-1]; l.current == "" {
		return
	}
	if s.renewal.accepted = l.current; !s.renewal.runs && c.account().NextPassword != nil {
		s.renewal.runs = true
		s.loop.After(renewInterval, s.renewLogins)
	}
}

// renewLogins gives all connections the present password, and calls itself until the Server is closed.
func (s *Server) renewLogins() {
	if s.closed {
		return
	}
	s.loop.After(renewInterval, s.renewLogins)
	r, password, now := &s.renewal, s.password(), s.loop.Elapsed()
	if r.scout != nil && (r.accepted == password || now-r.scoutAt > max(scoutPause, s.opt.Connect)) {
		r.scout.stop(reasonStopping)
		r.scout = nil
	}
	s.eachConn(func(c *Conn) {
		switch {
		case c.state != ready || !c.atCurrentAddress() || c.handshake.login.current == password || password == "" || !c.mayLogIn():
		case r.accepted == password && c.dedicated != nil && c.dedicated.Blocked():
			c.dedicated.interrupt()
		case r.accepted == password:
			c.logInAgain()
		case r.scout == nil:
			r.scout, r.scoutAt = newConn(s, 2, 0), now
			r.scout.control = true
			r.scout.dial()
		}
	})
}

// mayLogIn reports whether AUTH may be sent on a ready connection, now or after its blocking request.
func (c *Conn) mayLogIn() bool {
	if d := c.dedicated; d != nil {
		return !d.Draining() // even if it is stale: the rest of a request is no newer than the request
	}
	return c.failFast == nil && c != c.server.renewal.scout && (c.pubSub == nil || c.protocol == 3 || c.handshake.pushes)
}

// logInAgain sends AUTH with the password that the server has accepted last.
func (c *Conn) logInAgain() {
	s := c.server
	c.handshake.login.current = s.renewal.accepted
	c.send(&entry{to: discard{}, internal: true, slow: c.pubSub != nil}, resp.AppendCommand(nil, c.account().authSteps(s.renewal.accepted)[0].args...))
}

// askForPushes returns the step that lets a connection for subscriptions log in again: a subscriber may only send AUTH in RESP3. Only a
// password in a file can change, so other logins do without.
func (c *Conn) askForPushes(password string) []step {
	if c.pubSub == nil || c.protocol == 3 || password == "" || !c.account().PasswordInFile {
		return nil
	}
	return []step{{[]string{"HELLO", "3"}, func(reply []byte) error {
		c.handshake.pushes = reply[0] == '%'
		return nil
	}}}
}

// Renews reports whether the connection may have to log in again, so that a blocking request should have a Resumer.
func (d *Dedicated) Renews() bool { return d.conn.server.password() != "" }

// interrupt ends the blocking request if it can be resumed.
func (d *Dedicated) interrupt() {
	c := d.conn
	if !d.interrupted && !d.unblocked && c.handshake.id != 0 && restOf(c.queue.at(c.queue.tail-1).to) != nil {
		d.interrupted = true
		c.server.Conn(2, 0).Send(interruption{d}, 0, resp.AppendCommand(nil, "CLIENT", "UNBLOCK", strconv.FormatInt(c.handshake.id, 10), "ERROR"), false, false)
	}
}

// interruption gets the reply to the CLIENT UNBLOCK of interrupt.
type interruption struct{ d *Dedicated }

// Reply implements Receiver. If the request was not blocked at that moment, the next interrupt tries again.
func (i interruption) Reply(_ uint64, b []byte, _ bool) {
	if n, ok := resp.Integer(b); ok && n == 0 {
		i.d.interrupted = false
	}
}

// Failed implements Receiver.
func (interruption) Failed(uint64, *Failure) {}

// resumes reports whether interrupt has caused the error of a blocking request, and the request can go on.
func (d *Dedicated) resumes(to Receiver, reply []byte) bool {
	return d.interrupted && !d.unblocked && d.conn.mayLogIn() && servererr.OfReply(reply) == servererr.UnblockedByClient && restOf(to) != nil
}

// resume logs in, and sends the rest of an interrupted request.
func (d *Dedicated) resume(to Receiver, seq uint64, mayWrite bool) {
	request, maxWait := to.(Resumer).Rest()
	d.interrupted = false
	d.conn.logInAgain()
	d.SendBlocking(to, seq, request, mayWrite, maxWait)
}

// restOf returns the request of Resumer.Rest, or nil.
func restOf(to Receiver) (request []byte) {
	if r, ok := to.(Resumer); ok {
		request, _ = r.Rest()
	}
	return request
}
