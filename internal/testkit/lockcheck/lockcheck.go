// Package lockcheck checks the replies to commands on locks: two clients must never hold the same lock at once, and fencing
// numbers must grow from holder to holder.
//
// The checker knows only what the clients know. All times come from one clock, which may be simulated.
//
// A client holds a lock from the moment when it gets the reply until the end of the TTL. The TTL begins with the reply, as
// most clients assume. But if the reply was late, the TTL begins earlier: at the time when a prompt reply would have
// arrived. Ringmain does not promise more.
//
// As soon as a client sends the release, it no longer holds the lock. An error or a missing reply does not change who holds
// the lock.
package lockcheck

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Log records when clients believe that they hold a lock. It may be used concurrently.
type Log struct {
	promptLimit func(ttl time.Duration) time.Duration

	mu    sync.Mutex
	holds []*Hold
}

// New returns an empty log. promptLimit returns the longest time that a prompt reply can take if the lock has the given TTL.
func New(promptLimit func(ttl time.Duration) time.Duration) *Log {
	return &Log{promptLimit: promptLimit}
}

// Hold is the time in which a client believes that it holds a lock. Only the client's goroutine may use it.
type Hold struct {
	log         *Log
	key, client string
	from, until time.Duration // when the client gets the lock, and when it no longer holds the lock
	fence       int64         // fencing number, or 0
}

// Granted records that a client got a lock. sent and received are the times of the request and of the reply.
func (l *Log) Granted(key, client string, sent, received, ttl time.Duration) *Hold {
	h := &Hold{log: l, key: key, client: client, from: received, until: l.endOfHold(sent, received, ttl)}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holds = append(l.holds, h)
	return h
}

// endOfHold returns the time at which the client stops holding a lock. The package comment explains the effect of late
// replies.
func (l *Log) endOfHold(sent, received, ttl time.Duration) time.Duration {
	return min(received, sent+l.promptLimit(ttl)) + ttl
}

// Until returns the time at which the client stops holding the lock.
func (h *Hold) Until() time.Duration { return h.until }

// Extended records that the client has extended the lock. The parameters are as for Granted. If the client no longer held the
// lock when the reply arrived, Extended has no effect.
func (h *Hold) Extended(sent, received, ttl time.Duration) {
	if received < h.until {
		h.set(func() { h.until = h.log.endOfHold(sent, received, ttl) })
	}
}

// Ended records that the client releases the lock, or learns that it has lost it.
func (h *Hold) Ended(at time.Duration) { h.set(func() { h.until = min(h.until, at) }) }

// SetFence records the fencing number.
func (h *Hold) SetFence(fence int64) { h.set(func() { h.fence = fence }) }

func (h *Hold) set(change func()) {
	h.log.mu.Lock()
	defer h.log.mu.Unlock()
	change()
}

func (h *Hold) String() string {
	return fmt.Sprintf("%s by %s from %v to %v with number %d", h.key, h.client, h.from, h.until, h.fence)
}

// Grants returns the number of recorded grants.
func (l *Log) Grants() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.holds)
}

// Overlaps describes each case in which two clients held the same lock at once.
func (l *Log) Overlaps() (found []string) {
	var longest *Hold // among the earlier holds of this key, the one that ends last
	for _, h := range l.sortedHolds() {
		if h.until <= h.from {
			continue // the client never held the lock, because the TTL ended before the reply arrived
		}
		if longest != nil && longest.key == h.key {
			if h.from < longest.until {
				found = append(found, fmt.Sprintf("%v overlaps %v", h, longest))
			}
			if h.until < longest.until {
				continue
			}
		}
		longest = h
	}
	return found
}

// FencesOutOfOrder describes each fencing number that is not larger than those of all earlier holders of the lock.
func (l *Log) FencesOutOfOrder() (found []string) {
	var highest *Hold // among the earlier holds of this key, the one with the largest number
	for _, h := range l.sortedHolds() {
		if h.fence == 0 {
			continue
		}
		if highest != nil && highest.key == h.key && h.fence <= highest.fence {
			found = append(found, fmt.Sprintf("%v is not above %v", h, highest))
			continue
		}
		highest = h
	}
	return found
}

// sortedHolds returns the holds, sorted by key and then by the time when they began.
func (l *Log) sortedHolds() []*Hold {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := slices.Clone(l.holds)
	slices.SortStableFunc(list, func(a, b *Hold) int {
		return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.from, b.from))
	})
	return list
}
