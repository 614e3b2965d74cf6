package proxy

import (
	"time"

	"ringmain/internal/ioloop"
	"ringmain/proxy/chunks"
)

// Some clients send a whole pipeline before they read the first reply. If Ringmain stopped reading from such a client
// because of the unread replies, Ringmain and the client would wait for each other forever. So when a client has read
// no replies for a while, the client counts as stuck, and Ringmain continues to read its requests until it has stored
// freeBacklog bytes of them. Then the client waits for priority. One stuck client at a time has priority: its requests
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

// schedule has the sessions and tasks that a loop continues in its next iteration. It also has the clients that the
// loop checks regularly, because they read too slowly.
type schedule struct {
	slowReaders     []slowReader
	slowReaderTimer ioloop.Timer
	// backlogs has the sessions that will continue with their backlog in the next iteration. There are two lists, which
	// runNext swaps each time: while it goes through one of them, sessions are added to the other.
	backlogs, otherBacklogs []*Session
	tasks                   []task
	nextTimer               ioloop.Timer
}

// backlog has requests that Ringmain has read from a client, but cannot execute yet. The last one may be incomplete.
type backlog struct {
	chunks.Queue
	listed bool // the session is in schedule.backlogs
	// starved is set if the backlog has no complete request, so the session needs more input.
	starved bool
}

// bytes returns how many bytes the backlog has. q may be nil.
func (q *backlog) bytes() int {
	if q == nil {
		return 0
	}
	return q.Len()
}

// slowReader is a session that waits for its client to read replies.
type slowReader struct {
	s           *Session
	delivered   uint64        // the result of Session.delivered at the last check
	deliveredAt time.Duration // when the field delivered last changed, by loop.Elapsed()
}

// blockedByOutput reports whether the session waits for its client to read replies, and for nothing else.
func (s *Session) blockedByOutput() bool {
	return s.waits.has(inputPaused) && !s.waits.has(forWritable) && !s.gone && !s.closing && s.replies.empty() && s.conn.Buffered() > ioloop.LowWater
}

// watchSlowReader adds the session to the slow readers if the session waits for its client to read replies. The loop
// then checks the session regularly until it can continue.
func (s *Session) watchSlowReader() {
	if s.slowReader || !s.blockedByOutput() {
		return
	}
	c := s.core
	s.slowReader = true
	c.slowReaders = append(c.slowReaders, slowReader{s, s.delivered(), c.loop.Elapsed()})
	if c.slowReaderTimer == nil {
		c.slowReaderTimer = c.loop.After(slowReaderCheckInterval, c.checkSlowReaders)
	}
}

// delivered returns how many bytes of replies Ringmain has passed to the kernel so far. Ringmain cannot tell how many
// of them the client has really read.
func (s *Session) delivered() uint64 { return s.output - uint64(s.conn.Buffered()) }

// checkSlowReaders finds out which of the slow readers are stuck, and which client has priority. Then it reads more
// requests from stuck clients.
func (c *Core) checkSlowReaders() {
	c.publishMemory() // other loops may have freed memory
	now := c.loop.Elapsed()
	kept := c.slowReaders[:0]
	for _, r := range c.slowReaders {
		if r.check(now) {
			kept = append(kept, r)
		}
	}
	clear(c.slowReaders[len(kept):])
	c.slowReaders = kept
	c.slowReaderTimer = nil
	if len(kept) > 0 {
		c.slowReaderTimer = c.loop.After(slowReaderCheckInterval, c.checkSlowReaders)
	}
}

// check finds out whether a slow reader is stuck, and whether it keeps its priority. It returns false if the session no
// longer needs to be checked.
func (r *slowReader) check(now time.Duration) (again bool) {
	s := r.s
	if delivered := s.delivered(); delivered != r.delivered {
		r.delivered, r.deliveredAt = delivered, now
	}
	s.stuck = !s.gone && s.waits.has(inputPaused) && now-r.deliveredAt >= stuckAfter
	if s.hasPriority && r.priorityEnds(now) {
		s.endPriority()
	}
	if s.stuck {
		s.readFromStuck()
	}
	if s.gone || !s.waits.has(inputPaused) && !s.hasPriority {
		s.slowReader, s.stuck = false, false
		return false
	}
	return true
}

// priorityEnds is called for the client with priority. It reports whether the client no longer needs priority, or has
// neither read nor sent anything for priorityIdle.
func (r *slowReader) priorityEnds(now time.Duration) bool {
	s := r.s
	return s.gone || !s.waits.has(inputPaused) && s.memoryHeld() <= s.core.room || now-max(r.deliveredAt, s.lastInput, s.prioritySince) >= priorityIdle
}

// readFromStuck continues to read from a stuck client, as far as the limits allow.
func (s *Session) readFromStuck() {
	switch {
	case !s.blockedByOutput() || s.access == noAccess:
	case s.backlog == nil:
		s.backlog = &backlog{}
		s.conn.Resume()
	case s.waitsForPriority() && s.core.Memory.takePriority(s.client.ID):
		s.hasPriority = true
		if s.lastInput > s.prioritySince {
			s.prioritySince = s.core.loop.Elapsed()
		}
		s.resumeInput() // execute the client's next commands: with priority, it can have more unread replies
		s.conn.Resume()
	case s.hasPriority || s.backlog.bytes() <= s.freeBacklog():
		// If Ringmain stopped reading because the backlog was full, there is room again by now.
		s.conn.Resume()
	}
}

