package fairness

import (
	"fmt"
	"time"

	"ringmain/internal/metric"
)

// LongRequest is the size in bytes from which a client's stored requests make it a holder. A client that holds less in all is never
// disconnected for lack of memory.
const LongRequest = 8 << 10

const (
	// holderCheckInterval is the time between two calls of checkHolders.
	holderCheckInterval = 250 * time.Millisecond
	// If a client has reached limits.client_output and reads nothing for overGrace, Ringmain disconnects it.
	overGrace = time.Second
)

// Watch makes the loop check a session regularly, until Ringmain stores nothing more for it. The session must not be
// Watched yet. c and delivered are its MemoryClient and its Usage.Delivered, so that a plain GET calls no method of s.
func (l *MemoryLoop) Watch(s Session, c *MemoryClient, delivered uint64) {
	c.watched = true
	l.holders = append(l.holders, progress{s, delivered, l.loop.Elapsed()})
	l.checkHoldersLater()
}

func (l *MemoryLoop) checkHoldersLater() {
	if l.holderTimer == nil {
		l.holderTimer = l.loop.After(holderCheckInterval, l.checkHolders)
	}
}

// Holders yields the Watched sessions, including some that are gone.
func (l *MemoryLoop) Holders(yield func(Session) bool) {
	for i := 0; i < len(l.holders) && yield(l.holders[i].s); i++ {
	}
}

// checkHolders checks all sessions in holders, and removes those for which the loop stores neither replies nor
// a long request.
func (l *MemoryLoop) checkHolders() {
	now := l.loop.Elapsed()
	kept := l.holders[:0]
	for _, h := range l.holders {
		if !h.holds() {
			h.s.Memory().watched = false
			continue
		}
		h.check(now, l.owner.Limits())
		kept = append(kept, h)
	}
	clear(l.holders[len(kept):])
	l.holders = kept
	l.holderTimer = nil
	if len(kept) > 0 {
		l.checkHoldersLater()
	}
	l.Publish()
}

// holds reports whether the client is connected, and has stored replies or a long request.
func (h *progress) holds() bool {
	if h.s.Gone() {
		return false
	}
	u := h.s.Usage()
	return u.Replies != 0 || u.Requests >= LongRequest
}

// check disconnects the client if it has not read its replies for too long.
func (h *progress) check(now time.Duration, limits Limits) {
	s, c, u := h.s, h.s.Memory(), h.s.Usage()
	if u.Delivered != h.delivered || u.Unread == 0 {
		h.delivered, h.deliveredAt = u.Delivered, now
		return
	}
	notReadingFor := now - h.deliveredAt
	// A client can send many requests before it reads the replies, so it also counts as active if it sends something.
	// But if the client has unread pushes, it must read: new pushes arrive whether it sends something or not.
	inactiveFor := notReadingFor
	if !u.Pushes {
		inactiveFor = min(notReadingFor, now-u.LastInput-c.waitedForPriority(u))
	}
	if c.waitsForPriority(u, limits) {
		inactiveFor /= priorityPatience
	}
	switch {
	case inactiveFor >= limits.Stall:
		s.Cut(metric.CutStall, fmt.Sprintf("it did not read its replies for %v (timeouts.client_stall)", limits.Stall))
	case notReadingFor >= overGrace && u.Replies+u.Backlog >= limits.Output:
		s.Cut(metric.CutOutput, fmt.Sprintf("more than %d bytes of replies and requests are held for it (limits.client_output) and it read none for %v",
			limits.Output, overGrace))
	}
}
