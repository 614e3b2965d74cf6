package backend

import (
	"slices"
	"time"

	"ringmain/internal/metric"
)

// This file divides the time of a reply between the primary and its replicas, for the metrics. The primary's part ends when the reply
// arrives. A replica's part begins when the primary's reply to the barrier arrives, because no echo is due before the primary has
// executed that. Both replies may be behind a held one, where nobody parses them. So a connection notes when held bytes arrive, and
// looks this up when it passes them on.

// delays is a connection's state for that. Times are the loop's Elapsed time.
type delays struct {
	received int64     // bytes of input so far
	arrivals []arrival // of the held input, the oldest first
	// The latest time in which the connection was not read, see maxGated.
	unreadFrom, unreadUntil time.Duration
	// held is how long the reply that is being passed on has been at the gate.
	held time.Duration
	// lacking is the link for which the latest hold has waited, or nil. It is the last one to echo.
	lacking *echoLink
	// inBarrier is set if the latest reply belonged to a barrier.
	inBarrier bool
}

// arrival says when the input has arrived that precedes the offset end, and follows the previous arrival.
type arrival struct {
	end int64
	at  time.Duration
}

// arrivalSteps bounds the list of arrivals: input joins the latest one if it is later by less than this part of the whole hold.
const arrivalSteps = 32

// noteHold is called when all input that has not been passed on stays at the gate. lacking is as for passes.
func (c *Conn) noteHold(lacking *echoLink) {
	d, now := &c.passage.delays, c.server.loop.Elapsed()
	d.lacking = lacking
	if !c.passage.paused && len(c.held) > maxGated {
		d.unreadFrom = now
	}
	if n := len(d.arrivals); n > 0 {
		latest := &d.arrivals[n-1]
		if latest.end == d.received || now-latest.at <= (now-d.arrivals[0].at)/arrivalSteps {
			latest.end = d.received
			return
		}
	}
	d.arrivals = append(d.arrivals, arrival{d.received, now})
}

// notePass is called when the next reply passes the gate. rest is the size of the input from its beginning on.
func (c *Conn) notePass(rest int) {
	d, now := &c.passage.delays, c.server.loop.Elapsed()
	if c.passage.paused {
		d.unreadUntil = now
	}
	for len(d.arrivals) > 0 && d.arrivals[0].end <= d.received-int64(rest) {
		d.arrivals = slices.Delete(d.arrivals, 0, 1)
	}
	arrived := now
	if len(d.arrivals) > 0 {
		arrived = d.arrivals[0].at
	}
	d.held = now - arrived
	if sent := c.queue.at(c.queue.head).sent; sent < d.unreadUntil && arrived >= d.unreadUntil { // it may have been in the socket
		d.held += max(0, d.unreadUntil-max(d.unreadFrom, sent))
	}
}

// countDuration adds the request e, whose reply is complete, to the metrics.
func (c *Conn) countDuration(e *entry) {
	d, stats := &c.passage.delays, &c.server.stats
	switch {
	case e.barrier && !d.inBarrier: // the further ones are parts of the same transaction, or repeat it
		c.countEchoes()
	case !e.barrier && !e.blocking: // the duration of a blocking command says nothing about the server's speed
		stats.Duration.Observe(c.lastByte - e.sent)
		stats.Replies.Observe(c.lastByte - e.sent - d.held)
	}
	d.held, d.inBarrier = 0, e.barrier
}

// countEchoes counts a barrier for each awaited replica. Only the last one to echo has delayed the replies.
func (c *Conn) countEchoes() {
	if c.server.gate == nil {
		return
	}
	d := &c.passage.delays
	for _, l := range c.server.gate.links {
		if l == d.lacking {
			l.delay.Observe(d.held)
		} else {
			l.delay.Observe(0)
		}
	}
}

// replicaDelays returns a copy of the figures of the awaited replicas and of the Readers.
func (s *Server) replicaDelays() (list metric.Replicas) {
	if s.gate == nil {
		return nil
	}
	for _, l := range s.gate.links {
		list.Add(l.replica.Address, &l.delay)
	}
	for _, reader := range s.gate.readers {
		if reader != s {
			list.Add(reader.address, &reader.stats.Duration)
		}
	}
	return list
}
