package backend

import (
	"slices"
	"time"

	"ringmain/internal/servererr"
)

const (
	// lateEcho is the time after which a barrier without an echo is sent again.
	lateEcho = 100 * time.Millisecond
	// minHold is the least time for which a reply may be held. It is enough to drop a dead replica.
	minHold = 5 * time.Second
	// maxGated is the size in bytes of the held input from which the connection is not read any more.
	maxGated = 1 << 20
	// keptGated is the size in bytes up to which a shared connection keeps its memory for held input.
	keptGated = 256 << 10
)

// passage is one connection's way through the gate. Positions are those of Conn.queue, and "up to" excludes the position itself.
type passage struct {
	id     uint64 // names the connection in barriers; 0 until it needs one
	echoes []echoPosition

	// The latest barrier: up to which position it confirms, when it was sent, and gate.subscriptions at that time.
	published     uint64
	publishedAt   time.Duration
	subscriptions uint64

	// afterWrites is the position behind the latest write.
	afterWrites uint64

	holds   bool   // Conn.held begins with a reply that may not pass yet
	arrived uint64 // the requests up to here have been executed, as the held input shows
	// In Elapsed time: when this reply was first held, and when it was last tried.
	since, tried time.Duration
	stalled      time.Duration // how long the loop has stood still since this reply was first held
	excused      time.Duration // the part of the hold that the replica's progress has made up for, see receipt
	lacking      *echoLink     // whose echo it waits for, or nil
	paused       bool          // see maxGated
	permitted    bool          // the permit was valid after the input arrived that is being passed on

	wants, watched bool // the connection is in gate.wanting, or in gate.holding

	delays delays
}

// echoPosition says up to which position a replica has executed the requests of a connection.
type echoPosition struct {
	link     *echoLink
	position uint64
	// The counter was raised behind the requests up to raised, and refused behind those up to refused.
	raised, refused uint64
}

// gated reports whether the connection's replies pass the gate.
func (c *Conn) gated() bool { return c.server.gate != nil && !c.control && c.pubSub == nil }

// needsEcho reports whether the reply to a request waits for the awaited replicas.
func (g *gate) needsEcho(e *entry) bool {
	return !e.internal && (e.mayWrite || !g.ReadsPass || g.s.opt.Reads == ReadsPrimary)
}

// enterGate is called for each request that is written to a ready connection of a Server with a gate.
func (c *Conn) enterGate(e *entry) {
	g := c.server.gate
	if c.passage.holds {
		c.deadlines.standStill(c.server.loop.Elapsed())
	}
	needsBarrier := len(g.links) > 0 && g.needsEcho(e) || g.Counter != "" && e.mayWrite && !e.keyless
	if needsBarrier && !e.blocking && c.gated() {
		g.want(c)
	}
}

// sendBarrier sends a barrier behind all pending requests. Nothing is executed behind a blocking request. But a reply that has
// arrived before it can be confirmed on any connection to the same process.
func (c *Conn) sendBarrier(g *gate) {
	p := &c.passage
	via, position := c, c.queue.tail
	if c.dedicated != nil && c.dedicated.Blocked() && p.arrived < position {
		if !p.holds {
			return
		}
		via = c.server.Conn(2, 0)
		position = p.arrived
	}
	if via.state != ready || via.transaction.open || via.handshake.runID != c.handshake.runID {
		return // a held reply asks again
	}
	if g.conns[p.id] != c {
		g.lastID++
		p.id = g.lastID
		g.conns[p.id] = c
	}
	p.published = position
	p.publishedAt = c.server.loop.Elapsed()
	p.subscriptions = g.subscriptions
	var buffer [48]byte
	if message := appendPlace(buffer[:0], p.id, position); c.mustRaise(g) {
		g.raise(via, message, p.holds && p.publishedAt-p.since >= lateEcho/2)
	} else {
		g.publish(via, message)
	}
}