// waitsForPriority reports whether the client is stuck, and its backlog already has more than freeBacklog bytes.
func (s *Session) waitsForPriority() bool {
	return s.stuck && !s.hasPriority && s.backlog.bytes() > s.freeBacklog()
}

// waitedForPriority returns how much of the client's inactivity does not count, because the client had to wait for priority. Meanwhile,
// Ringmain did not read its requests. After that, TCP can take just as long to resend packets that did not fit into the buffers.
func (s *Session) waitedForPriority() time.Duration { return max(0, 2*(s.prioritySince-s.lastInput)) }

// endPriority takes the priority from the client, so that another client can get it.
func (s *Session) endPriority() {
	s.hasPriority = false
	s.core.Memory.endPriority(s.client.ID)
}

// takePriority gives priority to the client with this id. It returns false if another client has priority, or if memory
// is short.
func (m *Memory) takePriority(id int64) bool {
	return int64(m.Held()) <= m.limit.Load()/2 && m.priority.CompareAndSwap(0, id)
}

// endPriority takes the priority from the client with this id, if it has the priority.
func (m *Memory) endPriority(id int64) { m.priority.CompareAndSwap(id, 0) }

// readAhead adds input to the backlog. If the session can execute commands now, it executes the oldest commands of the
// backlog. Otherwise, Ringmain stops reading from the client when the backlog is full. A stuck client that has priority
// may fill its backlog up to limits.client_output.
func (s *Session) readAhead(b []byte) {
	q := s.backlog
	q.Append(&s.core.chunks, b)
	s.core.watch(s)
	s.core.memoryGrew(len(b))
	if !s.waits.has(inputPaused|forReply) && !q.listed {
		s.serveBacklog()
		return
	}
	if q.Len() > s.freeBacklog() && (!s.hasPriority || !s.stuck || s.pendingOutput()+q.Len() >= s.core.Limits.ClientOutput) {
		s.conn.Pause()
	}
}

// freeBacklog returns how many bytes of requests Ringmain may read ahead from a client without priority.
func (s *Session) freeBacklog() int { return min(maxReadAhead, s.core.Limits.ClientOutput/4) }

// releaseBacklog frees the backlog of a closed session, and ends its priority.
func (s *Session) releaseBacklog() {
	if s.hasPriority {
		s.endPriority()
	}
	if s.backlog != nil {
		s.backlog.Release(&s.core.chunks)
		s.backlog = nil
	}
}

// serveBacklog executes requests from the backlog until the client's turn ends.
func (s *Session) serveBacklog() {
	s.backlog.starved = false
	for commands := 0; ; {
		n, more := s.serveFront()
		if s.gone || s.closing {
			return
		}
		if !more {
			break
		}
		if commands += n; commands >= maxTurnCommands {
			s.nextTurn()
			break
		}
	}
	if !s.waits.has(inputPaused) && s.backlog.bytes() <= s.freeBacklog() {
		s.conn.Resume()
	}
	if s.eof {
		s.closeIfDone()
	}
}

// serveFront executes requests from the first chunk of the backlog. It returns the number of these requests, and
// whether the session can continue with the next chunk at once.
func (s *Session) serveFront() (commands int, more bool) {
	q, p := s.backlog, &s.core.chunks
	used, commands := s.serve(q.Front())
	s.core.commands.Add(uint64(commands))
	if s.gone || s.closing {
		q.Release(p)
		return commands, false
	}
	q.Used(p, used)
	if s.waits.has(inputPaused | forReply | forTurn) {
		return commands, false
	}
	if q.More(p) {
		return commands, true
	}
	q.starved = true
	if q.Len() == 0 {
		s.backlog = nil
	}
	return commands, false
}

// nextTurn makes the session continue with its input in the next iteration of the loop.
func (s *Session) nextTurn() {
	s.waits.add(forTurn)
	q := s.backlog
	if q == nil {
		s.conn.Resume()
		return
	}
	q.starved = false
	if !q.listed {
		q.listed = true
		s.core.backlogs = append(s.core.backlogs, s)
		s.core.scheduleNext()
	}
}

// scheduleNext makes the loop call runNext at the end of the next iteration.
func (c *Core) scheduleNext() {
	if c.nextTimer == nil {
		c.nextTimer = c.loop.After(1, func() { c.loop.AtEnd(c.runNext) })
	}
}

// runNext continues with the backlogs and tasks that were scheduled for this iteration.
func (c *Core) runNext() {
	c.nextTimer = nil
	list := c.backlogs
	c.backlogs = c.otherBacklogs[:0]
	for i, s := range list {
		list[i] = nil
		if s.backlog == nil || s.gone {
			continue
		}
		s.backlog.listed = false
		if !s.waits.has(inputPaused | forReply) {
			s.serveBacklog()
		}
	}
	c.otherBacklogs = list[:0]
	c.runTasks()
}
