package backend

import (
	"slices"
	"sync/atomic"
	"time"
)

// overdue counts the overdue writes to a server, on all loops. A write is overdue if its reply is late and its connection is
// still open. The server may execute it at any time, also after the client has got the error UNCERTAIN (see witness.go),
// and could then overwrite a newer value. So Ringmain sends nothing else to the server while there are overdue writes. A
// write is no longer overdue when its reply has arrived, or when its connection is closed and every loop knows the pending
// kill.
//
// Two pools can use the same Redis server. An overdue write in one pool does not stop the other pool. So if another pool is
// connected to the server, Ringmain closes the connection of a late write at once, before the client gets the error. The write
// is then a pending kill, which all pools know. If the other pool connects later, its handshake fails while there are
// overdue writes.
//
// The zero value is ready to use. Any goroutine may call its methods.
type overdue struct{ writes atomic.Int32 }

func (o *overdue) any() bool { return o.writes.Load() != 0 }

// addOverdue counts the write e as overdue. It is called before the client gets the error UNCERTAIN. So when the client
// sends its next command, all loops already see the new count. If addOverdue returns false, e must not become overdue, and the
// caller must close the connection.
func (c *Conn) addOverdue(e *entry) bool {
	if c.server.opt.Unordered {
		return true
	}
	count := &c.server.opt.Fence.overdue.writes
	// Another loop may just be connecting another pool to the server. So count the write first: then either sharesProcess
	// finds this pool, or the handshake of this pool finds the write (see awaitsOverdue).
	count.Add(1)
	if c.server.sharesProcess(c.handshake.runID) {
		count.Add(-1)
		return false
	}
	e.overdue = true
	c.overdue++
	return true
}

// sharesProcess reports whether another pool is connected to the server process with this run id.
func (s *Server) sharesProcess(runID string) bool {
	return s.anyNeighbour(func(other *Server) bool {
		return other.opt.Facts.connected.Load() > 0 && other.opt.Facts.Process() == runID
	})
}

// countConnected changes whether the connection counts in Facts.connected.
func (c *Conn) countConnected(on bool) {
	if c.counted == on {
		return
	}
	c.counted = on
	if on {
		c.server.opt.Facts.connected.Add(1)
	} else {
		c.server.opt.Facts.connected.Add(-1)
	}
}

// awaitsOverdue reports whether there are overdue writes in other pools to the server process with this run id.
func (s *Server) awaitsOverdue(runID string) bool {
	return s.anyNeighbour(func(other *Server) bool {
		return other.opt.Fence.overdue.any() && other.opt.Facts.Process() == runID
	})
}

// anyNeighbour reports whether f returns true for a Server of this event loop that has another Fence.
func (s *Server) anyNeighbour(f func(*Server) bool) bool {
	return s.neighbours != nil && slices.ContainsFunc(*s.neighbours, func(other *Server) bool {
		return other.opt.Fence != s.opt.Fence && f(other)
	})
}

// reviewOverdue fails the overdue writes that have waited for Options.Slow, or all of them if the server is silent. It reports
// whether a client still waits for one.
func (c *Conn) reviewOverdue(now time.Duration, silent bool) (waiting bool) {
	var ended doubt
	for p := c.queue.head; p < c.queue.tail; p++ {
		switch e := c.queue.at(p); {
		case !e.overdue || e.to == nil || e.started:
		case silent || now >= c.givesUpAt(e)+c.server.opt.Slow:
			ended.requests = append(ended.requests, heldFailure{e.to, e.seq, c.late})
			e.to = nil
		default:
			waiting = true
		}
	}
	ended.end(false)
	return waiting
}

// overdueReplied is called when the reply to an overdue write has arrived. It reduces the number of overdue writes by one.
func (c *Conn) overdueReplied() {
	c.overdue--
	c.server.opt.Fence.overdue.writes.Add(-1)
}

// takeOverdue is called when the connection was closed. It returns the number of overdue writes on the connection, and
// resets this number to 0. The caller subtracts the result from the server's count when every loop knows the connection's
// pending kill.
func (c *Conn) takeOverdue() int32 {
	n := c.overdue
	c.overdue = 0
	return n
}
