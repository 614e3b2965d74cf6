package proxy

import (
	"fmt"
	"sync/atomic"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
)

// A Memory limits how many bytes the buffers of all event loops take together. Each loop publishes how much memory it
// uses, and reads the numbers of the other loops without locks.
type Memory struct {
	limit  atomic.Int64 // in bytes
	loops  []publishedMemory
	joined atomic.Int32 // how many elements of the field loops are in use
	// priority is the id of the client with priority, which may use more memory than others (see readahead.go); 0
	// if no client has priority.
	priority atomic.Int64
}

// publishedMemory says how much memory a loop uses, in bytes. It fills a cache line, so that loops do not slow each
// other down.
type publishedMemory struct {
	held atomic.Int64
	// Of all clients of the loop, one uses the most memory. largest is how many bytes this client uses. It is 0 while
	// memory is not short.
	largest atomic.Int64
	_       [48]byte
}

// NewMemory returns the Memory of a process with this number of loops. limit is in bytes.
func NewMemory(limit int, loops int) *Memory {
	m := &Memory{loops: make([]publishedMemory, loops)}
	m.SetLimit(limit)
	return m
}

// SetLimit changes the limit, in bytes. Any goroutine may call it.
func (m *Memory) SetLimit(limit int) { m.limit.Store(int64(limit)) }

// join returns the element of m.loops for one more event loop.
func (m *Memory) join() *publishedMemory { return &m.loops[m.joined.Add(1)-1] }

// Limit returns the limit in bytes. Any goroutine may call it.
func (m *Memory) Limit() int { return int(m.limit.Load()) }

// Held returns how many bytes all loops use. Any goroutine may call it.
func (m *Memory) Held() int {
	var total int64
	for i := range m.loops {
		total += m.loops[i].held.Load()
	}
	return int(total)
}

// memoryUse is what a loop knows about the memory of its clients.
type memoryUse struct {
	published *publishedMemory // this loop's element of Memory.loops
	// room is how many bytes of unread replies a client can have. If a client has more, Ringmain executes no more commands
	// for it. See Memory.roomPerClient.
	room          int
	unpublished   int            // the bytes that memoryGrew has counted since the last call of publishMemory
	queuedBytes   int            // the approximate size of all commands that are queued in transactions
	copiedBytes   int            // the size of all copies of pending requests, see Session.countCopy
	aborting      int            // the number of aborted connections whose buffers were not freed yet
	memoryHolders []memoryHolder // the sessions for which the loop stores requests or replies
	memoryTimer   ioloop.Timer
}

// memoryGrew calls publishMemory each time it has counted publishBytes bytes.
const publishBytes = 1 << 20

// memoryGrew is called when the loop has allocated about n bytes for a client, even if it has already freed them again.
func (c *Core) memoryGrew(n int) {
	if c.unpublished += n; c.unpublished >= publishBytes {
		c.publishMemory()
	}
}

// hasRoom reports whether the loop may use n more bytes without exceeding the limit for all loops.
func (c *Core) hasRoom(n int) bool {
	others := int64(c.Memory.Held()) - c.published.held.Load()
	return others+int64(c.loop.Memory()+c.chunks.Lent()+n) <= c.Memory.limit.Load()
}

// publishMemory publishes how much memory this loop uses. If all loops together exceed the limit, the client that uses
// the most memory is disconnected by its loop.
func (c *Core) publishMemory() {
	c.unpublished = 0
	own := int64(c.loop.Memory() + c.chunks.Lent() + c.queuedBytes + c.copiedBytes + c.subscriptionBytes())
	c.published.held.Store(own)
	total := int64(c.Memory.Held())
	c.room = c.Memory.roomPerClient(int(total))
	if total <= c.Memory.limit.Load()/2 {
		c.published.largest.Store(0)
		return
	}
	largest := c.largest()
	if largest == nil {
		c.published.largest.Store(0)
		return
	}
	size := int64(largest.memoryHeld())
	c.published.largest.Store(size)
	// No client needs to be disconnected here if other memory will soon be free. This is the case if other connections were
	// aborted but are not closed yet. It is also the case if another loop has a client that uses more memory, because that
	// loop will disconnect its client.
	if total <= c.Memory.limit.Load() || c.aborting > 0 || c.Memory.largestOfOthers(c.published) > size {
		return
	}
	// The memory of this client will soon be free. The other loops must already see this, so that they do not
	// disconnect clients of their own.
	c.published.held.Store(own - size)
	c.published.largest.Store(0)
	largest.cut(metric.CutMemory, "memory is short (limits.memory) and it uses the most")
}

