package fairness

import (
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/chunks"
)

// Limits are the limits for each client.
type Limits struct {
	Output int           // limits.client_output, in bytes
	Stall  time.Duration // timeouts.client_stall
}

// Owner is what a MemoryLoop needs from the core of its event loop.
type Owner interface {
	Limits() Limits
	// OtherBytes returns the memory in use that neither the event loop nor the pool of chunks counts.
	OtherBytes() int
	// WaitingBytes returns roughly how much of all memory in use is freed when servers answer.
	WaitingBytes() int
}

// MemoryLoop is what an event loop knows about the memory of its clients. Only this event loop may use it.
type MemoryLoop struct {
	shared    *Memory
	published *publishedMemory // this loop's element of Memory.loops
	loop      ioloop.Loop
	chunks    *chunks.Pool
	owner     Owner

	room        int // see Room
	unpublished int // the bytes that Grew has counted since the last call of Publish
	aborting    int // the number of aborted connections whose buffers were not freed yet
	intake      intake

	holders         []progress // the sessions for which the loop stores requests or replies
	slowReaders     []slowReader
	holderTimer     ioloop.Timer
	slowReaderTimer ioloop.Timer
}

// Join returns the MemoryLoop for one more event loop, whose sessions store bytes in pool.
func (m *Memory) Join(loop ioloop.Loop, pool *chunks.Pool, owner Owner) MemoryLoop {
	return MemoryLoop{shared: m, published: m.join(), loop: loop, chunks: pool, owner: owner, room: m.roomPerClient(0), intake: intake{share: m.share()}}
}

// Stop ends the regular checks.
func (l *MemoryLoop) Stop() {
	for _, timer := range []ioloop.Timer{l.holderTimer, l.slowReaderTimer, l.intake.timer} {
		if timer != nil {
			timer.Stop()
		}
	}
}

// Room returns how many bytes of unread replies a client can have. If a client has more, Ringmain executes no more commands
// for it. See Memory.roomPerClient.
func (l *MemoryLoop) Room() int { return l.room }

// Aborting is called when a client's connection is aborted. Until Aborted, the loop disconnects nobody for lack of memory.
func (l *MemoryLoop) Aborting() { l.aborting++ }

// Aborted is called when an aborted connection is closed, and its buffers are free.
func (l *MemoryLoop) Aborted() {
	l.aborting--
	l.Publish()
}

// Grew calls Publish each time it has counted publishBytes bytes.
const publishBytes = 1 << 20

// Grew is called when the loop has allocated about n bytes for a client, even if it has already freed them again.
func (l *MemoryLoop) Grew(n int) {
	if l.unpublished += n; l.unpublished >= publishBytes {
		l.Publish()
	}
}

// Grows is Grew for a caller that cannot bear a disconnect now. The next Grew publishes.
func (l *MemoryLoop) Grows(n int) { l.unpublished += n }

// HasRoom reports whether the loop may use n more bytes without exceeding the limit for all loops.
func (l *MemoryLoop) HasRoom(n int) bool {
	others := int64(l.shared.Held()) - l.published.held.Load()
	return others+int64(l.loop.Memory()+l.chunks.Lent()+n) <= l.shared.limit.Load()
}

// Publish publishes how much memory this loop uses. If all loops together exceed the limit, although they have stopped reading, the client
// that uses the most memory is disconnected by its loop.
func (l *MemoryLoop) Publish() {
	l.unpublished = 0
	own, waiting := int64(l.loop.Memory()+l.chunks.Lent()+l.owner.OtherBytes()), l.owner.WaitingBytes()
	l.published.held.Store(own)
	l.published.waiting.Store(int64(waiting))
	total := int64(l.shared.Held())
	l.room = l.shared.roomPerClient(int(total))
	l.limitIntake(total)
	if waiting >= publishBytes { // nothing else may tell the other loops that it is free again
		l.checkHoldersLater()
	}
	if total <= l.shared.limit.Load()/2 {
		l.published.largest.Store(0)
		return
	}
	largest, most := l.largest()
	if largest == nil || most < l.leastToCut(total) {
		l.published.largest.Store(0)
		return
	}
	size := int64(most)
	l.published.largest.Store(size)
	// No client needs to be disconnected here if other memory will soon be free. This is the case if other connections were
	// aborted but are not closed yet. It is also the case if another loop has a client that uses more memory, because that
	// loop will disconnect its client.
	if total <= l.shared.limit.Load() || l.aborting > 0 || l.shared.largestOfOthers(l.published) > size {
		return
	}
	// The memory of this client will soon be free. The other loops must already see this, so that they do not
	// disconnect clients of their own.
	l.published.held.Store(own - size)
	l.published.largest.Store(0)
	largest.Cut(metric.CutMemory, "memory is short (limits.memory) and it uses the most")
}

// leastToCut returns how many bytes a client must hold to be disconnected while all loops use total. A small excess is tolerated while
// commands wait, because each client then has a little input, and the servers' answers will free it.
func (l *MemoryLoop) leastToCut(total int64) int {
	const ordinaryRequest = 64 << 10
	if limit := l.shared.limit.Load(); l.intake.throttled && total <= limit+limit/4 {
		return ordinaryRequest
	}
	return LongRequest
}

// largest returns the client of this loop that uses the most memory and its bytes, or nil if no client uses any.
func (l *MemoryLoop) largest() (found Session, size int) {
	for i := range l.holders {
		s := l.holders[i].s
		if s.Gone() {
			continue
		}
		if held := s.Usage().Held(); found == nil || held > size {
			found, size = s, held
		}
	}
	return found, size
}
