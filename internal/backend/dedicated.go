package backend

import (
	"slices"
	"strconv"
	"time"

	"ringmain/resp"
)

// Holder is the session that uses a dedicated connection. Its methods are called on the loop.
type Holder interface {
	// Pushed is called with each push (RESP3). The bytes of b are only valid during the call.
	Pushed(d *Dedicated, b []byte)
	// Lost is called when d was closed. The pending reads on d have already failed; writes may fail later. The Holder must not
	// use d any more, and must not call d.Return.
	Lost(d *Dedicated)
}

// Dedicated is a connection that is reserved for one session. It is for commands that cannot use a shared connection:
// WATCH, blocking commands, and CLIENT TRACKING. When the connection is lost, it does not reconnect.
type Dedicated struct {
	conn   *Conn
	holder Holder // nil if no session uses the connection
	// If a blocking request is pending, wait is the longest time after which the server replies to it.
	wait time.Duration
	push []byte // the beginning of an incomplete push
	// paused is set between Pause and Resume.
	paused bool
	// stale is set if a CLIENT KILL had to be sent on this connection before any other command, but could not be sent.
	// From then on, Ringmain must not send anything on this connection.
	stale bool
	// drains has an element for each call of Server.Drain that waits until this connection is closed. If drains is not
	// empty, the connection is closed as soon as nothing is pending on it.
	drains []*drain
	// unblocked is set when Ringmain has sent a CLIENT UNBLOCK for this connection. The server may execute this command
	// late. By then, another session could have a blocking request on this connection, and the command would end this
	// request by mistake. So no other session gets this connection.
	unblocked bool
	// interrupted is like unblocked, for a CLIENT UNBLOCK of the method interrupt whose effect has not been seen.
	interrupted bool
	tracks      bool     // see Tracks
	watcher     Receiver // see SetWatcher
	inbox       *inbox   // nil, except after DedicatedWithInbox
	turn        turn
	queuedAt    time.Duration // the Elapsed time since which it awaits its turn
	hasFile     bool          // it counts in Options.Files
}

// NoTimeout is the argument maxWait of SendBlocking for requests without a timeout.
const NoTimeout time.Duration = 1 << 60

// maxPush limits the size of a push that arrives in several pieces. If a push is larger, the connection is closed.
const maxPush = 16 << 20

// Dedicated reserves a connection for h, with the given protocol version and database. If the connection is not ready yet,
// requests on it wait until its handshake is complete. If there are already too many dedicated connections, Dedicated
// returns nil, and NoneFree says why. The caller can then call Server.Wait, to be told when it can try again.
func (s *Server) Dedicated(protocol, database int, h Holder) *Dedicated {
	for i := len(s.free) - 1; i >= 0; i-- {
		d := s.free[i]
		if d.stale || d.conn.protocol != protocol || d.conn.database != database {
			continue
		}
		s.free = slices.Delete(s.free, i, i+1)
		d.holder = h
		return d
	}
	if !s.mayAdd(1) {
		return nil
	}
	d := s.addDedicated(protocol, database, h)
	if s.closed {
		d.conn.stop(reasonStopping)
	} else {
		d.conn.dial()
	}
	return d
}

// addDedicated returns a new connection that has not dialled yet. Call mayAdd first.
func (s *Server) addDedicated(protocol, database int, h Holder) *Dedicated {
	d := &Dedicated{conn: newConn(s, protocol, database), holder: h, hasFile: true}
	s.opt.Files.count(1)
	d.conn.dedicated = d
	s.dedicated = append(s.dedicated, d)
	return d
}

// DedicatedCount returns how many dedicated connections are in use, and how many are open.
func (s *Server) DedicatedCount() (inUse, open int) {
	return len(s.dedicated) - len(s.free), len(s.dedicated)
}

// Conn returns the connection itself, to send requests that do not block.
func (d *Dedicated) Conn() *Conn { return d.conn }

// Tracks marks the connection as one with CLIENT TRACKING, see Server.DrainTracking.
func (d *Dedicated) Tracks() { d.tracks = true }

// SendBlocking sends a blocking request, such as BLPOP. maxWait is the longest time for which the server blocks before
// it replies. If there is no reply, the request fails after maxWait plus the ordinary timeout. Send nothing else on the
// connection until the reply has arrived. The other arguments are the same as for Conn.Send.
func (d *Dedicated) SendBlocking(to Receiver, seq uint64, request []byte, mayWrite bool, maxWait time.Duration) {
	c := d.conn
	if f := c.Refusal(); f != nil {
		c.countRejected()
		to.Failed(seq, f)
		return
	}
	e := &entry{to: to, seq: seq, mayWrite: mayWrite, blocking: true}
	if c.server.gate != nil && c.refusesWrite(e, request) {
		return
	}
	d.wait = min(maxWait, NoTimeout)
	c.send(e, request)
}

// Pause stops reading the current reply. The session calls Pause if its client reads too slowly. The rest of the reply
// stays on the server, and the request does not time out until Resume is called.
func (d *Dedicated) Pause() {
	if d.conn.state == ready && !d.paused {
		d.paused = true
		d.conn.deadlines.clock(d.conn.server.loop.Elapsed()) // remember this time: Resume sets the clock back to it
		d.conn.conn.Pause()
	}
}

