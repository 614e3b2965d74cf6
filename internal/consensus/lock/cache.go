package lock

import (
	"slices"
	"time"
)

// Each time a lock is taken or extended, it gets a new random number, its op (see companionPrefix). To extend or
// release a lock, the engine needs the current op. It remembers the ops of locks that it has taken or extended, so it
// usually needs only one round trip. If another proxy has taken or extended the lock, the engine needs one more round
// trip to get the op from the servers.
const (
	maxCached     = 100_000
	maxCachedSize = 1024 // bytes; if the key and the token together are longer, the lock is not remembered
	// maxOps is the maximum number of ops that the engine remembers for a lock on one server. There can be several: if
	// a server does not answer, it may have the previous op or the new one, so the engine remembers both.
	maxOps = 8
	// sweepEvery is the time between two removals of expired locks from the cache.
	sweepEvery = 5 * time.Second
)

// cachedLock is what the engine remembers about a lock.
type cachedLock struct {
	token string
	// ops[i] has the ops that the lock may have on server i.
	ops [][]string
	// until is the monotonic time at which the lock has certainly expired on all servers.
	until time.Duration
}

// cachedOps returns, for each server, the ops that the token's locks may have there. The list of a server is nil if the
// engine does not know these ops. The caller may change the outer slice.
func (e *Engine) cachedOps(keys []string, token string) [][]string {
	all := make([][]string, e.servers.Len())
	for _, k := range keys {
		lock := e.cache[k]
		if lock == nil || lock.token != token {
			continue
		}
		for i, ops := range lock.ops {
			all[i] = addOps(all[i], ops...)
		}
	}
	return all
}

// mayHold reports whether, according to the cache, the token may hold one of the locks.
func (e *Engine) mayHold(keys []string, token string) bool {
	for _, k := range keys {
		if lock := e.cache[k]; lock != nil && lock.token == token {
			return true
		}
	}
	return false
}

// isReleased reports whether this proxy has released the token's locks since it last took or extended them. It may also have had to
// forget them.
func (e *Engine) isReleased(keys []string, token string) bool {
	return !e.mayHold(keys, token) && slices.ContainsFunc(keys, func(k string) bool { return isCached(k, token) })
}

func isCached(key, token string) bool { return len(key)+len(token) <= maxCachedSize }

// addOp adds an op to those that the token's locks may have on a server.
func (e *Engine) addOp(keys []string, token string, server int, op string) {
	for _, k := range keys {
		if lock := e.cache[k]; lock != nil && lock.token == token {
			lock.ops[server] = addOps(lock.ops[server], op)
		}
	}
}

// remember stores in the cache, for each server, the ops that the token's locks may have there from now on.
func (e *Engine) remember(keys []string, token string, ops [][]string, lease time.Duration) {
	until := e.clock.Now().Monotonic + 2*lease + time.Second // more than enough, even if a request arrives late
	for _, k := range keys {
		if !isCached(k, token) {
			continue
		}
		if lock := e.cache[k]; lock != nil && lock.token == token {
			until = max(until, lock.until)
		} else if lock == nil && len(e.cache) >= maxCached {
			for other := range e.cache { // makes room by forgetting an arbitrary lock
				delete(e.cache, other)
				break
			}
		}
		e.cache[k] = &cachedLock{token: token, ops: slices.Clone(ops), until: until}
	}
	e.scheduleSweep()
}

// settleOp updates the cache when the engine has learned whether a server has stored an op. If written is true, the
// server has stored it, so earlier ops are gone. If absent is true, the server has not stored it, and never will.
func (e *Engine) settleOp(keys []string, token string, server int, op string, written, absent bool) {
	for _, k := range keys {
		lock := e.cache[k]
		if lock == nil || lock.token != token {
			continue
		}
		if at := slices.Index(lock.ops[server], op); at >= 0 && written {
			lock.ops[server] = lock.ops[server][at:]
		} else if at >= 0 && absent {
			lock.ops[server] = removeOp(lock.ops[server], op)
		}
	}
}

// mayHaveOp reports whether, according to the cache, one of the locks may have this op on a server.
func (e *Engine) mayHaveOp(keys []string, token string, server int, op string) bool {
	for _, k := range keys {
		if lock := e.cache[k]; lock != nil && lock.token == token && slices.Contains(lock.ops[server], op) {
			return true
		}
	}
	return false
}

// forget removes an op of the token's locks from the cache. If op is "", it removes the locks with all their ops.
func (e *Engine) forget(keys []string, token, op string) {
	for _, k := range keys {
		lock := e.cache[k]
		if lock == nil || lock.token != token {
			continue
		}
		hasOtherOps := false
		for i := range lock.ops {
			lock.ops[i] = removeOp(lock.ops[i], op)
			hasOtherOps = hasOtherOps || len(lock.ops[i]) > 0
		}
		if op == "" || !hasOtherOps {
			delete(e.cache, k)
		}
	}
}

// scheduleSweep makes the engine remove expired locks from the cache every sweepEvery, until the cache is empty.
func (e *Engine) scheduleSweep() {
	if e.sweeping || len(e.cache) == 0 {
		return
	}
	e.sweeping = true
	e.clock.After(sweepEvery, func() {
		e.sweeping = false
		now := e.clock.Now().Monotonic
		for k, lock := range e.cache {
			if lock.until < now {
				delete(e.cache, k)
			}
		}
		e.scheduleSweep()
	})
}

// addOps copies list, appends the ops that are not in it yet, and returns the copy. If the result would be longer than
// maxOps, it returns nil, which means that the ops are unknown.
func addOps(list []string, ops ...string) []string {
	list = slices.Clone(list)
	for _, op := range ops {
		if !slices.Contains(list, op) {
			list = append(list, op)
		}
	}
	if len(list) > maxOps {
		return nil
	}
	return list
}

// removeOp returns a copy of list without op.
func removeOp(list []string, op string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(other string) bool { return other == op })
}
