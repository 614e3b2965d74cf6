// Package fairness keeps one client from harming the others. See "Limits" in proxy/DESIGN.md.
//
//   - A MemoryLoop limits what Ringmain stores for its clients: it finds those that use too much or do not read their replies.
//   - Turns keeps clients with endless pipelines from delaying the others.
//   - HeavyCommands remembers which commands were heavy lately: they had a large reply, or kept their server busy for long. The
//     same command on the same key will probably be heavy again.
package fairness

import (
	"time"

	"ringmain/internal/metric"
)

// Session is what a MemoryLoop and Turns need from a client's session.
type Session interface {
	// Gone reports whether the client gets no more replies.
	Gone() bool
	// Memory returns the session's MemoryClient, which is always the same.
	Memory() *MemoryClient
	Usage() Usage
	// NextSlot returns the number that the next reply slot will get.
	NextSlot() uint64
	// Cut disconnects the client at once.
	Cut(kind metric.Cut, reason string)
	// ResumeInput makes the session execute commands again, unless it has other reasons to wait.
	ResumeInput()
	// Writable ends a wait that MemoryLoop.Admits has begun.
	Writable()
	// ReadAhead makes the session read requests into its backlog, although it cannot execute them yet.
	ReadAhead()
}

// Usage says what Ringmain stores for a client, and how active the client is. Sizes are in bytes.
type Usage struct {
	Unread   int // replies that wait in the connection's buffer
	Replies  int // Unread, and the replies that wait for earlier ones
	Backlog  int // requests that were read ahead
	Requests int // Backlog, and all other requests that were not executed yet or may be sent again
	// Delivered is how much of its replies Ringmain has passed to the kernel so far. Ringmain cannot tell how much
	// the client has really read.
	Delivered uint64
	LastInput time.Duration // when the client last sent something, by loop.Elapsed()
	Pushes    bool          // the client has unread pushes
	Paused    bool          // the session has stopped reading from the client
	// MayReadAhead is set if the client has logged in, and the session waits for nothing but the client to read replies.
	MayReadAhead bool
}

// Held returns how many bytes Ringmain holds for the client.
func (u Usage) Held() int { return u.Replies + u.Requests }

// MemoryClient is what a MemoryLoop remembers about one client. The zero value is for a new client.
type MemoryClient struct {
	// prioritySince is when the client first got priority after it last sent something, by loop.Elapsed().
	prioritySince time.Duration
	// promise is the memory in bytes that the request which is arriving may take, or 0. period is when it was given, see intake.
	promise     int32
	period      uint16
	starved     bool // the session is in intake.starved
	watched     bool // the session is in MemoryLoop.holders
	slowReader  bool // the session is in MemoryLoop.slowReaders
	stuck       bool // paused because of unread replies, and the client has read nothing for a while
	hasPriority bool // at the moment, only this client can use all of limits.client_output, see stuck.go
}

// Watched reports whether MemoryLoop.Watch is unnecessary, because the loop already checks this client.
func (c *MemoryClient) Watched() bool { return c.watched }

// HasPriority reports whether the client may use all of limits.client_output, whatever MemoryLoop.Room says.
func (c *MemoryClient) HasPriority() bool { return c.hasPriority }

// progress says when a client last read something.
type progress struct {
	s           Session
	delivered   uint64        // Usage.Delivered at the last check
	deliveredAt time.Duration // when the field delivered last changed, by loop.Elapsed()
}