// Resume continues to read the reply after a call of Pause.
func (d *Dedicated) Resume() {
	if d.paused && d.conn.state == ready {
		d.conn.lastByte = d.conn.server.loop.Elapsed()
		d.conn.deadlines.standStill(d.conn.lastByte)
		d.conn.conn.Resume()
	}
	d.paused = false
}

// Return makes the connection available to other sessions, or closes it if they could not use it. The connection must
// have no transaction, no watched keys, and no tracking.
func (d *Dedicated) Return() {
	c, s := d.conn, d.conn.server
	idle := c.state == ready && c.failFast == nil && c.idle()
	if !idle || d.stale || d.unblocked || d.interrupted || d.Draining() || s.closed {
		d.Close()
		return
	}
	d.holder = nil
	d.watcher = nil
	s.free = append(s.free, d)
	s.wake()
}

// Close closes the connection. If requests of a client are pending on the connection, it becomes a pending kill.
func (d *Dedicated) Close() { d.close(reasonStopping) }

// close does the work of Close. Pending requests fail with an error that gives the reason.
func (d *Dedicated) close(reason string) {
	c := d.conn
	d.holder = nil
	if c.mayHaveSent() && c.hasClientRequests() {
		c.server.fenceOff(c.pendingKill(), c.takeOverdue())
	}
	c.stop(reason)
	c.server.removeDedicated(d)
	c.server.wake()
}

// hasClientRequests reports whether any request of a client is pending. Requests from Ringmain itself, such as PING, do
// not count.
func (c *Conn) hasClientRequests() bool {
	for p := c.queue.head; p < c.queue.tail; p++ {
		if !c.queue.at(p).internal {
			return true
		}
	}
	return false
}

// ended gives back what a connection has taken that is closed for good.
func (d *Dedicated) ended() {
	d.endTurn()
	if d.hasFile {
		d.hasFile = false
		d.conn.server.opt.Files.count(-1)
	}
}

// removeDedicated removes a closed connection from the server's lists.
func (s *Server) removeDedicated(d *Dedicated) {
	same := func(other *Dedicated) bool { return other == d }
	s.dedicated = slices.DeleteFunc(s.dedicated, same)
	s.free = slices.DeleteFunc(s.free, same)
	if d.inbox != nil {
		d.inbox.own.Close()
	}
	drains := d.drains
	d.drains = nil
	for _, drain := range drains {
		drain.partDone()
	}
}

// lost is called when the connection was lost, or could not be opened. acceptedBytes is the number of bytes that the
// kernel has accepted, see failAll.
func (d *Dedicated) lost(errs failures, acceptedBytes uint64) {
	c := d.conn
	c.state = stopped
	c.deadlines.stop()
	d.ended()
	c.server.removeDedicated(d)
	c.failAll(errs, acceptedBytes)
	if h := d.holder; h != nil {
		d.holder = nil
		h.Lost(d)
	}
	c.server.wake()
}

// pushPiece adds a piece of a push, and passes the push on when it is complete.
func (d *Dedicated) pushPiece(b []byte, last bool) {
	switch {
	case d.holder == nil:
	case last && len(d.push) == 0:
		d.holder.Pushed(d, b)
	case len(d.push)+len(b) > maxPush:
		d.conn.abort("sent a push that is too large", nil)
	default:
		if d.push = append(d.push, b...); last {
			whole := d.push
			d.push = nil
			d.holder.Pushed(d, whole)
		}
	}
}

// addPendingKill sends the CLIENT KILL for k on this connection, before any further request. If the connection is unused,
// or if a blocking request is pending on it, addPendingKill marks it as stale instead, so that nothing more is sent on it.
func (d *Dedicated) addPendingKill(k pendingKill) {
	c := d.conn
	switch {
	case c.state != ready: // the connection's handshake will send the CLIENT KILL
	case d.holder == nil || d.blocks():
		d.stale = true
	case c.handshake.runID == k.runID && c.handshake.id != k.id: // k is a different connection to the same process
		c.send(&entry{to: &killReceiver{s: c.server, c: c, k: k}, internal: true}, killRequest(k))
	}
}

// Stale reports whether nothing more can be sent on the connection. The connection can become stale while a blocking
// request is pending, so call Stale after each blocking request.
func (d *Dedicated) Stale() bool { return d.stale }

// Blocked reports whether a blocking request is pending.
func (d *Dedicated) Blocked() bool {
	c := d.conn
	return c.state == ready && c.queue.len() > 0 && c.queue.at(c.queue.tail-1).blocking
}

// blocks is Blocked, but also true while a barrier follows the blocking request, whose reply is then held at the gate.
func (d *Dedicated) blocks() bool {
	c := d.conn
	return d.Blocked() || c.state == ready && c.passage.holds && c.queue.at(c.queue.head).blocking
}

// Unblocked reports whether Unblock was called.
func (d *Dedicated) Unblocked() bool { return d.unblocked }

// Unblock ends the pending blocking request with CLIENT UNBLOCK. reason is the last argument of this command, TIMEOUT
// or ERROR. The Receiver gets the reply to the CLIENT UNBLOCK.
func (d *Dedicated) Unblock(reason string, to Receiver) {
	d.unblocked = true
	id := strconv.FormatInt(d.conn.handshake.id, 10)
	d.conn.server.Conn(2, 0).Send(to, 0, resp.AppendCommand(nil, "CLIENT", "UNBLOCK", id, reason), false, false)
}
