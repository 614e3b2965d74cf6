package lock

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"ringmain/internal/consensus/voting"
)

// Listed is a held lock in the result of List.
type Listed struct {
	Key, Token string
	// Left is how much longer the holder can rely on the lock.
	Left time.Duration
	// Fence is the fencing number, or 0.
	Fence int64
	// Servers is the number of servers that have the lock.
	Servers int
	// Waiting is the number of clients of this proxy that wait for the lock.
	Waiting int
}

const (
	// maxListed is the maximum number of locks in one listing. maxListedBytes is the maximum size of all their keys and
	// tokens together. maxPages is the maximum number of requests to all servers together. Each request returns a few
	// hundred keys.
	maxListed      = 10_000
	maxListedBytes = 64 << 20
	maxPages       = 100_000
	// In one iteration of the event loop, listing.evaluate handles at most evaluatedAtOnce keys.
	evaluatedAtOnce = 500
)

// listing scans the keys of all servers at the same time. It can miss locks that are taken or released during the scan.
type listing struct {
	e     *Engine
	match func(key string) bool
	found map[string][]timedReading // for each key, its state on each server
	// unfinished counts the servers that are still being scanned. completed counts the servers that were scanned
	// without an error.
	unfinished, completed int
	pages, bytes          int
	tooMany               bool     // a limit was exceeded
	keys                  []string // the keys that evaluate has not handled yet
	all                   []Listed
	done                  func(all []Listed, text string)
}

// timedReading is one server's state of a key, with the time of the answer.
type timedReading struct {
	reading
	at voting.Instant
}

// List finds all locks that a majority of the servers has, no matter through which proxy they were taken. It leaves out
// keys for which match returns false. done is called exactly once, perhaps before List returns. The arguments of done
// are all locks, sorted by key, and the text of an error reply or "". Only one listing can be in progress at a time.
func (e *Engine) List(match func(key string) bool, done func(all []Listed, text string)) {
	if e.listing {
		done(nil, "ERR the locks are being listed for another client; try again")
		return
	}
	if text := e.majorityError(voting.Vote); text != "" {
		done(nil, text)
		return
	}
	e.listing = true
	n := e.servers.Len()
	l := &listing{e: e, match: match, found: map[string][]timedReading{}, unfinished: n, done: done}
	for i := range n {
		l.page(i, "0")
	}
}

// page requests the next page of a server's locks.
func (l *listing) page(server int, cursor string) {
	call := voting.Call{Server: server, Script: scanScript, Args: []string{cursor, companionPrefix}, Within: l.e.settings.NodeTimeout}
	l.e.servers.Call(call, func(a voting.Answer) {
		next := l.store(server, a)
		switch next {
		case "0":
			l.completed++
		case "":
		default:
			l.page(server, next)
			return
		}
		if l.unfinished--; l.unfinished == 0 {
			l.end()
		}
	})
}

// store stores a page. It returns the cursor of the next page, "0" after the last one, or "" if the scan
// has failed.
func (l *listing) store(server int, a voting.Answer) (next string) {
	if l.pages++; l.tooMany || l.pages > maxPages {
		l.tooMany = true
		return ""
	}
	// The answer is a cursor, followed by four values for each lock.
	if a.Outcome != voting.Done || len(a.Values)%4 != 1 || a.Values[0].Text == "" {
		return ""
	}
	now := l.e.clock.Now()
	for lock := range slices.Chunk(a.Values[1:], 4) {
		key := lock[0].Text
		if !l.match(key) {
			continue
		}
		if l.found[key] == nil {
			if len(l.found) == maxListed {
				l.tooMany = true
				return ""
			}
			l.found[key] = make([]timedReading, l.e.servers.Len())
			l.bytes += len(key)
		}
		if l.bytes += len(lock[1].Text); l.bytes > maxListedBytes {
			l.tooMany = true
			return ""
		}
		l.found[key][server] = timedReading{readings(lock[1:], 1)[0], now}
	}
	return a.Values[0].Text
}

// end is called when no server is being scanned any more. It starts to evaluate the keys that were found, or reports an
// error.
func (l *listing) end() {
	switch {
	case l.tooMany:
		l.e.listing = false
		l.done(nil, fmt.Sprintf("ERR there are more than %d locks, or %d MiB of them: give a pattern that fewer match", maxListed, maxListedBytes>>20))
	case l.completed < l.e.majority:
		l.e.listing = false
		l.done(nil, l.e.servers.Refusal(voting.Vote))
	default:
		l.keys = slices.Sorted(maps.Keys(l.found))
		l.evaluate()
	}
}

// evaluate adds the locks that are held to l.all. It handles only some of the keys at once, and continues in a later
// iteration of the event loop.
func (l *listing) evaluate() {
	n := min(len(l.keys), evaluatedAtOnce)
	for _, key := range l.keys[:n] {
		if lock, held := l.e.majorityLock(key, l.found[key]); held {
			l.all = append(l.all, lock)
		}
	}
	if l.keys = l.keys[n:]; len(l.keys) > 0 {
		l.e.clock.After(0, l.evaluate)
		return
	}
	l.e.listing = false
	l.done(l.all, "")
}

// majorityLock returns the lock with this key if a majority of the servers has it. seen has the key's state on each
// server.
func (e *Engine) majorityLock(key string, seen []timedReading) (Listed, bool) {
	now := e.clock.Now()
	leftNow := func(s *timedReading) time.Duration {
		if !s.held {
			return 0
		}
		return s.left() - now.Since(s.at)
	}
	lefts := make([]time.Duration, 0, len(seen)) // the remaining times on all servers where lock.Token holds the lock
	for i := range seen {
		lock := Listed{Key: key, Token: seen[i].token}
		lefts = lefts[:0]
		for j := range seen {
			if left := leftNow(&seen[j]); left > 0 && seen[j].token == lock.Token {
				lefts = append(lefts, left)
				lock.Fence = max(lock.Fence, seen[j].companion.fence)
			}
		}
		if len(lefts) < e.majority {
			continue
		}
		slices.Sort(lefts)
		lock.Left, lock.Servers = lefts[len(lefts)-e.majority], len(lefts)
		if queue := e.waiters[key]; queue != nil {
			lock.Waiting = len(queue.waiters)
		}
		return lock, true
	}
	return Listed{}, false
}
