package backend

import (
	"slices"
	"time"
)

// While a large reply arrives on a connection, all later replies must wait. If packets of a connection are lost, all
// its replies must wait, too. In both cases, a spare connection replaces the shared connection. Some clients still wait
// for replies on the former shared connection, and continue to use it. When all these replies have arrived, the former
// shared connection becomes a spare connection.

// LargeReply is the usual value of Options.LargeReply.
const LargeReply = 1 << 20

const (
	// Conn.index is spareIndex for spare connections, and for former shared connections with pending requests.
	spareIndex = -1
	// spareRetry is the pause after a failed attempt to open a spare connection.
	spareRetry = maxBackoff
	// If requests are pending on a shared connection, but nothing arrives for the time Options.Request / silentPart, a
	// spare connection replaces this connection.
	silentPart = 4
)

// CountSwitches allows the Server to use spare connections. Each time a spare connection replaces the shared connection,
// the Server increases *n. All Servers of an event loop can use the same counter. When *n has changed, the callers of Send
// must keep the requests of each client in order: while a request of a client is pending on the former shared connection,
// the client's next requests must not use the new one (see Switching).
func (s *Server) CountSwitches(n *uint32) { s.switches = n }

// Switching reports whether requests are still pending on a former shared connection. Such a connection has the index
// spareIndex.
func (s *Server) Switching() bool {
	return slices.ContainsFunc(s.conns, func(c *Conn) bool { return c.index == spareIndex && c.hasClientRequests() })
}

// hasSpares reports whether a spare connection can replace this connection.
func (c *Conn) hasSpares() bool {
	s := c.server
	return s.switches != nil && s.opt.Spares > 0 && c.index == 0 && c.dedicated == nil && !c.control && c.pubSub == nil
}

// crowded reports whether new requests on this connection would have to wait, because a large reply is arriving, or
// because the connection is silent.
func (c *Conn) crowded() bool {
	switch {
	case c.state != ready || c.queue.len() == 0:
		return false
	case c.queue.at(c.queue.head).started && c.arrived+c.framer.Left() >= c.server.opt.LargeReply:
		return true
	}
	return c.server.loop.Elapsed() >= c.silentSince()+c.server.opt.Request/silentPart
}

// silentSince returns the time at which Ringmain began to wait for the next bytes from the server. Call it only while a
// request is pending.
func (c *Conn) silentSince() time.Duration { return max(c.lastByte, c.queue.at(c.queue.head).sent) }

// silentAt returns when Ringmain must check again whether the connection has been silent for too long.
func (c *Conn) silentAt() time.Duration {
	now, pause := c.server.loop.Elapsed(), c.server.opt.silenceCheck()
	if !c.hasSpares() && (!c.confirms() || c.queue.at(c.queue.head).blocking) {
		return now + maxCheckInterval
	}
	if at := c.silentSince() + pause; at > now {
		return at
	}
	return now + pause
}

// If the shared connection c is crowded, relieve replaces it with a spare connection. If no spare connection is ready,
// relieve only opens one, and is called again when this connection is ready. So no client uses a new connection before the
// server has answered on it.
func (c *Conn) relieve() {
	s := c.server
	if !c.hasSpares() || !c.crowded() {
		return
	}
	spares := 0
	for _, other := range s.conns {
		if other.index != spareIndex || other.protocol != c.protocol || other.database != c.database {
			continue
		}
		switch {
		case other.state != ready: // open no other one, because this spare connection will soon be ready, or has just failed
			return
		case other.handshake.runID != c.handshake.runID: // the address leads to another server now; the health checks will find out
			s.suspect(false)
			other.endSpare()
			return
		case other.failFast == nil && !other.hasClientRequests() && !other.crowded():
			c.index, other.index = spareIndex, 0
			*s.switches++
			s.nextSpare = 0
			other.deadlines.start()
			if c.Silent() {
				s.wake()
			}
			return
		}
		spares++
	}
	if now := s.loop.Elapsed(); spares < s.opt.Spares && now >= s.nextSpare {
		s.nextSpare = now + spareRetry
		spare := newConn(s, c.protocol, c.database)
		spare.index = spareIndex
		s.conns = append(s.conns, spare)
		spare.dial()
	}
}

// hasLateWrite reports whether the reply to a write on a former shared connection is late. If so, the caller closes this
// connection. New requests are not affected, because they already use the new shared connection. All loops know the
// pending kill before the client gets the error for its write, so Ringmain can use the server without interruption.
func (c *Conn) hasLateWrite(now time.Duration) bool {
	for p := c.queue.head; p < c.queue.tail; p++ {
		if e := c.queue.at(p); e.overdue || e.mayWrite && e.to != nil && !e.started && c.givesUpAt(e) <= now {
			return true
		}
	}
	return false
}

// spareReady is called when a new spare connection is ready. If the shared connection is still crowded, the spare
// connection replaces it.
func (c *Conn) spareReady() { c.server.conn(c.protocol, c.database, 0).relieve() }

// endSpare closes a spare connection and removes it from the server's list.
func (c *Conn) endSpare() {
	c.stop(reasonStopping)
	c.server.conns = slices.DeleteFunc(slices.Clone(c.server.conns), func(other *Conn) bool { return other == c })
	c.server.wake()
}

// unused reports whether nobody uses the connection now. Ringmain keeps such a connection open for some time, to use it
// again.
func (c *Conn) unused() bool {
	return c.dedicated != nil && c.dedicated.holder == nil || c.index == spareIndex && c.queue.len() == 0
}

// closeUnused closes an unused connection.
func (c *Conn) closeUnused() {
	if c.dedicated != nil {
		c.dedicated.Close()
	} else {
		c.endSpare()
	}
}
