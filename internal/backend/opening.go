package backend

import (
	"slices"
	"time"
)

// Thousands of clients can need a dedicated connection at once, as after a failover. If all were dialled together, all handshakes would
// be late together, and so would the health checks. So dedicated connections take *turns* at opening. All others dial at once.

// openings has the dedicated connections of a Server that are being opened, or wait for their turn.
type openings struct {
	running int // the connections between their dial and the end of their handshake
	// window is how many may be running. It shrinks while handshakes take much longer than the fastest, because they then only wait for
	// each other at the server. Both are 0 before the first handshake of a burst.
	window  int
	fastest time.Duration
	// progress is the Elapsed time at which a handshake was last completed.
	progress time.Duration
	// The connections that wait. New ones are not sorted yet, because their first request only follows. Those with a blocking request
	// come last: their clients expect to wait. The lists can have connections that have been closed.
	unsorted, urgent, blocked []*Dedicated
	scheduled                 bool // a timer will call grantTurns
}

// turn is the part of a dedicated connection in openings.
type turn uint8

const (
	noTurn turn = iota
	awaitsTurn
	hasTurn
)

// leastWindowPart is the part of Options.Openings below which the window never falls.
const leastWindowPart = 4

func (o *openings) anyWaiting() bool { return len(o.unsorted)+len(o.urgent)+len(o.blocked) > 0 }

// leastWindow returns the window at the beginning of a burst.
func (s *Server) leastWindow() int { return max(1, s.opt.Openings/leastWindowPart) }

// mayOpen reports whether another connection may be dialled now.
func (s *Server) mayOpen() bool {
	return s.openings.running < min(max(s.openings.window, s.leastWindow()), s.room.window())
}

// takeTurn reports whether the connection may dial now. If not, its method dial is called again later.
func (d *Dedicated) takeTurn() bool {
	s := d.conn.server
	switch o := &s.openings; {
	case s.opt.Openings == 0:
		return true
	case d.turn != noTurn:
	case !o.anyWaiting() && s.mayOpen():
		d.turn = hasTurn
		o.running++
	default:
		d.turn, d.queuedAt = awaitsTurn, s.loop.Elapsed()
		o.unsorted = append(o.unsorted, d)
		s.grantTurnsSoon()
	}
	return d.turn == hasTurn
}

// endTurn is called when the connection is not being opened any more, and no longer waits for that.
func (d *Dedicated) endTurn() {
	if s := d.conn.server; d.turn == hasTurn {
		s.openings.running--
		s.grantTurnsSoon()
	}
	d.turn = noTurn
}

// opened is called when a handshake has succeeded after the given time.
func (d *Dedicated) opened(took time.Duration) {
	s := d.conn.server
	o := &s.openings
	if o.window == 0 || took < o.fastest {
		o.fastest = took
	}
	o.window = max(o.window, s.leastWindow())
	if took > o.fastest+s.opt.Connect/silentPart {
		o.window--
	} else if o.window < s.opt.Openings {
		o.window++
	}
	o.window = max(o.window, 1)
	o.progress = s.loop.Elapsed()
	d.endTurn()
}

// grantTurnsSoon calls grantTurns from a timer, because the loop may be in the middle of a change.
func (s *Server) grantTurnsSoon() {
	switch o := &s.openings; {
	case o.anyWaiting() && !o.scheduled:
		o.scheduled = true
		s.loop.After(0, s.grantTurns)
	case !o.anyWaiting() && o.running == 0:
		o.window = 0
	}
}

// grantTurns dials as many waiting connections as the window allows.
func (s *Server) grantTurns() {
	o := &s.openings
	o.scheduled = false
	for _, d := range o.unsorted {
		if d.blocker() != nil {
			o.blocked = append(o.blocked, d)
		} else {
			o.urgent = append(o.urgent, d)
		}
	}
	o.unsorted = nil
	for len(o.urgent)+len(o.blocked) > 0 && s.mayOpen() {
		list := &o.urgent
		if len(o.urgent) == 0 {
			list = &o.blocked
		}
		d := (*list)[0]
		(*list)[0], *list = nil, (*list)[1:]
		d.grantTurn()
	}
	if len(o.urgent)+len(o.blocked) > 2*len(s.dedicated) { // while no turn ends, clients that come and go must not fill the memory
		isGone := func(d *Dedicated) bool { return d.turn != awaitsTurn }
		o.urgent, o.blocked = slices.DeleteFunc(o.urgent, isGone), slices.DeleteFunc(o.blocked, isGone)
	}
}

// grantTurn dials a connection that has waited. The wait counts towards no deadline.
func (d *Dedicated) grantTurn() {
	c, s := d.conn, d.conn.server
	switch {
	case d.turn != awaitsTurn:
	case s.lacksRoom() && d.lasts():
		d.lost(failures{notExecuted: s.room.refusal, unknown: s.room.refusal}, 0)
	default:
		d.turn = hasTurn
		s.openings.running++
		c.deadlines.standStill(s.loop.Elapsed())
		c.dial()
		c.deadlines.start()
	}
}

// reviewTurn replaces the check of the deadlines while the connection waits for its turn. It may wait for as long as others succeed.
func (d *Dedicated) reviewTurn(now time.Duration) {
	s := d.conn.server
	if end := max(d.queuedAt, s.openings.progress) + max(s.opt.Slow, s.opt.Wait); now < end {
		d.conn.deadlines.setTimer(end)
	} else {
		d.takeAway("accepts no new connections")
	}
}
