package session

import (
	"ringmain/internal/ioloop"
	"ringmain/proxy/fairness"
)

// pendingOutput returns how many bytes of replies Ringmain stores for the client. This includes replies that cannot be
// sent yet, because earlier replies are missing.
func (s *Session) pendingOutput() int { return s.conn.Buffered() + s.heldReplies }

// Usage returns what Ringmain stores for the client.
func (s *Session) Usage() fairness.Usage {
	unread, backlog := s.conn.Buffered(), s.backlog.bytes()
	requests := s.conn.Kept() + backlog + s.transactionBytes() + s.copied + max(0, s.replies.len()-minRing)*slotBytes
	if s.manyKeys != nil {
		requests += s.manyKeys.Bytes()
	}
	return fairness.Usage{
		Unread: unread, Replies: unread + s.heldReplies, Backlog: backlog,
		Requests:  requests,
		Delivered: s.output - uint64(unread), LastInput: s.lastInput, Pushes: s.pushed != 0,
		Paused: s.waits.has(inputPaused), MayReadAhead: s.blockedByOutput() && s.access != noAccess,
	}
}

// watch makes the loop check the session regularly, until Ringmain stores nothing more for it.
func (l *Loop) watch(s *Session) {
	if !s.memory.Watched() {
		l.ClientMemory.Watch(s, &s.memory, s.output-uint64(s.conn.Buffered()))
	}
}

// blockedByOutput reports whether the session waits for its client to read replies, and for nothing else.
func (s *Session) blockedByOutput() bool {
	return s.waits.has(inputPaused) && !s.waits.has(forWritable) && !s.gone && !s.closing && s.replies.empty() && s.conn.Buffered() > ioloop.LowWater
}

// watchSlowReader adds the session to the slow readers if the session waits for its client to read replies.
func (s *Session) watchSlowReader() {
	if s.blockedByOutput() {
		s.Loop.ClientMemory.WatchSlowReader(s, s.client.ID)
	}
}

// Memory implements fairness.Session.
func (s *Session) Memory() *fairness.MemoryClient { return &s.memory }

// ReadAhead implements fairness.Session.
func (s *Session) ReadAhead() {
	if s.backlog == nil {
		s.backlog = &backlog{}
	}
	s.conn.Resume()
}

// memoryOwner is a Loop with the methods of fairness.Owner.
type memoryOwner Loop

// Limits implements fairness.Owner.
func (o *memoryOwner) Limits() fairness.Limits { return o.Config.Limits.memory() }

// OtherBytes implements fairness.Owner.
func (o *memoryOwner) OtherBytes() int {
	return o.queuedBytes + o.redirectedBytes + o.copiedBytes + o.rings.lent*slotBytes + o.featureBytes()
}

// WaitingBytes implements fairness.Owner.
func (o *memoryOwner) WaitingBytes() int {
	total := o.copiedBytes + o.rings.lent*slotBytes + o.heldBytes + o.parkedBytes
	for _, server := range o.Servers.Servers() {
		total += server.Queued()
	}
	return total
}

// ReadsLittle implements ioloop.Client.
func (s *Session) ReadsLittle() bool { return s.Loop.ClientMemory.ReadsLittle(&s.memory) }

// countInput is called after serve. used is how many bytes that has processed, and left how many it has not.
func (s *Session) countInput(used, left int) {
	l, waits := s.Loop, s.waits.has(inputPaused|forReply|forServer)
	if used > 0 || waits {
		l.ClientMemory.EndPromise(&s.memory)
	}
	if !waits || s.waits.has(inBlockingCommand) || s.memory.Starved() || s.blockedByOutput() {
		s.park(0)
	} else {
		s.park(left)
	}
	if left == 0 || s.gone {
		return
	}
	if left >= fairness.LongRequest {
		l.watch(s)
	}
	if l.ClientMemory.Grew(min(left, maxTurnBytes)); !waits && !s.waits.has(forTurn) && !s.gone {
		s.awaitRest(left)
	}
}

// awaitRest is called when the input ends within a request, after some of its bytes. It stops reading if there is no memory for more.
func (s *Session) awaitRest(arrived int) {
	if !s.Loop.ClientMemory.Admits(s, arrived, max(arrived, s.parser.Needs())) {
		s.waits.add(forWritable)
		s.PauseInput()
	}
}

// park says how many bytes of input wait for servers.
func (s *Session) park(n int) {
	s.Loop.parkedBytes += n - s.parked
	s.parked = n
}

// stopsReading reports whether a session that waits must not read ahead. An abandoned one reads on, because its keys are needed now.
func (s *Session) stopsReading(isFull bool) bool {
	return isFull && (s.rest == nil || s.rest.ended) || s.Loop.ClientMemory.Throttled() || s.memory.Starved()
}

// memory returns the limits that package fairness checks.
func (l *Limits) memory() fairness.Limits {
	return fairness.Limits{Output: l.ClientOutput, Stall: l.ClientStall}
}

// CountHeld adds n to the bytes of replies that Ringmain stores for the client. n is negative when they are freed.
func (s *Session) CountHeld(n int) {
	if s.countHeld(n); n > 0 {
		s.Loop.watch(s)
	}
}

func (s *Session) countHeld(n int) {
	s.heldReplies += n
	s.Loop.heldBytes += n
}

// CountCopy adds n to the size of the session's copies of pending requests. Ringmain makes such a copy if it may have
// to send the request again. When a copy is no longer needed, CountCopy is called with the negative size.
func (s *Session) CountCopy(n int) {
	s.copied += n
	s.Loop.copiedBytes += n
	if n <= 0 {
		return
	}
	if s.copied >= fairness.LongRequest && !s.gone {
		s.Loop.watch(s)
	}
	s.Loop.ClientMemory.Grew(n)
}
