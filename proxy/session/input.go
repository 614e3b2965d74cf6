package session

import (
	"ringmain/internal/metric"
	"ringmain/proxy/fairness"
	"ringmain/resp"
)

// Limits of a client's turn. When a client reaches one of them, the loop first serves other clients.
const (
	MaxTurnCommands = 128
	maxTurnBytes    = 64 << 10 // of requests
	maxTurnOutput   = 1 << 20  // bytes of replies
)

// Data implements ioloop.Handler.
func (s *Session) Data(b []byte) int {
	s.lastInput = s.Loop.Elapsed()
	if s.Last == nil && isTLS(b) {
		s.Loop.Logins.WrongProtocol(s)
		return len(b)
	}
	if s.forgetPastHoldUp(); s.backlog != nil || s.rest != nil {
		s.Loop.stats.Received += uint64(len(b))
		s.readAhead(b)
		return len(b)
	}
	caughtUp := s.replies.empty() && s.conn.Kept() == 0
	used, commands := s.serve(b)
	if !s.gone {
		s.Loop.floods.Note(&s.flood, caughtUp, s.waits.has(inputPaused), commands)
	}
	s.Loop.commands.Add(uint64(commands))
	s.Loop.stats.Received += uint64(used)
	if s.access == noAccess && s.login.Exceeds(used, s.pendingOutput()) {
		s.Cut(metric.CutUnauthenticated, "it sent or requested too much before it authenticated")
	}
	if used == len(b) {
		s.waits.remove(forTurn)
		s.heldUp = s.heldUp && s.outage != nil // nothing is left of what was held up
	}
	if used < len(b) || s.parked != 0 || s.memory.Promised() {
		s.countInput(used, len(b)-used)
	} else {
		s.Loop.ClientMemory.Grew(0) // see Grows
	}
	if s.left || used < len(b) {
		s.watchHoldUp()
	}
	if s.eof {
		s.closeIfDone()
	}
	return used
}

// Announced implements ioloop.Announcer.
func (s *Session) Announced() int { return s.parser.Needs() }

// serve executes the complete requests in b, until the client's turn ends or the session has to wait. It returns how
// many bytes of b it has processed, and how many commands it has executed.
func (s *Session) serve(b []byte) (used, commands int) {
	if len(s.Loop.tenures.held) > 0 {
		if s.Loop.guardTenures(); s.gone {
			return len(b), 0
		}
	}
	s.waits.remove(forTurn)
	s.Loop.attempt.calm = 0
	if s.manyKeys != nil && !s.waits.has(forServer) {
		return s.readManyKeys(b)
	}
	outputBefore := s.output
	for ; !s.closing && !s.gone; commands++ {
		switch {
		case commands == MaxTurnCommands || used > maxTurnBytes || s.output-outputBefore > maxTurnOutput || s.EndsTurn:
			s.EndsTurn = false
			if used < len(b) {
				s.nextTurn()
			}
			return used, commands
		case s.waits.has(forReply | forServer):
			s.limitReadAhead(len(b) - used)
			return used, commands
		case !s.windowOpen():
			s.PauseInput()
			return used, commands
		}
		n, err := s.parser.Next(b[used:], s.requestLimits, &s.Loop.Request)
		if err != nil {
			s.malformed(err)
			break
		}
		if n == 0 {
			return used + s.incomplete(b[used:]), commands
		}
		if len(s.Loop.Request.Args) > 0 && !s.execute(&s.Loop.Request, n) {
			s.putOff(n, len(b)-used-n)
			return used, commands
		}
		used += n
	}
	return len(b), commands // the session has ended, so the rest of the input is ignored
}

// execute executes a request. size is how many bytes of input the request takes. done is false if the request has to
// wait. In this case, nothing was sent or changed, and execute is called again with the same request when the session
// resumes.
func (s *Session) execute(r *resp.Request, size int) (done bool) {
	// CLIENT REPLY SKIP applies to one command only. If this command has to wait, the SKIP must also apply to its next attempt.
	skip := s.client.ReplySkip
	s.NoReply = s.client.ReplyOff || skip
	s.client.ReplySkip = false
	if s.Loop.Waits || s.outage != nil {
		a := &s.Loop.attempt
		a.s, a.request = s, r.Raw
		if s.tx != nil && s.InMulti() {
			a.tx = s.tx
		}
		if r.Raw == nil {
			a.request = resp.AppendCommand(nil, r.Args...)
		}
		if done = s.handler.Dispatch(r, size); a.delay.reason != "" || a.refused || s.outage != nil || s.abandoned {
			done = s.endAttempt(done)
		} else {
			a.s, a.servers, a.limit, a.attemptFlags = nil, 0, 0, attemptFlags{}
		}
	} else {
		done = s.handler.Dispatch(r, size)
	}
	s.Loop.lookupsAt = 0
	if !done {
		s.client.ReplySkip = skip
		return false
	}
	if s.tracker != nil {
		s.endCaching()
	}
	return true
}

// incomplete is called when b is only the beginning of a request. If the request has very many keys, the session begins
// to process those that have arrived. incomplete returns how many bytes of b were processed.
func (s *Session) incomplete(b []byte) (used int) {
	if s.parser.Awaits() > MinMissing {
		if used = s.beginManyKeys(b); used > 0 {
			s.nextTurn()
			return used
		}
	}
	s.countIncomplete(len(b))
	return 0
}

// malformed answers invalid input with a protocol error, and ends the session.
func (s *Session) malformed(err error) {
	s.NoReply = s.client.ReplyOff
	s.Last = nil
	s.Loop.stats.Cut[metric.CutProtocol]++
	s.Answer(resp.AppendProtocolError(s.Scratch(), err))
	s.End()
}

// countIncomplete counts the memory that an incomplete request takes. size is the number of its bytes that have
// arrived.
func (s *Session) countIncomplete(size int) {
	if size < fairness.LongRequest {
		return
	}
	s.Loop.watch(s)
	s.Loop.ClientMemory.Grew(size / 2) // about half of this memory is new, because the input buffer doubles at least when it is full
}

// putOff is called when the next command has to wait. size is its length in the input, and behind is how many bytes follow it.
func (s *Session) putOff(size, behind int) {
	if s.waits.has(forServer) {
		s.countIncomplete(size + behind)
		s.limitReadAhead(behind) // so that the disconnect of a client with a large request is noticed, too
	} else {
		s.PauseInput()
	}
}

// PauseInput stops reading from the client, until ResumeInput is called.
func (s *Session) PauseInput() {
	s.waits.add(inputPaused)
	if s.stopsReading(true) {
		s.conn.Pause()
	}
	s.watchSlowReader()
}

// ResumeInput continues to read from the client after PauseInput, unless the session still has to wait.
func (s *Session) ResumeInput() {
	if !s.waits.has(inputPaused) || s.waits.has(forWritable) || s.gone {
		return
	}
	if !s.windowOpen() {
		s.watchSlowReader()
		return
	}
	s.waits.remove(inputPaused | forAllReplies)
	if s.backlog != nil {
		s.nextTurn()
		return
	}
	s.waits.set(forTurn, s.conn.Kept() > 0) // the end of the input may already be known
	s.conn.Resume()
}
