package fairness

import "time"

// Some clients send a whole pipeline before they read the first reply. If Ringmain stopped reading from such a client
// because of the unread replies, Ringmain and the client would wait for each other forever. So when a client has read
// no replies for a while, the client counts as stuck, and Ringmain continues to read its requests until it has stored
// FreeBacklog bytes of them. Then the client waits for priority. One stuck client at a time has priority: its requests
// and replies may take up to limits.client_output.

const (
	// slowReaderCheckInterval is the time between two calls of checkSlowReaders.
	slowReaderCheckInterval = 25 * time.Millisecond
	// A client with unread replies is stuck if it has read nothing for stuckAfter. A client that reads slowly is not
	// stuck, and TCP is enough to slow it down.
	stuckAfter = 100 * time.Millisecond
	// If the client with priority neither sends nor reads anything for priorityIdle, it loses the priority.
	priorityIdle = time.Second
	// Inactive clients with unread replies are usually disconnected after timeouts.client_stall. For clients that wait
	// for priority, this limit is multiplied by priorityPatience, because it is Ringmain that keeps them waiting.
	priorityPatience = 10
)

// While Ringmain cannot execute a client's next commands yet, it reads up to MaxReadAhead bytes of them. If the client
// sends more, Ringmain stops reading. Then it does not notice at once if the client disconnects.
const MaxReadAhead = 1 << 20

// FreeBacklog returns how many bytes of requests Ringmain may read ahead from a client without priority.
func (l Limits) FreeBacklog() int { return min(MaxReadAhead, l.Output/4) }

// BacklogFull reports whether Ringmain must stop reading ahead. A stuck client that has priority may fill its backlog up to
// limits.client_output.
func (c *MemoryClient) BacklogFull(u Usage, limits Limits) bool {
	return u.Backlog > limits.FreeBacklog() && (!c.hasPriority || !c.stuck || u.Replies+u.Backlog >= limits.Output)
}

// slowReader is a session that waits for its client to read replies.
type slowReader struct {
	progress
	id int64 // of the client
}

// WatchSlowReader is called when a session waits for its client to read replies, and for nothing else. The loop
// then checks the session regularly until it can continue. id is the client's id.
func (l *MemoryLoop) WatchSlowReader(s Session, id int64) {
	c := s.Memory()
	if c.slowReader {
		return
	}
	c.slowReader = true
	l.slowReaders = append(l.slowReaders, slowReader{progress{s, s.Usage().Delivered, l.loop.Elapsed()}, id})
	if l.slowReaderTimer == nil {
		l.slowReaderTimer = l.loop.After(slowReaderCheckInterval, l.checkSlowReaders)
	}
}

// checkSlowReaders finds out which of the slow readers are stuck, and which client has priority. Then it reads more
// requests from stuck clients.
func (l *MemoryLoop) checkSlowReaders() {
	l.Publish() // other loops may have freed memory
	now := l.loop.Elapsed()
	kept := l.slowReaders[:0]
	for _, r := range l.slowReaders {
		if l.checkSlowReader(&r, now) {
			kept = append(kept, r)
		}
	}
	clear(l.slowReaders[len(kept):])
	l.slowReaders = kept
	l.slowReaderTimer = nil
	if len(kept) > 0 {
		l.slowReaderTimer = l.loop.After(slowReaderCheckInterval, l.checkSlowReaders)
	}
}

// checkSlowReader finds out whether a slow reader is stuck, and whether it keeps its priority. It returns false if the session no
// longer needs to be checked.
func (l *MemoryLoop) checkSlowReader(r *slowReader, now time.Duration) (again bool) {
	s, c, u := r.s, r.s.Memory(), r.s.Usage()
	if u.Delivered != r.delivered {
		r.delivered, r.deliveredAt = u.Delivered, now
	}
	c.stuck = !s.Gone() && u.Paused && now-r.deliveredAt >= stuckAfter
	if c.hasPriority && l.priorityEnds(r, u, now) {
		l.EndPriority(c, r.id)
	}
	if c.stuck {
		l.readFromStuck(r, u)
	}
	if s.Gone() || !s.Usage().Paused && !c.hasPriority { // readFromStuck may have ended the pause
		c.slowReader, c.stuck = false, false
		return false
	}
	return true
}

// priorityEnds is called for the client with priority. It reports whether the client no longer needs priority, or has
// neither read nor sent anything for priorityIdle.
func (l *MemoryLoop) priorityEnds(r *slowReader, u Usage, now time.Duration) bool {
	return r.s.Gone() || !u.Paused && u.Held() <= l.room || now-max(r.deliveredAt, u.LastInput, r.s.Memory().prioritySince) >= priorityIdle
}

// readFromStuck continues to read from a stuck client, as far as the limits allow.
func (l *MemoryLoop) readFromStuck(r *slowReader, u Usage) {
	s, c, limits := r.s, r.s.Memory(), l.owner.Limits()
	switch {
	case !u.MayReadAhead:
	case c.waitsForPriority(u, limits) && l.shared.takePriority(r.id):
		c.hasPriority = true
		if u.LastInput > c.prioritySince {
			c.prioritySince = l.loop.Elapsed()
		}
		s.ResumeInput() // execute the client's next commands: with priority, it can have more unread replies
		s.ReadAhead()
	case c.hasPriority || u.Backlog <= limits.FreeBacklog():
		// If Ringmain stopped reading because the backlog was full, there is room again by now.
		s.ReadAhead()
	}
}

// waitsForPriority reports whether the client is stuck, and its backlog already has more than FreeBacklog bytes.
func (c *MemoryClient) waitsForPriority(u Usage, limits Limits) bool {
	return c.stuck && !c.hasPriority && u.Backlog > limits.FreeBacklog()
}

// waitedForPriority returns how much of the client's inactivity does not count, because the client had to wait for priority. Meanwhile,
// Ringmain did not read its requests. After that, TCP can take just as long to resend packets that did not fit into the buffers.
func (c *MemoryClient) waitedForPriority(u Usage) time.Duration {
	return max(0, 2*(c.prioritySince-u.LastInput))
}

// EndPriority takes the priority from the client with this id, if it has it, so that another client can get it.
func (l *MemoryLoop) EndPriority(c *MemoryClient, id int64) {
	if c.hasPriority {
		c.hasPriority = false
		l.shared.endPriority(id)
	}
}
