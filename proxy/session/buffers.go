package session

// FreeList keeps unused objects for reuse.
type FreeList[T any] struct{ free []*T }

// Get returns an unused object from the list or, if there is none, a new one.
func (l *FreeList[T]) Get() *T {
	n := len(l.free)
	if n == 0 {
		return new(T)
	}
	last := l.free[n-1]
	l.free = l.free[:n-1]
	return last
}

// Put adds an object that is no longer used, unless the list is full: it keeps at most limit objects.
func (l *FreeList[T]) Put(object *T, limit int) {
	if len(l.free) < limit {
		l.free = append(l.free, object)
	}
}

// Scratch returns an empty buffer, which is valid until the next call of Scratch.
func (s *Session) Scratch() []byte { return s.Loop.scratch[:0] }

// MaxScratch is the capacity of the largest scratch buffer that a loop keeps for reuse, in bytes.
const MaxScratch = 256 << 10

// KeepScratch stores b, so that the next call of Scratch returns this buffer. b is the buffer that Scratch has
// returned, or the larger one that append has made from it. Buffers that exceed MaxScratch are not stored.
func (l *Loop) KeepScratch(b []byte) {
	if cap(b) <= MaxScratch {
		l.scratch = b[:0]
	}
}
