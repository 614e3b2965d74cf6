package fairness

import "sync/atomic"

// A Memory limits how many bytes the buffers of all event loops take together. Each loop publishes how much memory it
// uses, and reads the numbers of the other loops without locks.
type Memory struct {
	limit  atomic.Int64 // in bytes
	loops  []publishedMemory
	joined atomic.Int32 // how many elements of the field loops are in use
	// priority is the id of the client with priority, which may use more memory than others (see stuck.go); 0
	// if no client has priority.
	priority atomic.Int64
}

// publishedMemory says how much memory a loop uses, in bytes. It fills a cache line, so that loops do not slow each
// other down.
type publishedMemory struct {
	held    atomic.Int64
	waiting atomic.Int64 // the part of held that is freed when servers answer
	// Of all clients of the loop, one uses the most memory. largest is how many bytes this client uses. It is 0 while
	// memory is not short.
	largest atomic.Int64
	_       [40]byte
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

// waiting returns how many bytes of Held are freed when servers answer.
func (m *Memory) waiting() (total int64) {
	for i := range m.loops {
		total += m.loops[i].waiting.Load()
	}
	return total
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

// takePriority gives priority to the client with this id. It returns false if another client has priority, or if memory
// is short.
func (m *Memory) takePriority(id int64) bool {
	return int64(m.Held()) <= m.limit.Load()/2 && m.priority.CompareAndSwap(0, id)
}

// endPriority takes the priority from the client with this id, if it has the priority.
func (m *Memory) endPriority(id int64) { m.priority.CompareAndSwap(id, 0) }
