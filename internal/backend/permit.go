package backend

import (
	"sync/atomic"
	"time"

	"ringmain/internal/ioloop"
)

// If several proxies reroute the keys of a pool, a proxy only sends commands to the servers of the pool while it has a
// valid Permit. Commands that were sent before it expired still get their replies. Any goroutine may use a Permit. The zero
// value has expired.
type Permit struct {
	// Clock replaces the function Clock, unless it is nil. It must be set before the permit is used.
	Clock          func() time.Duration
	until, awaited atomic.Int64
}

func (p *Permit) now() time.Duration {
	if p.Clock != nil {
		return p.Clock()
	}
	return Clock()
}

// Set makes the permit valid until the given time, measured by Clock.
func (p *Permit) Set(until time.Duration) { p.until.Store(int64(until)) }

// Await says what happens to new commands while the permit is not valid: they wait until the given time (see Server.Held),
// and fail from then on.
func (p *Permit) Await(until time.Duration) { p.awaited.Store(int64(until)) }

// Valid reports whether the proxy is allowed to send commands now.
func (p *Permit) Valid() bool { return int64(p.now()) < p.until.Load() }

// Left returns how much longer the permit is valid, or 0 if it has expired.
func (p *Permit) Left() time.Duration { return max(0, time.Duration(p.until.Load())-p.now()) }

// ReasonNoPermit is the reason that errors give when a permit has expired.
const ReasonNoPermit = "cannot be used: this proxy does not reach a majority of the pool's servers"

const (
	// permitReserve is the last part of a permit, in which no request is accepted any more. Without it, the permit would
	// often expire during an iteration, whose requests must then be withheld.
	permitReserve = 100 * time.Millisecond
	// permitPoll is how often a Server with waiting requests looks for a new permit.
	permitPoll = 10 * time.Millisecond
)

// permitUse is a Server's reading of the permit. It holds for a whole iteration of the loop, so a transaction is sent completely
// or not at all.
type permitUse struct {
	read    bool          // in this iteration
	good    bool          // requests are accepted
	awaited bool          // otherwise: they wait
	until   time.Duration // the end of the permit, by Clock
	plans   uint64        // Server.plans
	// sure is the loop's Elapsed time until which the permit is known to be good. It saves a system call in each iteration.
	sure time.Duration
	// users are the connections with clients' requests from this iteration.
	users []*Conn
	check func()       // Server.checkPermit, allocated once
	poll  ioloop.Timer // see awaitPermit
}

// HasPermit reports whether the permit, if one is needed, is valid at this very moment. It is for replies that need no request.
func (s *Server) HasPermit() bool { return s.opt.Permit == nil || s.opt.Permit.Valid() }

// permitted reports whether the permit, if one is needed, allows new requests in this iteration.
func (s *Server) permitted() bool { return s.opt.Permit == nil || s.permit.good || s.readPermit() }

func (s *Server) readPermit() bool {
	p := &s.permit
	if p.read {
		return p.good
	}
	until := time.Duration(s.opt.Permit.until.Load())
	if p.good = until >= p.until && s.loop.Elapsed() < p.sure; !p.good {
		now := s.opt.Permit.now()
		p.good, p.awaited, p.sure = now+permitReserve < until, int64(now) < s.opt.Permit.awaited.Load(), 0
	}
	p.read, p.until, p.plans = true, until, s.plans
	if p.check == nil {
		p.check = s.checkPermit
	}
	s.loop.AtEnd(p.check)
	return p.good
}

// awaitsPermit reports whether new requests must wait for a permit. They must then select their place again, because the next
// permit can be for another plan.
func (s *Server) awaitsPermit() bool {
	return !s.permitted() && s.permit.awaited && s.markedDown == nil
}

// awaitPermit wakes the waiters as soon as they need not wait for a permit any more.
func (s *Server) awaitPermit() {
	if s.permit.poll != nil {
		return
	}
	s.permit.poll = s.loop.After(permitPoll, func() {
		if s.permit.poll = nil; s.awaitsPermit() && s.hasWaiters() {
			s.awaitPermit()
		} else {
			s.wake()
		}
	})
}

// usePermit is called when clients' requests are written to a connection. The control connection and the connections for
// subscriptions need no permit.
func (c *Conn) usePermit() {
	if s := c.server; !c.usesPermit && !c.control && c.pubSub == nil && !c.staging.withheld {
		s.readPermit()
		c.usesPermit = true
		c.staging.active = !s.opt.FailAtOnce // Ringmain's own requests never outlast their lease
		s.permit.users = append(s.permit.users, c)
	}
}

// checkPermit runs right before the loop sends the requests of an iteration. If the process was suspended during the iteration,
// the permit may have expired. The requests are then withheld, even if there is a new permit: the keys may have moved before it.
func (s *Server) checkPermit() {
	p := &s.permit
	p.read, p.good = false, false
	s.queuedBound = s.opt.Queue + 1 // so that Admits reads the permit again
	if len(p.users) == 0 {
		return
	}
	left := p.until - s.opt.Permit.now()
	p.sure = s.loop.Elapsed() + left - permitReserve
	for _, c := range p.users {
		c.usesPermit = false
		switch {
		case c.state != ready:
		case left > 0:
			c.unstage()
		default:
			c.withhold(p)
		}
	}
	clear(p.users)
	p.users = p.users[:0]
}
