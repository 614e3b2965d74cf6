package backend

import "time"

// A loop that has stood still has neither sent its output nor read its input, so that time says nothing about a server. A timer that
// fires late shows such a *stall*.

// minStall is the least delay of a timer that counts as a stall.
const minStall = 20 * time.Millisecond

// stallBefore returns for how long the loop has stood still, at least, if a timer for the time due fires at now. It is 0 for small
// delays.
func stallBefore(due, now time.Duration) time.Duration {
	if now-due < minStall {
		return 0
	}
	return now - due
}

// fire is the function of the timer. A stall counts towards no deadline. It may have begun before the timer was due, and before the
// requests were sent, so the server also gets a little more time. That happens only once in a row, so that a loop that is always late
// still notices a dead server.
func (d *deadlines) fire() {
	c := d.c
	now := c.server.loop.Elapsed()
	stall := stallBefore(d.at, now)
	if c.state == handshaking {
		c.handshake.deadline += min(stall, now-c.handshake.began)
	}
	if stall > 0 {
		d.skip(d.at, now)
	}
	if d.deferred = stall > 0 && !d.deferred && (c.queue.len() > 0 || c.state == handshaking); d.deferred {
		d.setTimer(now + c.server.opt.Request/silentPart)
		return
	}
	d.check()
}

// skip makes the connection's clock stand still from the time from until now, as far as it has not done so anyway. The requests that
// were added meanwhile keep their times.
func (d *deadlines) skip(from, now time.Duration) {
	from = max(from, d.stoodStill)
	q := &d.c.queue
	for p := q.tail; p > q.head && q.at(p-1).sent > from; p-- {
		e := q.at(p - 1)
		e.deadline -= e.sent - from
	}
	d.paused += now - from
	d.clockRead = min(now, d.clockRead+now-from)
}

// skip takes a stall out of the times by which the witness judges the server.
func (w *witness) skip(stall, now time.Duration) {
	later := func(t *time.Duration) { *t = min(now, *t+stall) }
	if w.heard > w.began {
		later(&w.heard)
	} else {
		later(&w.began)
	}
	later(&w.needed)
	for _, d := range w.doubts {
		d.stalled += stall
	}
}
