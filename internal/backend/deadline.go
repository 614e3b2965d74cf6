package backend

import (
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
)

// maxCheckInterval is the longest time between two checks of a connection, even if its requests have no deadline.
const maxCheckInterval = 24 * time.Hour

// Requests must not time out just because the replies before them take long to transfer. So each connection has its own clock
// for deadlines. This clock stands still while replies arrive at fullRate (in bytes per second) or faster. While
// replies arrive more slowly, the clock runs, but more slowly than real time. Within a reply or request, minRate is enough.
const fullRate = 8 << 20

// deadlines finds the requests of a connection that get no reply in time. It has a single timer for all requests. The
// timer is set again when it has fired, or when a new request has an earlier deadline.
type deadlines struct {
	c     *Conn
	timer ioloop.Timer
	at    time.Duration // when the timer fires, in the loop's Elapsed time
	// The queue has ordinary requests and slow requests, which are checked separately. The fields ordinary and slow are
	// the positions at which the next check of each kind begins. If two requests are of the same kind, the later request
	// never has an earlier deadline.
	ordinary, slow uint64
	// paused is the total time for which the connection's clock stood still, as for large transfers. Deadlines are
	// times on this clock. The clock shows the loop's Elapsed time minus paused.
	paused time.Duration
	// clockRead is the Elapsed time when Ringmain last set a deadline or last increased the total in paused. When large
	// replies arrive, paused grows by at most the time since clockRead. Otherwise, the clock could go back, and a later
	// request could get an earlier deadline.
	clockRead time.Duration
	// stoodStill is the Elapsed time of the latest call of standStill.
	stoodStill time.Duration
	deferred   bool // the latest check was put off after a stall, see fire
}

// clock returns the time on the connection's clock. The caller uses it to compute the deadline of a new request.
func (d *deadlines) clock(now time.Duration) time.Duration {
	d.clockRead = now
	return now - d.paused
}

// received is called when n bytes have arrived. It makes the connection's clock stand still for as long as n bytes take
// at fullRate, but no longer than the time since clockRead. If n is small, it does nothing.
func (d *deadlines) received(now time.Duration, n int) {
	if n < fullRate/1000 {
		return
	}
	if passed := now - d.clockRead; passed > 0 {
		d.paused += min(passed, time.Duration(n)*time.Second/fullRate)
		d.clockRead = now
	}
}

// standStill makes the connection's clock show the same time as at clockRead, as if it had stood still since then.
func (d *deadlines) standStill(now time.Duration) {
	d.paused += now - d.clockRead
	d.clockRead, d.stoodStill = now, now
}

// loopTime converts a time on the connection's clock to the loop's Elapsed time. If more large replies arrive, the
// clock stands still again, and reaches the given time later than loopTime says.
func (d *deadlines) loopTime(at time.Duration) time.Duration { return at + d.paused }

func (d *deadlines) init(c *Conn) { d.c = c }

// start checks the requests, and sets the timer for the next check.
func (d *deadlines) start() {
	d.stop()
	d.deferred = false
	d.check()
}

func (d *deadlines) stop() {
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}
}

func (d *deadlines) setTimer(at time.Duration) {
	d.stop()
	loop := d.c.server.loop
	now := loop.Elapsed()
	d.at = min(max(at, now), now+maxCheckInterval)
	d.timer = loop.After(d.at-now, d.fire)
}

// added is called for each new request. deadline is a time on the connection's clock.
func (d *deadlines) added(deadline time.Duration) {
	at := d.loopTime(deadline)
	if d.timer != nil && d.at <= min(at, d.clockRead+d.c.server.opt.silenceCheck()) {
		return // the timer fires early enough for this request, and to notice silence
	}
	if at = min(at, d.c.silentAt()); d.timer == nil || at < d.at {
		d.setTimer(at)
	}
}

