// Package pause has the state of CLIENT PAUSE, and the sessions that wait for its end.
package pause

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/ioloop"
)

// Session is what CLIENT PAUSE needs from a session that waits.
type Session interface {
	// Unpause makes the session try its command again.
	Unpause()
}

// Pause says which commands must wait because of a CLIENT PAUSE, and until when. It applies to all clients, and is
// immutable.
type Pause struct {
	Until time.Time
	All   bool // all commands wait; otherwise, only those that write
}

// Shared is the state that all loops share. Any goroutine may use it. The zero value has no pause.
type Shared struct {
	mu    sync.Mutex
	pause atomic.Pointer[Pause] // changed with mu held
}

// Current returns the pause, or nil. Its time may have passed.
func (sh *Shared) Current() *Pause { return sh.pause.Load() }

// Loop has the sessions of a loop that wait for the end of a CLIENT PAUSE. Only that loop may use it.
type Loop struct {
	shared  *Shared
	loop    ioloop.Loop
	count   *atomic.Int32
	waiting []Session
	end     ioloop.Timer
}

// NewLoop returns the state of a loop on which no session waits. A pause adds one to count, which all loops share.
func NewLoop(shared *Shared, loop ioloop.Loop, count *atomic.Int32) *Loop {
	return &Loop{shared: shared, loop: loop, count: count}
}

// Begin pauses the clients of all loops. It never makes an existing pause shorter or weaker.
func (l *Loop) Begin(duration time.Duration, all bool) {
	now := l.loop.Now()
	next := &Pause{now.Add(duration), all}
	l.shared.mu.Lock()
	defer l.shared.mu.Unlock()
	if old := l.shared.Current(); old != nil && now.Before(old.Until) {
		next.All = next.All || old.All
		if old.Until.After(next.Until) {
			next.Until = old.Until
		}
	}
	l.set(next)
}

// End ends the pause. The caller must then call Release on each loop.
func (l *Loop) End() {
	l.shared.mu.Lock()
	defer l.shared.mu.Unlock()
	l.set(nil)
}

// expire is called when the time of the given pause has passed. It ends this pause, unless a new pause has already
// replaced it.
func (l *Loop) expire(expired *Pause) {
	l.shared.mu.Lock()
	defer l.shared.mu.Unlock()
	if l.shared.Current() == expired {
		l.set(nil)
	}
}

// set sets the current pause, or ends it if next is nil. The caller holds l.shared.mu.
func (l *Loop) set(next *Pause) {
	if old := l.shared.pause.Swap(next); (old == nil) != (next == nil) {
		if next == nil {
			l.count.Add(-1)
		} else {
			l.count.Add(1)
		}
	}
}

// OnlyWrites reports whether there is a pause that lets reads pass.
func (l *Loop) OnlyWrites() bool {
	p := l.shared.Current()
	return p != nil && !p.All
}

// Holds reports whether a command must wait. If so, s.Unpause is called later. writes says whether the command writes.
func (l *Loop) Holds(s Session, writes bool) bool {
	p := l.shared.Current()
	if p == nil || !p.All && !writes {
		return false
	}
	remaining := p.Until.Sub(l.loop.Now())
	if remaining <= 0 {
		l.expire(p)
		return false
	}
	l.waiting = append(l.waiting, s)
	if l.end == nil {
		l.end = l.loop.After(remaining, l.Release)
	}
	return true
}

// Release lets the paused sessions continue.
func (l *Loop) Release() {
	l.Stop()
	waiting := l.waiting
	l.waiting = nil
	for _, s := range waiting {
		s.Unpause()
	}
}

// Forget is called when a session has ended. It removes the session from the list of paused sessions.
func (l *Loop) Forget(s Session) {
	l.waiting = slices.DeleteFunc(l.waiting, func(held Session) bool { return held == s })
}

// Len returns the number of paused sessions.
func (l *Loop) Len() int { return len(l.waiting) }

// Stop stops the timer for the end of the pause.
func (l *Loop) Stop() {
	if l.end != nil {
		l.end.Stop()
		l.end = nil
	}
}
