package session

import (
	"time"

	"ringmain/internal/ioloop"
)

const (
	// firstEstimate is the expected size of a new client's first replies, in bytes. It limits how many of the client's
	// first commands are executed at the same time.
	firstEstimate = 256 << 10
	// firstMean is the same for all clients of a new loop together. Thousands can send pipelines before the first reply is read.
	firstMean = 64 << 10
	// MaxPendingReplies is the maximum number of pending replies of a client. This is enough to keep servers busy during a
	// round trip. If more replies could be pending, a burst of requests for large values could fill a server's memory
	// before the first reply arrives.
	MaxPendingReplies = 128
	// maxPendingBytes limits the expected size of all pending replies of a client, so that they
	// arrive before their timeout.
	maxPendingBytes = 8 << 20
	// maxPendingRequests limits the size of all pending requests of a client, in bytes. These requests are in the
	// kernel's buffers for the servers, and the commands of other clients wait behind them.
	maxPendingRequests = 256 << 10
)

// traffic has the counters for the input and the output of a client. Unless a comment says otherwise, they count bytes.
type traffic struct {
	output          uint64        // all replies and pushes that were sent to the client so far
	heldReplies     int           // replies that cannot be sent yet, because earlier replies are missing
	pendingRequests int           // requests whose reply is pending
	copied          int           // copies of pending requests, see CountCopy
	parked          int           // input that waits for servers, see park
	replyEstimate   int           // expected size of a reply, see learnReplySize
	pushed          int           // upper bound of the bytes of pushes that the client has not read yet
	pushedOverSince time.Duration // when the field pushed began to exceed SoftPushed, by loop.Elapsed(); 0 if it does not exceed SoftPushed
}

// windowOpen reports whether the session may execute one more command now. The client's unread replies, and the
// expected size of its pending replies, must together stay below half of limits.client_output. If memory is short, this
// limit is lower.
func (s *Session) windowOpen() bool {
	if s.waits.has(forAllReplies) && !s.replies.empty() || s.flood.Floods() && !s.Loop.floods.Admits(s, &s.flood) {
		return false
	}
	room := s.Loop.Limits.ClientOutput / 2
	if !s.memory.HasPriority() {
		room = min(room, s.Loop.ClientMemory.Room())
	}
	pending := s.replies.len()
	buffered := s.conn.Buffered()
	if pending == 0 {
		return buffered <= max(ioloop.LowWater, room)
	}
	expected := pending * s.replyEstimate
	return pending < MaxPendingReplies && s.Loop.ClientMemory.Pipelines(s.Loop.openSlots*int(s.Loop.meanReply)) && expected < maxPendingBytes && s.pendingRequests < maxPendingRequests &&
		buffered+s.heldReplies+expected < room
}

// learnReplySize is called with the size of each reply from a server, and adapts replyEstimate. If the reply is larger
// than replyEstimate, replyEstimate gets this size at once, because the pending replies can be just as large. Smaller
// replies reduce replyEstimate slowly, so that occasional large replies are not forgotten.
func (s *Session) learnReplySize(size int) {
	const shortReply = 16 // such as a miss
	if l := s.Loop; size > shortReply {
		l.meanReply += (float64(size) - l.meanReply) / (1 << 6)
	} else { // a reroute begins with thousands of misses, which say little about the values behind them
		l.meanReply += (float64(size) - l.meanReply) / (1 << 15)
	}
	if size > s.replyEstimate {
		s.replyEstimate = size
	} else {
		s.replyEstimate -= int(uint(s.replyEstimate-size+255) / 256)
	}
}
