package sentinel

import (
	"sync/atomic"
	"time"

	"ringmain/resp"
)

const (
	// minIdle is how long a client keeps its place after its last command.
	minIdle = time.Second
	// An eviction compares sampleSize clients that have no subscription, and looks for them among at most maxSearch.
	sampleSize = 16
	maxSearch  = 256
)

// Budget has the places for the clients of all Sentinel listeners of a process, and the counters for their INFO. Any goroutine may use it.
// Its functions must be set before the first client, and must not block.
type Budget struct {
	// NextID returns an id that is unique in the process. It is called for each client that gets a place.
	NextID func() int64
	// Full is called for each client that finds no free place. It is refused, or else replaces an idle one.
	Full func(refused bool)

	limit, taken                                  atomic.Int64
	accepted, rejected, evicted, commands, errors atomic.Int64
}

// SetLimit sets the number of places. A lower limit disconnects nobody.
func (b *Budget) SetLimit(n int) { b.limit.Store(int64(n)) }

// Limit returns the number of places.
func (b *Budget) Limit() int { return int(b.limit.Load()) }

// CountRefusal counts a client that gets no place.
func (b *Budget) CountRefusal() {
	b.rejected.Add(1)
	b.Full(true)
}

// take takes a free place, if there is one.
func (b *Budget) take() bool {
	for n := b.taken.Load(); n < b.limit.Load(); n = b.taken.Load() {
		if b.taken.CompareAndSwap(n, n+1) {
			return true
		}
	}
	return false
}

// findPlace gives a new client a free place, or that of an idle client. Otherwise, it refuses the client and returns false.
func (c *Client) findPlace() bool {
	if c.mustReplace || !c.budget.take() {
		idle := c.loop.idlest()
		if idle == nil {
			c.budget.CountRefusal()
			c.conn.Write([]byte("-" + resp.TextMaxClients + "\r\n"))
			c.End()
			return false
		}
		idle.hasPlace, idle.ended = false, true
		idle.conn.Abort() // an orderly close would hold the descriptor for another second
		c.budget.evicted.Add(1)
		c.budget.Full(false)
	}
	c.hasPlace = true
	c.state.ID = c.budget.NextID()
	c.budget.accepted.Add(1)
	return true
}

// idlest returns the client of a random sample that has been idle for longest, or nil if none has been for minIdle. Subscribers and
// clients that wait for a View are not idle.
func (l *Loop) idlest() (found *Client) {
	since, sampled, searched := l.events.Elapsed()-minIdle, 0, 0
	for c := range l.clients { // the order is random
		if c.hasPlace && c.subscriptions() == 0 && !c.awaitsView {
			sampled++
			if c.active <= since {
				found, since = c, c.active
			}
		}
		if searched++; sampled == sampleSize || searched == maxSearch {
			break
		}
	}
	return found
}
