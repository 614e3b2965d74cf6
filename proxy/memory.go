package proxy

import (
	"ringmain/internal/ioloop"
	"ringmain/proxy/fairness"
)

// pendingOutput returns how many bytes of replies Ringmain stores for the client. This includes replies that cannot be
// sent yet, because earlier replies are missing.
func (s *Session) pendingOutput() int { return s.conn.Buffered() + s.heldReplies }

// usage returns what Ringmain stores for the client.
func (s *Session) usage() fairness.Usage {
	unread, backlog := s.conn.Buffered(), s.backlog.bytes()
	return fairness.Usage{
		Unread: unread, Replies: unread + s.heldReplies, Backlog: backlog,
		Requests:  s.conn.Kept() + backlog + s.manyKeys.Bytes() + s.tx.Bytes() + s.cluster.bytes(),
		Delivered: s.output - uint64(unread), LastInput: s.lastInput, Pushes: s.pushed != 0,
		Paused: s.waits.has(inputPaused), MayReadAhead: s.blockedByOutput() && s.access != noAccess,
	}
}

// watch makes the loop check the session regularly, until Ringmain stores nothing more for it.
func (c *Core) watch(s *Session) {
	if !s.memory.Watched() {
		c.memory.Watch(s.host(), &s.memory, s.output-uint64(s.conn.Buffered()))
	}
}

// blockedByOutput reports whether the session waits for its client to read replies, and for nothing else.
func (s *Session) blockedByOutput() bool {
	return s.waits.has(inputPaused) && !s.waits.has(forWritable) && !s.gone && !s.closing && s.replies.empty() && s.conn.Buffered() > ioloop.LowWater
}

// watchSlowReader adds the session to the slow readers if the session waits for its client to read replies.
func (s *Session) watchSlowReader() {
	if s.blockedByOutput() {
		s.core.memory.WatchSlowReader(s.host(), s.client.ID)
	}
}

// Memory implements fairness.Session.
func (h *host) Memory() *fairness.MemoryClient { return &h.memory }

// Usage implements fairness.Session.
func (h *host) Usage() fairness.Usage { return h.session().usage() }

// ReadAhead implements fairness.Session.
func (h *host) ReadAhead() {
	if h.backlog == nil {
		h.backlog = &backlog{}
	}
	h.conn.Resume()
}

// memoryOwner is a Core with the methods of fairness.Owner.
type memoryOwner Core

// Limits implements fairness.Owner.
func (o *memoryOwner) Limits() fairness.Limits { return o.Config.Limits.memory() }

// OtherBytes implements fairness.Owner.
func (o *memoryOwner) OtherBytes() int {
	return o.queuedBytes + o.redirectedBytes + o.redirects.Bytes() + o.channels.Bytes()
}

// memory returns the limits that package memory checks.
func (l *Limits) memory() fairness.Limits {
	return fairness.Limits{Output: l.ClientOutput, Stall: l.ClientStall}
}
