package lock

import (
	"math"
	"time"

	"ringmain/internal/consensus/voting"
)

// Settings has the settings for all locks on one quorum.
type Settings struct {
	// NodeTimeout is the maximum time to wait for one server's answer.
	NodeTimeout time.Duration
	Patterns    []Pattern
}

// Pattern has the settings for the locks whose keys match one pattern.
type Pattern struct {
	// Name identifies the pattern in messages: `locks[0], "lock:*"`.
	Name string
	// MinTTL and MaxTTL limit the TTLs that clients may request.
	MinTTL, MaxTTL time.Duration
	// DefaultTTL is the TTL for commands without a TTL. If it is zero, such commands are refused.
	DefaultTTL time.Duration
	// DriftFactor is the maximum difference in speed between two machines' clocks: 0.01 is 1 %.
	DriftFactor float64
	// NodeTimeoutFactor is the maximum time to wait for one server's answer, as a part of the TTL: 0.01 is 1 %. This time
	// is never shorter than minTimeout, and never longer than Settings.NodeTimeout.
	NodeTimeoutFactor float64
	// SplitRetries is how often Ringmain asks the servers again if several clients got some of the votes, but no client got
	// a majority (see endSplit).
	SplitRetries int
	// PadTTL makes the servers keep a lock for longer than its TTL. Then the client can rely on the lock for the whole TTL,
	// counted from the arrival of the reply. Without PadTTL, the client can rely on the lock for less than the TTL.
	PadTTL bool
	// Fencing enables fencing numbers, if the Engine has Fences.
	Fencing bool
	// AllowDel allows DEL, which releases a lock no matter who holds it.
	AllowDel bool
	// MaxHold limits how long a client can hold a lock by extending it again and again. If it is zero, there is no
	// limit.
	MaxHold time.Duration
}

const (
	// minTimeout is the shortest wait for one server's answer.
	minTimeout = 5 * time.Millisecond
	// driftSlack is added to the allowance for drift, because servers count in whole milliseconds.
	driftSlack = 2 * time.Millisecond
	// shortBudget is the budget on a quick quorum. A lock that is not released outlasts its TTL by its budget.
	shortBudget = 100 * time.Millisecond
	// replyMargin is the part of a budget that must remain for the reply to reach the client's event loop, unless the budget is the longest.
	replyMargin = 50 * time.Millisecond
)

// terms are the times for an operation. They depend on the requested TTL and on the settings of the key's pattern.
type terms struct {
	// ttl is the TTL that the client requested. lease is the TTL that the keys have on the servers.
	ttl, lease time.Duration
	// pad is the last part of the lease. During this time, the servers still keep the lock, but the client must no
	// longer rely on it.
	pad time.Duration
	// timeout is the maximum time to wait for one server's answer. If the whole operation takes no longer than budget, the
	// client gets the full TTL. The longest budget is twice the timeout.
	timeout, budget time.Duration
	padded          bool // Pattern.PadTTL
}

// terms calculates the times for an operation that is expected to take so long. ttl must be a whole number of milliseconds.
//
// The clock of a server may be faster by the drift factor. So after the beginning of the operation, a server keeps the key
// for at least (lease-driftSlack)/(1+drift). With PadTTL, this time is at least ttl+budget. So if the operation takes no
// longer than its budget, the client can then use the lock for the whole TTL.
func (s *Settings) terms(p *Pattern, ttl, expected time.Duration) terms {
	t := terms{ttl: ttl, lease: ttl, padded: p.PadTTL}
	t.timeout = min(max(time.Duration(float64(ttl)*p.NodeTimeoutFactor), minTimeout), max(s.NodeTimeout, time.Millisecond))
	t.budget = min(max(shortBudget, 2*expected+replyMargin), 2*t.timeout)
	if t.padded {
		t.lease = wholeMillis(ttl + t.budget + p.allowance(ttl+t.budget))
		t.pad = t.lease - ttl
	} else {
		t.pad = wholeMillis(p.allowance(ttl))
	}
	return t
}

// isLate reports whether an operation that has taken so long needs another round. That one gets a larger budget, up to the longest.
func (t terms) isLate(elapsed time.Duration) bool {
	return t.canGrow() && elapsed > t.budget-replyMargin
}

// canGrow reports whether another round could get a larger budget.
func (t terms) canGrow() bool { return t.padded && t.budget < 2*t.timeout }

// allowance returns how far the clocks of two machines can drift apart within the duration d.
func (p *Pattern) allowance(d time.Duration) time.Duration {
	return time.Duration(math.Ceil(float64(d)*p.DriftFactor)) + driftSlack
}

// wholeMillis rounds up to whole milliseconds.
func wholeMillis(d time.Duration) time.Duration {
	return (d + time.Millisecond - 1) / time.Millisecond * time.Millisecond
}

// validity returns how much longer the client can rely on the lock. elapsed is the time since the operation began. The
// result is at most the TTL. If the operation took too long, the result is zero or negative.
func (t terms) validity(elapsed time.Duration) time.Duration {
	if t.padded {
		return min(t.ttl, t.ttl+t.budget-elapsed)
	}
	return t.ttl - t.pad - elapsed
}

// replyTime is the time that Ringmain allows for passing the reply from the engine's event loop to the client's event loop.
// If the reply tells the client how long the lock is valid, replyTime is subtracted from this validity.
const replyTime = 5 * time.Millisecond

// grant returns the result of an operation that has succeeded. began is the time when the operation began, and elapsed is
// how long it took. reportsValidity is true if the reply tells the client how long the lock is valid. In this case, the
// lock may be valid for less than its TTL. inTime is false if the operation took too long.
func (t terms) grant(began voting.Instant, elapsed time.Duration, reportsValidity bool) (result Result, inTime bool) {
	// usable is the time for which the client can rely on the lock. latest is the time within which the reply must
	// reach the client. Both times are counted from the beginning of the operation. Without PadTTL, the reply can
	// arrive at any time while the lock is usable, because clients must expect that a lock ends before its TTL.
	usable := t.ttl - t.pad
	if t.padded {
		usable = t.ttl + t.budget
	}
	validity := t.validity(elapsed)
	latest := usable
	switch {
	case reportsValidity:
		validity = min(validity, usable-elapsed-replyTime)
		latest = usable - validity
	case !t.enough(validity):
		return Result{}, false
	case t.padded:
		latest = t.budget
	}
	return Result{Verdict: Yes, Validity: validity, latest: began.Plus(latest)}, validity > 0
}

// enough reports whether a lock with this validity can be granted if the reply does not tell the client the validity.
func (t terms) enough(validity time.Duration) bool {
	if t.padded {
		return validity >= t.ttl
	}
	return validity > 0
}
