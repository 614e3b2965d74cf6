package backend

import (
	"time"

	"ringmain/internal/metric"
)

// Waits are found on request, from state that connections keep anyway, so commands pay nothing for them.

// TimedWaiter is a Waiter that Server.Waits counts. Sessions are not, because their loop counts them.
type TimedWaiter interface {
	Waiter
	// WaitsSince returns when its command first had to wait, in the loop's Elapsed time.
	WaitsSince() time.Duration
}

// Obstacle returns why new requests must wait, or otherwise if neither the permit nor a hold is in their way.
func (s *Server) Obstacle(otherwise metric.WaitCause) metric.WaitCause {
	switch {
	case s.lacksPermit():
		return metric.WaitPermit
	case s.markedDown != nil:
		return metric.WaitDown
	case s.held || s.pauses > 0 || s.renaming > 0:
		return metric.WaitHeld
	}
	return otherwise
}

// lacksPermit is the opposite of permitted, without its effects on the iteration.
func (s *Server) lacksPermit() bool {
	return s.opt.Permit != nil && s.opt.Permit.Left() <= permitReserve
}

// Waits returns the long waits of the clients' requests that the Server and its Readers have accepted, and of each TimedWaiter.
func (s *Server) Waits() (waits metric.Waits) {
	now := s.loop.Elapsed()
	s.addPending(&waits, now)
	for _, reader := range s.Readers() {
		if reader != s {
			reader.addPending(&waits, now)
		}
	}
	for _, w := range s.witnesses {
		for _, d := range w.doubts {
			waits.Add(metric.Wait{Cause: metric.WaitReply, Commands: len(d.requests), Oldest: now - d.closed})
		}
	}
	if s.hasWaiters() {
		cause := s.Obstacle(metric.WaitQueue)
		for e := s.waiters.Front(); e != nil; e = e.Next() {
			if w, ok := e.Value.(TimedWaiter); ok {
				waits.Add(metric.Wait{Cause: cause, Commands: 1, Oldest: now - w.WaitsSince()})
			}
		}
	}
	return waits
}

func (s *Server) addPending(waits *metric.Waits, now time.Duration) {
	for _, c := range s.conns {
		waits.Add(c.pendingWait(now))
	}
	for _, d := range s.dedicated {
		waits.Add(d.conn.pendingWait(now))
	}
}

// pendingWait describes the requests that have waited for metric.LongWait. A blocking request only waits while its reply is held,
// and a reply that is arriving is no wait.
func (c *Conn) pendingWait(now time.Duration) (w metric.Wait) {
	p := &c.passage
	for position := c.queue.head; position < c.queue.tail; position++ {
		e := c.queue.at(position)
		since := e.sent
		switch {
		case e.internal || e.to == nil || e.started:
			continue
		case e.blocking && (!p.holds || position >= p.arrived):
			return c.withCause(w) // nothing behind it is executed, which is what its client has asked for
		case e.blocking:
			since = p.since
		}
		if now-since < metric.LongWait {
			break // later requests are younger
		}
		w.Commands++
		w.Oldest = max(w.Oldest, now-since)
	}
	return c.withCause(w)
}

// withCause completes the wait of the pending requests. They all wait for whatever the first one does.
func (c *Conn) withCause(w metric.Wait) metric.Wait {
	switch {
	case w.Commands == 0:
	case c.state != ready:
		w.Cause = metric.WaitDown
	case !c.passage.holds || !c.gated():
		w.Cause = metric.WaitReply
	default:
		w.Cause = metric.WaitPermit
		if l, _ := c.lacking(c.passage.arrived-1, false); l != nil && !c.server.lacksPermit() {
			w.Cause, w.Replica = metric.WaitReplica, l.replica.Address
		}
	}
	return w
}
