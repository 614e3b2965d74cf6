package backend

import (
	"slices"
	"time"

	"ringmain/internal/ioloop"
)

// Hold makes the method Admits refuse every request until Release is called.
func (s *Server) Hold() { s.held, s.queuedBound = true, s.opt.Queue+1 }

// Pause does the same as Hold, but each call needs a call of Resume. Changes of the servers call Pause, and rerouting calls Hold.
// If both happen at the same time, requests have to wait until Resume and Release were both called.
func (s *Server) Pause() { s.pauses, s.queuedBound = s.pauses+1, s.opt.Queue+1 }

// Resume ends the effect of one call of Pause.
func (s *Server) Resume() {
	if s.pauses--; s.pauses == 0 {
		s.wake()
	}
}

// Held reports whether requests must wait because of Hold, Pause or Rename, or for a permit. Before each request, a sender
// must call Admits or Held.
func (s *Server) Held() bool { return s.held || s.pauses > 0 || s.renaming > 0 || s.awaitsPermit() }

// Release ends the effect of Hold.
func (s *Server) Release() {
	if s.held {
		s.held = false
		s.wake()
	}
}

// AllDatabases stands for all databases of a server.
const AllDatabases = -1

// drain is the state of a call of Server.Drain.
type drain struct {
	s         *Server
	remaining int          // the number of connections that Drain waits for, plus 1 while Drain still counts them
	done      func()       // called when remaining is 0
	timer     ioloop.Timer // calls closeRest
	// dedicated has the dedicated connections that must be closed.
	dedicated []*Dedicated
	limit     time.Duration // see drainDedicated
	// In Elapsed time: when the drain began, when the timer is due, and when a part was last done.
	began, due, progress time.Duration
}

// maxDrain is the longest time for a drain that keeps making progress, in multiples of its limit.
const maxDrain = 10

// reasonKeysMoved is the reason that errors give when a connection was closed because its keys have moved.
const reasonKeysMoved = "no longer serves these keys"

// Drain waits for all requests that were already sent to the given database, or to AllDatabases. Then it calls done,
// sometimes before Drain itself returns. Drain no longer waits for a request when the server has answered it, or when
// its connection was closed and has become a pending kill. Drain ends blocking requests with an error. It closes each
// dedicated connection as soon as nothing is pending on it, or after Options.Request. Blocked ones can get longer, see closeRest.
//
// Drain does not prevent new requests. Call Hold for this.
func (s *Server) Drain(database int, done func()) { s.DrainUnless(nil, database, done) }

// DrainUnless is Drain, except that it neither ends nor waits for the blocking requests and watches that stay.
func (s *Server) DrainUnless(stays Stays, database int, done func()) {
	d := &drain{s: s, remaining: 1, done: done}
	for _, c := range s.conns {
		switch {
		case !inDatabase(c, database):
		case c.state == closing: // wait until the method Closed has added the pending kill of c
			d.remaining++
			c.whenClosed(d.partDone)
		case c.queue.len() > 0:
			d.remaining++
			c.send(&entry{to: drainReceiver{d, c}, internal: true}, ping)
		}
	}
	d.drainDedicated(func(x *Dedicated) bool { return inDatabase(x.conn, database) && !x.stays(stays) }, s.opt.Request)
}

// If a connection to the given database is not ready, requests on it are still waiting to be sent. DropUnsent ends
// these requests with an error. Without DropUnsent, they would be sent later, when their keys have already moved.
func (s *Server) DropUnsent(database int) {
	f := s.failure(reasonKeysMoved)
	for _, c := range s.conns {
		if inDatabase(c, database) && c.awaitsHandshake() {
			c.backlog = nil
			c.failAll(failures{notExecuted: f, unknown: f}, 0)
		}
	}
	for _, d := range slices.Clone(s.dedicated) {
		if inDatabase(d.conn, database) && d.conn.awaitsHandshake() {
			d.closeDrained()
		}
	}
}

// GiveUp is called when nobody waits for the requests to a database any more. None of them is sent later, or executed after a request
// to database 0 that follows the call of done. For that, a connection to another database is closed, and becomes a pending kill.
func (s *Server) GiveUp(database int, done func()) {
	s.DropUnsent(database)
	remaining := 1
	partDone := func() {
		if remaining--; remaining == 0 {
			done()
		}
	}
	for _, c := range s.conns {
		if database == 0 || !inDatabase(c, database) || c.queue.len() == 0 {
			continue
		}
		if c.abort("has not answered in time", nil); c.state == closing {
			remaining++
			c.whenClosed(partDone)
		}
	}
	partDone()
}

// awaitsHandshake reports whether the connection cannot send requests yet.
func (c *Conn) awaitsHandshake() bool {
	return c.state == waiting || c.state == dialling || c.state == handshaking
}

// DrainDedicated closes each dedicated connection as soon as nothing is pending on it. Shared connections stay open. It
// is called when keys have moved. For example, a session may watch one of these keys on its dedicated connection. The
// former server does not notice any more when this key changes.
func (s *Server) DrainDedicated() { s.DrainDedicatedUnless(nil) }

// DrainDedicatedUnless is DrainDedicated, except for the connections with a blocking request or a watch that stays.
func (s *Server) DrainDedicatedUnless(stays Stays) {
	d := &drain{s: s, remaining: 1, done: func() {}}
	d.drainDedicated(func(x *Dedicated) bool { return inDatabase(x.conn, AllDatabases) && !x.stays(stays) }, s.opt.Request)
}