// If requests are late, check ends them with an error. Then it sets the timer for the next check.
func (d *deadlines) check() {
	d.timer = nil
	c := d.c
	now := c.server.loop.Elapsed()
	switch c.state {
	case waiting, dialling, handshaking:
		if c.dedicated != nil && c.dedicated.turn == awaitsTurn && c.server.address != "" {
			c.dedicated.reviewTurn(now)
		} else {
			d.checkUnready(now)
		}
	case ready:
		if c.dedicated != nil && c.dedicated.paused {
			d.standStill(now)
			d.setTimer(now + c.server.opt.Request)
			return
		}
		if c.passage.holds || c.staging.withheld {
			d.standStill(now)
			d.setTimer(now + c.server.opt.Request/silentPart)
			return
		}
		c.reviewUpload(now)
		if c.index == spareIndex && c.hasLateWrite(now) {
			c.abort(reasonSilent, nil)
			return
		}
		c.shareSilence(now)
		if c.awaits() {
			c.reviewAwaited(now)
		}
		if c.state == ready {
			d.ordinary = d.expire(d.ordinary, false, now)
		}
		if c.state == ready {
			d.slow = d.expire(d.slow, true, now)
		}
		if c.state != ready {
			return
		}
		if d.silent(now) && c.givesUpAt(c.queue.at(c.queue.head)) <= now || c.overdue > 0 && c.confirms() && c.killable() && d.allLate() {
			d.markSilent()
			c.abort(reasonSilent, nil)
			return
		}
		c.askEarly(now)
		if c.unused() && now-c.lastByte >= c.server.opt.Facts.maxUnused() {
			c.closeUnused()
		} else {
			c.relieve()
		}
		if c.state == ready {
			d.setTimer(d.nextCheck(now))
		}
	}
}

// While the connection is not ready, all requests are still waiting to be sent, and check only calls checkUnready. As
// soon as one of these requests is late, checkUnready ends all of them with an error.
func (d *deadlines) checkUnready(now time.Duration) {
	c := d.c
	if c.state == handshaking && now >= c.handshake.deadline && !c.awaitsLateHandshake(now) {
		c.server.allowSlowerHandshakes(c.handshake.limit)
		c.abort("is unreachable", errHandshake)
		return
	}
	var first time.Duration // the earliest deadline; 0 if there is none
	if c.state == handshaking {
		first = c.handshake.deadline
	}
	for p := c.queue.head; p < c.queue.tail; p++ {
		e := c.queue.at(p)
		if e.blocking && c.state != waiting { // its time begins when it is sent, and the attempt has a limit of its own
			continue
		}
		if at := c.givesUpAt(e); first == 0 || at < first {
			first = at
		}
	}
	switch {
	case first == 0:
	case first > now:
		d.setTimer(first)
	case c.dedicated != nil && c.dedicated.tracks: // without its CLIENT TRACKING, the connection must not become ready
		c.dedicated.takeAway(reasonSilent)
	default:
		c.failUnsent()
		d.start()
	}
}

// failUnsent fails the requests that wait for the connection to become ready, and all further ones until it is.
func (c *Conn) failUnsent() {
	c.failFast = c.server.failure(reasonSilent)
	c.backlog = nil
	c.failAll(failures{notExecuted: c.failFast, unknown: c.failFast}, 0)
	c.server.wake()
}

// markSilent makes new requests fail at once, because the server does not answer.
func (d *deadlines) markSilent() {
	c := d.c
	if c.failFast != nil {
		return
	}
	s := c.server
	c.failFast = s.failure(reasonSilent)
	s.suspect(false)
	s.opt.Log.Warn("server does not answer in time", "pool", s.opt.Pool,
		"node", s.name, "address", s.address, "pending", c.queue.len())
	s.wake() // so that requests that wait for room in the queue fail at once
}

