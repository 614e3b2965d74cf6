package voting

import (
	"time"

	"ringmain/internal/consensus/terms"
)

// A proxy goes on with keys to which the servers give a longer max_ttl. Other proxies can then grant locks that outlast its own, so it
// guards against their loss as those proxies do.

// lockBound limits the locks that a server can have. The zero value is below any other.
type lockBound struct {
	// ttl is the longest TTL, and life the result of terms.LockLife.
	ttl, life time.Duration
}

func (b lockBound) covering(other lockBound) lockBound {
	return lockBound{max(b.ttl, other.ttl), max(b.life, other.life)}
}

// boundOf returns the zero value unless theirs lengthens locks of own. It then covers all patterns, as the pauses of a Change assume.
func boundOf(own, theirs terms.Terms) lockBound {
	if !theirs.Lengthens(own) {
		return lockBound{}
	}
	var ttl time.Duration
	var drift float64
	for _, p := range theirs.Locks() {
		ttl, drift = max(ttl, p.MaxTTL), max(drift, p.Drift)
	}
	return lockBound{ttl, terms.LockLife(ttl, drift)}
}

// reviewBound adapts quarantines and clock watches to the terms of the servers. A bound only falls once its last locks have ended.
func (q *Set) reviewBound() {
	next, now := lockBound{q.MaxTTL, Quarantine(q.MaxTTL, q.Drift)}, q.Clock.Now().Monotonic
	for _, s := range q.servers {
		next = next.covering(s.bound)
	}
	if next.covering(q.bound) == next {
		q.boundUntil = now + next.life
	} else if now < q.boundUntil {
		next = next.covering(q.bound)
	}
	if next == q.bound {
		return
	}
	q.bound, q.boundUntil = next, now+next.life
	for _, s := range q.servers {
		s.clockWatch.cover(next.ttl)
		// This proxy may have missed the change, so even a quarantine that has ended may have been too short.
		if s.loss.reason != "" {
			s.quarantine(now-s.loss.at, s.loss.reason)
		}
	}
}

// LockLife returns the time after which all present locks have ended, including those of proxies with a longer max_ttl.
func (q *Set) LockLife() time.Duration { return q.bound.life }

// LongerTTLs returns the servers' max_ttl of each pattern of locks, by its keys, if the Difference is LongerTTL. Otherwise, it returns nil.
func (q *Set) LongerTTLs() map[string]time.Duration {
	if q.difference() != LongerTTL {
		return nil
	}
	longest := map[string]time.Duration{}
	for _, s := range q.servers {
		if s.isOnlyLonger && s.currentProblem() == "" {
			for _, p := range s.terms.Locks() {
				longest[p.Keys] = max(longest[p.Keys], p.MaxTTL)
			}
		}
	}
	return longest
}