// largest returns the client of this loop that uses the most memory, or nil if no client uses any.
func (c *Core) largest() (found *Session) {
	for i := range c.memoryHolders {
		s := c.memoryHolders[i].s
		if !s.gone && (found == nil || s.memoryHeld() > found.memoryHeld()) {
			found = s
		}
	}
	return found
}

// largestOfOthers looks at the clients of all other loops. It returns how many bytes the client with the most memory
// uses. own is the element of m.loops for the caller's loop.
func (m *Memory) largestOfOthers(own *publishedMemory) (most int64) {
	for i := range m.loops {
		if s := &m.loops[i]; s != own {
			most = max(most, s.largest.Load())
		}
	}
	return most
}

const (
	// memoryCheckInterval is the time between two calls of checkMemoryHolders.
	memoryCheckInterval = 250 * time.Millisecond
	// If a client has reached limits.client_output and reads nothing for overGrace, Ringmain disconnects it.
	overGrace = time.Second
)

// memoryHolder is a session for which the loop stores requests or replies. It also says when the client last read
// something.
type memoryHolder struct {
	s           *Session
	delivered   uint64        // the result of Session.delivered at the last check
	deliveredAt time.Duration // when the field delivered last changed, by loop.Elapsed()
}

// watch adds a session to memoryHolders. From then on, the loop checks the session regularly, until Ringmain stores
// nothing more for it.
func (c *Core) watch(s *Session) {
	if s.memoryWatched {
		return
	}
	s.memoryWatched = true
	c.memoryHolders = append(c.memoryHolders, memoryHolder{s, s.delivered(), c.loop.Elapsed()})
	if c.memoryTimer == nil {
		c.memoryTimer = c.loop.After(memoryCheckInterval, c.checkMemoryHolders)
	}
}

// memoryHeld returns how many bytes Ringmain holds for the client.
func (s *Session) memoryHeld() int { return s.pendingOutput() + s.heldRequests() }

// heldRequests returns how many bytes of requests Ringmain stores for the client. These requests were not executed yet,
// or Ringmain must be able to send them again.
func (s *Session) heldRequests() int {
	return s.conn.Kept() + s.backlog.bytes() + s.manyKeys.bytes() + s.tx.Bytes() + s.cluster.bytes()
}

// checkMemoryHolders checks all sessions in memoryHolders, and removes those for which the loop stores neither replies nor
// a long request.
func (c *Core) checkMemoryHolders() {
	now := c.loop.Elapsed()
	kept := c.memoryHolders[:0]
	for _, h := range c.memoryHolders {
		s := h.s
		if s.gone || s.pendingOutput() == 0 && s.heldRequests() < longRequest {
			s.memoryWatched = false
			continue
		}
		h.check(now)
		kept = append(kept, h)
	}
	clear(c.memoryHolders[len(kept):])
	c.memoryHolders = kept
	c.memoryTimer = nil
	if len(kept) > 0 {
		c.memoryTimer = c.loop.After(memoryCheckInterval, c.checkMemoryHolders)
	}
	c.publishMemory()
}