// expire ends late reads with an error, and makes late writes overdue. It only checks requests of one kind, ordinary or slow, and begins at the given
// position in the queue. It returns the position of the first request of this kind that is not late. If a late write must not
// become overdue, expire closes the connection instead.
func (d *deadlines) expire(position uint64, slow bool, now time.Duration) uint64 {
	c := d.c
	var errs failures
	for position = max(position, c.queue.head); position < c.queue.tail; position++ {
		e := c.queue.at(position)
		if e.slow != slow || e.blocking {
			continue // another kind of request
		}
		if e.to == nil || e.overdue || e.started {
			continue // this request was late before, or its reply is arriving
		}
		if c.givesUpAt(e) > now {
			break
		}
		if errs.notExecuted == nil {
			errs = c.server.lateFailures(c.timeout(e) + c.grace(e))
		}
		c.server.stats.Errors[metric.ErrorDeadline]++
		if c.server.opt.Reroutes && c.awaits() {
			c.exhaust()
		}
		if e.mayWrite && !c.addOverdue(e) {
			c.abort(errs.unknown.Reason, nil)
			break
		}
		c.uncountSlow(e)
		d.markSilent()
		if e.overdue && c.confirms() {
			c.late = errs.unknown
			c.server.witnessAt(c.attempt.address).connect()
			continue
		}
		c.countUnanswered(e)
		to, seq, f := e.to, e.seq, errs.errorFor(e)
		e.to = nil
		to.Failed(seq, f)
	}
	return position
}

// allLate reports whether closing the connection would take a reply from no request that is still in time. Call it after
// expire.
func (d *deadlines) allLate() bool {
	q := &d.c.queue
	return d.ordinary == q.tail && d.slow == q.tail && !q.at(q.head).started
}

// silent reports whether two things are true: the oldest pending request is late, and the server has sent nothing at all
// during the timeout of this request.
func (d *deadlines) silent(now time.Duration) bool {
	c := d.c
	if c.queue.len() == 0 {
		return false
	}
	e := c.queue.at(c.queue.head)
	return d.loopTime(e.deadline) <= now && now-c.lastByte >= c.timeout(e)
}

// nextCheck returns the time of the next check.
func (d *deadlines) nextCheck(now time.Duration) time.Duration {
	c := d.c
	if c.queue.len() == 0 {
		return d.checkIdle(now)
	}
	head := c.queue.at(c.queue.head)
	at := d.loopTime(head.deadline)
	if at <= now { // the request is late, but the server is still sending other replies
		at = c.lastByte + c.timeout(head)
	}
	if at <= now { // the request is awaited
		at = now + c.server.opt.Request/silentPart
	}
	for _, p := range []uint64{d.ordinary, d.slow} {
		if p = max(p, c.queue.head); p < c.queue.tail {
			if t := c.givesUpAt(c.queue.at(p)); t > now && t < at {
				at = t
			}
		}
	}
	return min(at, c.silentAt(), now+c.server.opt.Facts.pingInterval()) // after pingInterval, checkIdle may have to send a PING
}

// checkIdle sends a PING on an idle connection if one is due, and returns the time of the next check.
func (d *deadlines) checkIdle(now time.Duration) time.Duration {
	c := d.c
	pause := c.server.opt.Facts.pingInterval()
	switch {
	case c.pubSub != nil:
		pause = min(pause, pubSubPing)
	case c.unused():
		pause = c.server.opt.Facts.maxUnused() // after this time, the connection is closed without a PING
	}
	if due := c.lastByte + pause; due > now {
		return due
	}
	if c.failFast == nil {
		c.send(&entry{to: discard{}, internal: true, slow: c.pubSub != nil}, ping)
	}
	return now + min(pause, c.server.opt.Request)
}

// reasonSilent is the reason that errors give if the server has not replied in time.
const reasonSilent = "does not answer"

var ping = []byte("*1\r\n$4\r\nPING\r\n")

// discard is a Receiver that ignores the reply.
type discard struct{}

func (discard) Reply(uint64, []byte, bool) {}
func (discard) Failed(uint64, *Failure)    {}

// timeout returns how long Ringmain waits for the reply to a request.
func (c *Conn) timeout(e *entry) time.Duration {
	if e.blocking {
		return c.dedicated.wait + c.server.opt.Request
	}
	if e.slow {
		return c.server.opt.Slow
	}
	return c.server.opt.Request
}
