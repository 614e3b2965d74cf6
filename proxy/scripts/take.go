package scripts

import (
	"maps"
	"sync"
	"sync/atomic"
)

// takeSet collects values until Take is called. The zero value is ready. Any goroutine may use it. Only a new value takes a lock.
type takeSet[T comparable] struct {
	mu   sync.Mutex                 // for changes of seen
	seen atomic.Pointer[map[T]bool] // the map is immutable
}

// Take returns the values since the previous call.
func (s *takeSet[T]) Take() map[T]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := s.load()
	s.seen.Store(nil)
	return taken
}

func (s *takeSet[T]) load() map[T]bool {
	if m := s.seen.Load(); m != nil {
		return *m
	}
	return nil
}

// addUpTo adds a value unless the set has limit others. Loops that add at the same time can each exceed the limit by one.
func (s *takeSet[T]) addUpTo(limit int, value T) {
	if seen := s.load(); seen[value] || len(seen) >= limit {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	next := map[T]bool{value: true}
	maps.Copy(next, s.load())
	s.seen.Store(&next)
}