// check disconnects the client if it has not read its replies for too long.
func (h *memoryHolder) check(now time.Duration) {
	s := h.s
	if delivered := s.delivered(); delivered != h.delivered || s.conn.Buffered() == 0 {
		h.delivered, h.deliveredAt = delivered, now
		return
	}
	limits := &s.core.Limits
	notReadingFor := now - h.deliveredAt
	// A client can send many requests before it reads the replies, so it also counts as active if it sends something.
	// But if the client has unread pushes, it must read: new pushes arrive whether it sends something or not.
	inactiveFor := notReadingFor
	if s.pushed == 0 {
		inactiveFor = min(notReadingFor, now-s.lastInput-s.waitedForPriority())
	}
	if s.waitsForPriority() {
		inactiveFor /= priorityPatience
	}
	switch {
	case inactiveFor >= limits.ClientStall:
		s.cut(metric.CutStall, fmt.Sprintf("it did not read its replies for %v (timeouts.client_stall)", limits.ClientStall))
	case notReadingFor >= overGrace && s.pendingOutput()+s.backlog.bytes() >= limits.ClientOutput:
		s.cut(metric.CutOutput, fmt.Sprintf("more than %d bytes of replies and requests are held for it (limits.client_output) and it read none for %v",
			limits.ClientOutput, overGrace))
	}
}

const (
	// firstEstimate is the expected size of a new client's first replies, in bytes. It limits how many of the client's
	// first commands are executed at the same time.
	firstEstimate = 256 << 10
	// maxPendingReplies is the maximum number of pending replies of a client. This is enough to keep servers busy during a
	// round trip. If more replies could be pending, a burst of requests for large values could fill a server's memory
	// before the first reply arrives.
	maxPendingReplies = 128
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
	streak          int           // the number of commands since the client last waited for all replies, see noteStreak
	replyEstimate   int           // expected size of a reply, see learnReplySize
	pushed          int           // upper bound of the bytes of pushes that the client has not read yet
	pushedOverSince time.Duration // when the field pushed began to exceed softPushed, by loop.Elapsed(); 0 if it does not exceed softPushed
}

// windowOpen reports whether the session may execute one more command now. The client's unread replies, and the
// expected size of its pending replies, must together stay below half of limits.client_output. If memory is short, this
// limit is lower.
func (s *Session) windowOpen() bool {
	if s.waits.has(forAllReplies) && !s.replies.empty() || s.streak >= floodStreak && !s.mayFlood() {
		return false
	}
	room := s.core.Limits.ClientOutput / 2
	if !s.hasPriority {
		room = min(room, s.core.room)
	}
	pending := s.replies.len()
	buffered := s.conn.Buffered()
	if pending == 0 {
		return buffered <= max(ioloop.LowWater, room)
	}
	expected := pending * s.replyEstimate
	return pending < maxPendingReplies && expected < maxPendingBytes && s.pendingRequests < maxPendingRequests &&
		buffered+s.heldReplies+expected < room
}

const (
	// If all loops together use minRoomAt bytes or more, each client has only minRoom for unread
	// replies. If limits.memory is very small or very large, roomPerClient uses another number instead
	// of minRoomAt.
	minRoomAt = 64 << 20
	minRoom   = 1 << 20
)

// roomPerClient returns how many bytes of unread replies a client may have before Ringmain stops executing its
// commands. held is how many bytes all loops use. The more they use, the smaller is the result.
func (m *Memory) roomPerClient(held int) int {
	shared := min(m.Limit()/2, max(minRoomAt, m.Limit()/16))
	return max(shared-held, minRoom)
}

// learnReplySize is called with the size of each reply from a server, and adapts replyEstimate. If the reply is larger
// than replyEstimate, replyEstimate gets this size at once, because the pending replies can be just as large. Smaller
// replies reduce replyEstimate slowly, so that occasional large replies are not forgotten.
func (s *Session) learnReplySize(size int) {
	if size > s.replyEstimate {
		s.replyEstimate = size
	} else {
		s.replyEstimate -= int(uint(s.replyEstimate-size+255) / 256)
	}
}

// pendingOutput returns how many bytes of replies Ringmain stores for the client. This includes replies that cannot be
// sent yet, because earlier replies are missing.
func (s *Session) pendingOutput() int { return s.conn.Buffered() + s.heldReplies }
