package backend

import (
	"sync/atomic"
	"time"
)

// If several proxies reroute the keys of a pool, a proxy only sends commands to the servers of the pool while it has a
// valid Permit. Any goroutine may use a Permit. The zero value has expired.
type Permit struct{ until atomic.Int64 }

// Set makes the permit valid until the given time, measured by Clock.
func (p *Permit) Set(until time.Duration) { p.until.Store(int64(until)) }

// Valid reports whether the proxy is allowed to send commands now.
func (p *Permit) Valid() bool { return int64(Clock()) < p.until.Load() }

// Left returns how much longer the permit is valid, or 0 if it has expired.
func (p *Permit) Left() time.Duration { return max(0, time.Duration(p.until.Load())-Clock()) }

// ReasonNoPermit is the reason that errors give when a permit has expired.
const ReasonNoPermit = "cannot be used: this proxy does not reach a majority of the pool's servers"

func (c *Conn) abortIfReady(reason string) {
	if c.state == ready {
		c.abort(reason, nil)
	}
}

// At the end of each iteration, the loop sends the requests of this iteration. If the process was suspended during the
// iteration, the permit may have expired. So checkPermitLater makes the loop check the permit right before it sends the
// requests. If the permit expires during the iteration, the requests are not sent, even if the permit is renewed in
// time for the check: the keys may have moved before the renewal.
func (s *Server) checkPermitLater() {
	if s.opt.Permit == nil || s.permitCheck {
		return
	}
	s.permitCheck = true
	until := time.Duration(s.opt.Permit.until.Load())
	s.loop.AtEnd(func() {
		s.permitCheck = false
		if Clock() < until {
			return
		}
		for _, c := range s.conns {
			c.abortIfReady(ReasonNoPermit)
		}
		for _, d := range s.dedicated {
			d.conn.abortIfReady(ReasonNoPermit)
		}
	})
}