// echoed is called when a replica has executed the requests up to a position. outcome is counterRaised, counterRefused or 0.
func (c *Conn) echoed(l *echoLink, position uint64, outcome byte) {
	p := &c.passage
	i := slices.IndexFunc(p.echoes, func(e echoPosition) bool { return e.link == l })
	if i < 0 {
		p.echoes = slices.DeleteFunc(p.echoes, func(e echoPosition) bool { return e.link.server.closed })
		i = len(p.echoes)
		p.echoes = append(p.echoes, echoPosition{link: l})
	}
	echo := &p.echoes[i]
	echo.position = max(echo.position, position)
	switch outcome {
	case counterRaised:
		echo.raised = max(echo.raised, position)
	case counterRefused:
		echo.refused = max(echo.refused, position)
	}
	c.retryHeld()
}

// lacking returns a link whose replica has not echoed the request at a position, or nil. If needsRaise is set, the echo must say that the
// counter was raised, and refused is set if it says the opposite.
func (c *Conn) lacking(position uint64, needsRaise bool) (lacking *echoLink, refused bool) {
	for _, l := range c.server.gate.links {
		var echo echoPosition
		if i := slices.IndexFunc(c.passage.echoes, func(e echoPosition) bool { return e.link == l }); i >= 0 {
			echo = c.passage.echoes[i]
		}
		if echo.position <= position || needsRaise && echo.raised <= position {
			return l, needsRaise && echo.refused > position
		}
	}
	return nil, false
}

// holdsReply is called with all input that has not been passed on. If it begins with a reply that may not pass yet, holdsReply
// keeps it, and returns true. A reply that has passed the gate stays safe, however long the rest of it takes.
func (c *Conn) holdsReply(b []byte) bool {
	begins := c.state == ready && !c.inReply && !c.inspection.active && b[0] != '>' && c.queue.len() > 0
	return begins && c.holdsReplies(b, c.queue.head)
}

// holdsReplies is holdsReply for the replies to all requests up to and including the position last.
func (c *Conn) holdsReplies(b []byte, last uint64) bool {
	passes, lacking := c.passes(b, last)
	if !passes && c.state == ready {
		c.holdAtGate(b, last+1, lacking)
	} else if passes {
		c.notePass(len(b))
	}
	return !passes
}

// passes reports whether the replies in b, up to and including the position last, may be passed on at this moment. lacking is a link
// whose echo they wait for, or nil. If they can never pass, the connection is closed.
func (c *Conn) passes(b []byte, last uint64) (passes bool, lacking *echoLink) {
	if !c.gated() {
		return true, nil
	}
	g, needsPermit := c.server.gate, false
	for position := c.queue.head; position <= last; position++ {
		e := c.queue.at(position)
		if e.internal || last == c.queue.head && !e.script && servererr.OfReply(b) == servererr.ProtocolError { // no echo follows that error
			continue
		}
		if e.blocking && position == c.queue.head && !c.inReply { // otherwise, b does not begin with its reply
			e.tookNothing = tookNothing(b)
			if c.dedicated.endsForDrain(e, b) {
				continue
			}
		}
		if e.mayWrite && g.RefusesWrites && !e.keyless {
			c.abort(g.lackOfCopies(), nil)
			return false, nil
		}
		if g.needsEcho(e) {
			needsRaise, refused := c.needsRaise(position, b), false
			if needsRaise && len(g.links) == 0 && position >= c.passage.published {
				g.raiseSoon()
			}
			if lacking, refused = c.lacking(position, needsRaise); refused {
				c.abort(reasonUncounted, nil)
				return false, nil
			}
		}
		if lacking != nil {
			return false, lacking
		}
		needsPermit = true
	}
	if needsPermit && !c.passage.permitted {
		c.passage.permitted = c.server.HasPermit()
	}
	return !needsPermit || c.passage.permitted, nil
}

