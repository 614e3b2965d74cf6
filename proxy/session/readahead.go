package session

import "ringmain/proxy/chunks"

// backlog has requests that Ringmain has read from a client, but cannot execute yet. The last one may be incomplete.
// Package fairness decides when a client gets one.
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

// readAhead adds input to the backlog. If the session can execute commands now, it executes the oldest commands of the
// backlog. Otherwise, Ringmain stops reading from the client when the backlog is full.
func (s *Session) readAhead(b []byte) {
	if s.backlog == nil {
		s.backlog = &backlog{}
	}
	q := s.backlog
	q.Append(&s.Loop.Chunks, b)
	s.scanRest(b)
	s.Loop.watch(s)
	s.Loop.ClientMemory.Grew(len(b))
	if !s.waits.has(inputPaused|forReply|forServer) && !q.listed {
		s.serveBacklog()
		return
	}
	if s.rest != nil && !s.memory.Starved() {
		s.park(q.Len())
	}
	if s.stopsReading(s.memory.BacklogFull(s.Usage(), s.Loop.Limits.memory())) {
		s.conn.Pause()
	}
}

// releaseBacklog frees the backlog of a closed session, and ends its priority.
func (s *Session) releaseBacklog() {
	s.Loop.ClientMemory.EndPriority(&s.memory, s.client.ID)
	if s.backlog != nil {
		s.backlog.Release(&s.Loop.Chunks)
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
		if commands += n; commands >= MaxTurnCommands {
			s.nextTurn()
			break
		}
	}
	if !s.waits.has(inputPaused) && s.backlog.bytes() <= s.Loop.Limits.memory().FreeBacklog() {
		s.conn.Resume()
	}
	if s.watchHoldUp(); s.eof {
		s.closeIfDone()
	}
}

// serveFront executes requests from the first chunk of the backlog. It returns the number of these requests, and
// whether the session can continue with the next chunk at once.
func (s *Session) serveFront() (commands int, more bool) {
	q, p := s.backlog, &s.Loop.Chunks
	used, commands := s.serve(q.Front())
	s.Loop.commands.Add(uint64(commands))
	if s.gone || s.closing {
		q.Release(p)
		return commands, false
	}
	if q.Used(p, used); used > 0 {
		s.Loop.ClientMemory.EndPromise(&s.memory)
	}
	s.park(min(s.parked, q.Len()))
	if s.waits.has(inputPaused | forReply | forTurn | forServer) {
		return commands, false
	}
	if q.More(p) {
		return commands, true
	}
	q.starved = true
	if q.Len() == 0 {
		s.backlog = nil
	}
	s.park(0)
	s.awaitRest(q.Len())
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
		s.Loop.backlogs = append(s.Loop.backlogs, s)
		s.Loop.scheduleNext()
	}
}
