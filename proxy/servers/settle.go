package servers

import (
	"slices"
	"time"

	"ringmain/router"
)

// After Follow, a loop of a fleet selects no place of an earlier plan. These methods tell when it is also done with them, so that its
// proxy can give the permit back. They call done in a later iteration, when clients have been sent their invalidations, or never if
// that takes longer than limit.

// settlePoll is how often a loop looks whether it is done.
const settlePoll = 2 * time.Millisecond

// AwaitDisconnected is for the announcement that a server has failed.
func (s *Set) AwaitDisconnected(server int, limit time.Duration, done func()) {
	s.awaitAll([]func() bool{s.servers[server].IsDisconnected}, limit, done)
}

// AwaitSettled is for the announcement of a planned change, after which the coordinator closes connections, and clients publish on other
// servers. It waits for the pending commands of a pool, and for its subscriptions.
func (s *Set) AwaitSettled(pool router.Scope, limit time.Duration, done func()) {
	numbers := s.listed(pool)
	var conditions []func() bool
	for _, server := range numbers {
		conditions = append(conditions, s.servers[server].Settling())
	}
	conditions = append(conditions, func() bool { return s.observer.IsListening(numbers) })
	s.awaitAll(conditions, limit, done)
}

// awaitAll calls done when each condition has held once.
func (s *Set) awaitAll(conditions []func() bool, limit time.Duration, done func()) {
	until := s.loop.Elapsed() + limit
	var look func()
	look = func() {
		if len(conditions) == 0 {
			done()
			return
		}
		conditions = slices.DeleteFunc(conditions, func(holds func() bool) bool { return holds() })
		if len(conditions) == 0 {
			s.loop.After(time.Nanosecond, look)
		} else if s.loop.Elapsed() < until {
			s.loop.After(settlePoll, look)
		}
	}
	look()
}