// holdAtGate keeps the input b, which shows that the requests up to a position have been executed. lacking is as for passes.
func (c *Conn) holdAtGate(b []byte, arrived uint64, lacking *echoLink) {
	g, p, now := c.server.gate, &c.passage, c.server.loop.Elapsed()
	if p.arrived != arrived {
		p.arrived = arrived
		p.since, p.stalled, p.excused = now, 0, 0
	} else {
		p.stalled += stallBefore(p.tried+reviewInterval, now)
	}
	held := p.heldFor(now)
	if held >= c.holdLimit() {
		c.abort(reasonHeld(lacking), nil)
		return
	}
	if lacking != nil && held >= muteAfter {
		lacking.setMute(true)
		// An overdue write also keeps the controller from the server, which must store the drop of the replica.
		if c.overdue > 0 && (!lacking.subscribed || held >= 2*muteAfter) {
			c.abort(reasonHeld(lacking), nil)
			return
		}
	}
	c.keep(b)
	c.noteHold(lacking)
	p.holds, p.lacking = true, lacking
	p.tried = now
	if lacking != nil && held >= muteAfter/2 {
		lacking.askAboutReceipt()
	}
	c.deadlines.clock(now)
	if len(b) > maxGated {
		p.paused = true
		c.conn.Pause()
	}
	g.watch(c)
	switch {
	case lacking == nil || !lacking.subscribed:
	case p.published < arrived || p.subscriptions != g.subscriptions:
		g.want(c)
	case now-p.publishedAt >= lateEcho:
		lacking.probe()
		g.want(c)
	}
}

// heldFor returns the time of the present hold that counts towards its limits.
func (p *passage) heldFor(now time.Duration) time.Duration {
	return now - p.since - p.stalled - p.excused
}

// holdLimit returns how long a reply may be held. While a slow command runs, the server may execute no barrier.
func (c *Conn) holdLimit() time.Duration {
	opt := c.server.opt
	if opt.Facts.Slow() {
		return max(minHold, opt.Wait, opt.Slow)
	}
	return max(minHold, opt.Wait)
}

// reasonHeld returns the reason that errors give when a reply was held for too long.
func reasonHeld(lacking *echoLink) string {
	if lacking == nil {
		return ReasonNoPermit
	}
	return "got no confirmation from its replica " + lacking.replica.Address + " in time"
}

// retryHeld passes on the held replies as far as the gate allows.
func (c *Conn) retryHeld() {
	if c.passage.holds && c.state == ready {
		c.consume(nil)
	}
}

// endHold is called before held input is tried again. The time at the gate was no silence of the server, counts towards no deadline,
// and makes no command heavy.
func (c *Conn) endHold() {
	p, now := &c.passage, c.server.loop.Elapsed()
	p.holds = false
	c.deadlines.standStill(now)
	c.lastByte = now
	c.lastReply = min(now, max(c.lastReply, c.queue.at(c.queue.head).sent)+now-p.tried)
}

// readAgain ends the pause of holdAtGate once there is room.
func (c *Conn) readAgain() {
	if c.passage.holds && len(c.held) > maxGated {
		return
	}
	c.passage.paused = false
	if c.state == ready && (c.dedicated == nil || !c.dedicated.paused) {
		c.conn.Resume()
	}
}

// keepsHeld reports whether the empty buffer c.held is worth keeping, because nearly every reply needs it.
func (c *Conn) keepsHeld() bool {
	return c.server.gate != nil && c.dedicated == nil && cap(c.held) <= keptGated
}

// leaveGate is called when the pending requests fail. Echoes that are still under way then confirm nothing.
func (c *Conn) leaveGate() {
	p := &c.passage
	if g := c.server.gate; g != nil && g.conns[p.id] == c {
		delete(g.conns, p.id)
	}
	*p = passage{wants: p.wants, watched: p.watched}
}

// idle reports whether nothing but barriers is pending.
func (c *Conn) idle() bool {
	for position := c.queue.head; position < c.queue.tail; position++ {
		if !c.queue.at(position).barrier {
			return false
		}
	}
	return true
}
