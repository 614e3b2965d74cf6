package servers

import (
	"slices"
	"time"
)

const (
	// MaxGrace is how long a planned change waits for transactions with watched keys. In a fleet, it must fit into what is left of a
	// permit when the next plan arrives.
	MaxGrace = 250 * time.Millisecond
	// gracePoll is how often a loop looks whether these transactions have ended.
	gracePoll = 2 * time.Millisecond
	// abandonedGrace is the time after which a Grace ends without EndGrace, because its owner has stopped.
	abandonedGrace = 8 * MaxGrace
)

// Grace is the time before a planned change in which transactions with watched keys can finish: the first WATCH of a transaction
// waits, and all other commands go on. Safety never depends on it. Loops share a Grace, and must not modify it.
type Grace struct {
	Servers []int32 // by number
}

// BeginGrace calls done when no client watches keys on the servers, or after MaxGrace. It may do so before it returns.
func (s *Set) BeginGrace(g *Grace, done func()) {
	s.graces = append(s.graces, g)
	s.loop.After(abandonedGrace, func() { s.EndGrace(g) })
	s.awaitUnwatched(g, s.loop.Elapsed()+MaxGrace, done)
}

func (s *Set) awaitUnwatched(g *Grace, until time.Duration, done func()) {
	watched := func(server int32) bool { return s.servers[server].Watched() }
	if s.loop.Elapsed() >= until || !slices.ContainsFunc(g.Servers, watched) {
		done()
		return
	}
	s.loop.After(gracePoll, func() { s.awaitUnwatched(g, until, done) })
}

// EndGrace is called right after the loop's first step of the change. g may be nil.
func (s *Set) EndGrace(g *Grace) {
	if i := slices.Index(s.graces, g); i >= 0 {
		s.graces = slices.Delete(s.graces, i, i+1)
		s.wakeBusy()
	}
}

// HoldsWatches reports whether a transaction's first WATCH on a server must wait with AwaitBusy, because a switch is near.
func (s *Set) HoldsWatches(server int32) bool {
	return slices.ContainsFunc(s.graces, func(g *Grace) bool { return slices.Contains(g.Servers, server) }) ||
		slices.ContainsFunc(s.busy, func(h busyHold) bool { return s.inPool(h.pool, server) })
}
