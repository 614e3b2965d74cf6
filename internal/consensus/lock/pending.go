package lock

import (
	"time"

	"ringmain/internal/consensus/voting"
)

const (
	// maxPending and maxPendingBytes limit the number and the memory of the pending releases. While a limit is reached,
	// Ringmain starts no further releases in the background. The locks concerned stay on the servers until their TTL
	// ends.
	maxPending      = 10_000
	maxPendingBytes = 32 << 20
	minPendingDelay = 50 * time.Millisecond
	maxPendingDelay = 2 * time.Second
	// strayTimeout is the time after which a server can no longer execute a request that it has not answered. By that
	// time, the proxy has closed the connection, and the fence (see package backend) prevents the server from executing
	// further commands of this connection.
	strayTimeout = time.Second
)

// pendingRelease is a release of locks on one server that continues in the background, after the client got its reply.
// It only deletes locks that have one of the ops in args, so it never deletes a newer lock.
type pendingRelease struct {
	server int
	keys   []string // the script's KEYS
	args   []string
	until  time.Duration // monotonic time at which the locks have certainly expired
	delay  time.Duration // pause before the next attempt
	size   int           // estimated memory in bytes
	// stray is set if the request that takes the locks could reach the server after the release. If the server does not
	// have the locks yet, the release is then sent again after strayTimeout.
	stray bool
}

// releaseInBackground releases a token's locks on one server, but only locks whose op is in the list ops. If grant is
// not "", the locks must also have this grant. releaseInBackground repeats the request until the server has executed
// it, or the locks have expired. lease is the longest time until the locks expire on the server. For stray, see
// pendingRelease.
func (e *Engine) releaseInBackground(server int, keys []string, token, grant string, ops []string, lease time.Duration, stray bool) {
	p := &pendingRelease{
		server: server, keys: scriptKeys(keys), args: append([]string{token, grant}, ops...),
		until: e.clock.Now().Monotonic + 2*lease + time.Second, delay: minPendingDelay, size: len(token) + 512,
		stray: stray,
	}
	for _, k := range keys {
		p.size += 2 * len(k) // the lock's key, and the key of its companion (see companionPrefix)
	}
	if len(ops) == 0 || e.pending >= maxPending || e.pendingBytes+p.size > maxPendingBytes {
		return
	}
	e.pending++
	e.pendingBytes += p.size
	e.tryPending(p)
}

// endPending is called when a pending release is complete, or when its locks have expired.
func (e *Engine) endPending(p *pendingRelease) {
	e.pending--
	e.pendingBytes -= p.size
}

// tryPending sends a pending release to its server. If the server does not execute the release, tryPending schedules
// another attempt.
func (e *Engine) tryPending(p *pendingRelease) {
	if e.servers.Barred(p.server, voting.Release) != "" {
		e.retryPending(p)
		return
	}
	call := voting.Call{Server: p.server, Script: releaseScript, Keys: p.keys, Args: p.args, Within: e.settings.NodeTimeout}
	e.servers.Call(call, func(a voting.Answer) {
		notHeld := len(a.Values) > 0 && a.Values[0].Int == statusRefused
		switch {
		case a.Outcome != voting.Done:
			e.retryPending(p)
		case p.stray && notHeld:
			// The request that takes the lock may still be on its way. Release the lock again after strayTimeout, when
			// that request has been executed or is lost.
			p.stray = false
			e.clock.After(strayTimeout, func() { e.tryPending(p) })
		default:
			e.endPending(p)
		}
	})
}

// retryPending schedules another attempt. If the locks will have expired by then, it ends the release instead.
func (e *Engine) retryPending(p *pendingRelease) {
	if e.clock.Now().Monotonic+p.delay > p.until {
		e.endPending(p)
		return
	}
	e.clock.After(p.delay+time.Duration(e.random.Int64N(int64(p.delay))), func() { e.tryPending(p) })
	p.delay = min(2*p.delay, maxPendingDelay)
}