// DrainTracking is DrainDedicated for the connections with CLIENT TRACKING, whose clients then drop their cached keys.
func (s *Server) DrainTracking() {
	d := &drain{s: s, remaining: 1, done: func() {}}
	d.drainDedicated(func(x *Dedicated) bool { return x.tracks && inDatabase(x.conn, AllDatabases) }, s.opt.Request)
}

// drainDedicated closes each chosen dedicated connection as soon as nothing is pending on it, or after limit.
func (d *drain) drainDedicated(chosen func(*Dedicated) bool, limit time.Duration) {
	s := d.s
	for _, dedicated := range s.dedicated {
		if chosen(dedicated) {
			d.remaining++
			dedicated.drains = append(dedicated.drains, d)
			d.dedicated = append(d.dedicated, dedicated)
		}
	}
	d.limit, d.began = limit, s.loop.Elapsed()
	d.closeRestAfter(limit)
	for _, dedicated := range d.dedicated {
		dedicated.closeIfDrained()
	}
	d.partDone()
}

func inDatabase(c *Conn, database int) bool {
	return (database == AllDatabases || c.database == database) && c.state != stopped
}

// partDone is called once for each connection that Drain waits for, when nothing is pending on it any more. It is called
// once more when Drain has looked at all connections.
func (d *drain) partDone() {
	d.progress = d.s.loop.Elapsed()
	if d.remaining--; d.remaining == 0 {
		d.timer.Stop()
		d.done()
	}
}

func (d *drain) closeRestAfter(pause time.Duration) {
	d.due = d.s.loop.Elapsed() + pause
	d.timer = d.s.loop.After(pause, d.closeRest)
}

// closeRest closes the dedicated connections that are still open when the time is over. Unblocking thousands of clients can take longer,
// and closing the connection of one costs the client its own. So these get more time while others are still being finished, and after a
// stall of the loop.
func (d *drain) closeRest() {
	now, pause := d.s.loop.Elapsed(), d.limit/silentPart
	isBusy := now-d.progress < pause || stallBefore(d.due, now) > 0
	extends := isBusy && now-d.began < maxDrain*d.limit && slices.ContainsFunc(d.dedicated, (*Dedicated).blocks)
	if extends {
		d.closeRestAfter(pause)
	}
	for _, dedicated := range d.dedicated {
		if !extends || !dedicated.blocks() {
			dedicated.closeDrained()
		}
	}
}

// Draining reports whether the connection will be closed as soon as nothing is pending on it.
func (d *Dedicated) Draining() bool { return len(d.drains) > 0 }

// closeIfDrained closes a draining connection if nothing is pending on it. If a blocking request is pending,
// closeIfDrained ends this request with CLIENT UNBLOCK.
func (d *Dedicated) closeIfDrained() {
	switch {
	case !d.Draining():
	case d.conn.queue.len() == 0, d.turn == awaitsTurn && d.resumable():
		d.closeDrained()
	case d.Blocked():
		d.unblockForDrain()
	}
}

// unblockReceiver gets the reply to CLIENT UNBLOCK for a draining connection. This command is sent
// on another connection, so it may reach the server before the blocking request. In this case,
// unblockReceiver sends the command again.
type unblockReceiver struct{ d *Dedicated }

// unblockRetry is the pause before unblockReceiver sends the command again.
const unblockRetry = 10 * time.Millisecond

func (r unblockReceiver) Reply(_ uint64, _ []byte, last bool) {
	if last && r.d.Blocked() {
		r.d.conn.server.loop.After(unblockRetry, r.d.closeIfDrained)
	}
}

// Failed implements Receiver. A permit may be back soon. After other failures, closeRest will close the connection.
func (r unblockReceiver) Failed(uint64, *Failure) {
	if s := r.d.conn.server; s.awaitsPermit() {
		s.Wait(r)
	}
}

// Writable implements Waiter.
func (r unblockReceiver) Writable() {
	if r.d.Blocked() {
		r.d.conn.server.loop.After(0, r.d.closeIfDrained)
	}
}

// closeDrained is takeAway for a connection whose keys have moved.
func (d *Dedicated) closeDrained() { d.takeAway(reasonKeysMoved) }

// takeAway closes the connection, and tells the session that uses it. If the connection is already closed, it does nothing.
func (d *Dedicated) takeAway(reason string) {
	c, h := d.conn, d.holder
	if c.state == stopped || c.state == closing { // in the second case, the loop will call Closed
		return
	}
	d.close(reason)
	if h != nil {
		h.Lost(d)
	}
}

// To notice when all requests on a connection are answered, Drain sends a PING after them. drainReceiver gets the reply
// to this PING.
type drainReceiver struct {
	d *drain
	c *Conn
}

// endsDrain reports whether e is that PING.
func (e *entry) endsDrain() bool {
	_, is := e.to.(drainReceiver)
	return is
}

func (r drainReceiver) Reply(_ uint64, _ []byte, last bool) {
	if last {
		r.d.partDone()
	}
}

// Failed implements Receiver. The server may still execute the requests that were sent before the PING, so Failed closes
// the connection. The connection then becomes a pending kill.
func (r drainReceiver) Failed(uint64, *Failure) {
	r.c.abort(reasonKeysMoved, nil)
	r.c.whenClosed(r.d.partDone)
}

// whenClosed usually calls f at once. But if the connection was aborted in this iteration of the loop, the method
// Closed will call f after it has added the pending kill for the connection.
func (c *Conn) whenClosed(f func()) {
	if c.state == closing {
		c.onClosed = append(c.onClosed, f)
	} else {
		f()
	}
}

// runOnClosed calls the functions that were passed to whenClosed.
func (c *Conn) runOnClosed() {
	calls := c.onClosed
	c.onClosed = nil
	for _, f := range calls {
		f()
	}
}
