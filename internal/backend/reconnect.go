package backend

import (
	"errors"
	"time"

	"ringmain/internal/ioloop"
)

// Backoff says how long Ringmain waits before it tries to connect again. The pause is Min after the first failure. With
// each further failure, it doubles, up to Max. Each pause is shortened at random by up to half, so that many proxies do
// not reconnect at the same moment. If a connection is lost soon after it became ready (within Max), this counts as a
// failure, too. So Ringmain also pauses if a server accepts connections but closes them at once.
type Backoff struct{ Min, Max time.Duration }

const (
	minBackoff = 50 * time.Millisecond
	maxBackoff = time.Second
)

func (o *Options) backoff() Backoff {
	if o.Backoff == (Backoff{}) {
		return Backoff{minBackoff, maxBackoff}
	}
	return o.Backoff
}

// attemptFailed is called when Ringmain could not connect, or when the handshake has failed.
func (c *Conn) attemptFailed(reason string, cause error) {
	s := c.server
	if c.index == spareIndex { // only a spare connection has failed; the shared connection still works
		s.opt.Log.Debug("no spare connection: server "+reason, "pool", s.opt.Pool, "node", s.name, causeOf(cause))
		c.endSpare()
		return
	}
	c.attempts++
	kind := reason
	if errors.Is(cause, ioloop.ErrTLS) {
		kind += " by TLS" // so isNew is also true if Ringmain has only logged other reasons why the server is unreachable
	}
	isNew := c.atCurrentAddress() && c.problem != kind && s.opt.Facts.problems.isNew(kind)
	c.problem = kind
	c.failFast = s.connectFailure(c.attempt.address, reason, cause)
	if _, refused := cause.(refusedHandshake); refused || errors.Is(cause, errNoRoom) {
		cause = nil // the text in reason already contains the cause
	}
	s.opt.Log.Log(noContext, levelOf(isNew), "server "+reason, "pool", s.opt.Pool, "node", s.name,
		"address", c.attempt.address, causeOf(cause), "attempt", c.attempts)
	c.state = waiting
	c.failFast.Cause = cause
	c.backlog = nil
	errs := failures{notExecuted: c.failFast, unknown: c.failFast}
	if c.dedicated != nil {
		c.dedicated.lost(errs, 0)
		return
	}
	c.failAll(errs, 0)
	if c.pubSub != nil {
		c.pubSub.handler.Down(true)
	}
	c.reconnect()
	s.wake()
}

// reconnect schedules the next attempt to connect.
func (c *Conn) reconnect() {
	s := c.server
	if c.index == spareIndex {
		c.endSpare()
		return
	}
	if s.closed {
		c.state = stopped
		return
	}
	if c.attempt.address != s.address {
		c.resetBackoff()
	}
	backoff := s.opt.backoff()
	if readyFor := s.loop.Elapsed() - c.readySince; c.readySince != 0 && readyFor >= backoff.Max {
		c.attempts = 0
	} else if c.readySince != 0 { // lost soon after it became ready, which counts as a failure
		c.attempts++
	}
	c.readySince = 0
	c.state = waiting
	if c.attempts > 0 && c.failFast == nil {
		c.failFast = s.failure("is unreachable")
	}
	if wait := backoff.pauseAfter(c.attempts, s.opt.Rand); c.handshake.login.rejected {
		c.dialWithPassword(s.loop.Elapsed() + wait)
	} else {
		c.redial = s.loop.After(wait, c.dial)
	}
}

// pauseAfter returns the pause after the given number of failures in a row.
func (b Backoff) pauseAfter(failures int, random func() float64) time.Duration {
	if failures == 0 {
		return 0
	}
	d := b.Max
	if failures < 10 {
		d = min(b.Max, b.Min<<(failures-1))
	}
	return d - time.Duration(float64(d)*random()/2)
}
