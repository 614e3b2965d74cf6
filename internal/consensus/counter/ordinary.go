package counter

import (
	"slices"

	"ringmain/internal/consensus/misfit"
)

// A counter that was never changed is unused, even if servers have promised ballots for it. It may have been an ordinary key until its
// pattern was deployed, and must not start over then. So a round that finds it unused is followed by a lookup in the pools. The proposer
// waits for that, which keeps the order of the commands. No other counter ever causes a lookup.

// Ordinary finds the ordinary keys that counters would hide. The Engine calls it on its event loop. Keys are results of dbkey.Name.
type Ordinary interface {
	// MayExist reports whether an unused counter needs a lookup.
	MayExist(key string) bool
	// LookUp calls done once on the event loop, perhaps before it returns. refusal is the error for clients, or "" if the counter may start.
	LookUp(key string, done func(refusal string))
}

// Register is what a quorum has of a counter.
type Register struct {
	// IsUsed is also set for a deleted counter. N is 0 unless Exists is set.
	IsUsed, Exists bool
	N              int64
}

// Inspect reads a counter without a lookup. done is called as for Next.
func (e *Engine) Inspect(p *Pattern, key string, done func(Register, error)) {
	e.submit(e.register([]byte(key)), p, operation{op: opInspect, onResult: func(r result) {
		if r.kind == isError {
			done(Register{}, r.err())
			return
		}
		done(Register{IsUsed: r.kind != isNull, Exists: r.kind == isBulk, N: r.n}, nil)
	}})
}

// Adopt gives an unused counter its first value, and leaves any other as it is. So it can be repeated after an error, and by any number of
// proxies at once. done is called as for Next.
func (e *Engine) Adopt(p *Pattern, key string, n int64, done func(adopted bool, err error)) {
	e.submit(e.register([]byte(key)), p, operation{op: opAdopt, arg: n, onResult: func(r result) {
		if r.kind == isError {
			done(false, r.err())
			return
		}
		done(r.n == 1, nil)
	}})
}

// IsAtMaxKeys reports whether an error from Adopt is due to Pattern.MaxKeys.
func IsAtMaxKeys(err error) bool { return misfit.From(err).Cause == misfit.MaxKeys }

// isOwn reports whether an operation is Ringmain's own, and not a client's.
func isOwn(o operation) bool { return o.op == opCopy || o.op == opAdopt || o.op == opInspect }

// awaitsLookup reports whether a lookup decides the reply to an operation.
func awaitsLookup(o operation) bool { return !o.answered && !isOwn(o) }

// key returns the argument for Ordinary.
func (p *proposer) key() string { return p.register[0][len(clientRegister):] }

// needsLookup reports whether clients' commands must not be executed on the value v yet.
func (p *proposer) needsLookup(v value) bool {
	return v == (value{}) && !p.lookedUp && p.pattern.Ordinary != nil && p.pattern.Ordinary.MayExist(p.key())
}

// expectsRefusal reports whether the next round should only read. If refused commands asked for promises, they would write to the
// servers' disks, and compete with the adoption.
func (p *proposer) expectsRefusal() bool {
	return p.wasRefused && !p.lookedUp && p.disagreements < maxDisagreements && !slices.ContainsFunc(p.batch, isOwn)
}

// looksUp begins a lookup if the batch needs one. v is from a round that began after its commands had arrived.
func (p *proposer) looksUp(v value) bool {
	if !p.needsLookup(v) || !slices.ContainsFunc(p.batch, awaitsLookup) {
		return false
	}
	p.phase = lookingUp
	hasReturned := false // until then, the end of the round continues the proposer
	p.pattern.Ordinary.LookUp(p.key(), func(refusal string) {
		if p.endLookup(refusal); hasReturned {
			p.e.schedule(p)
		}
	})
	hasReturned = true
	return true
}

// endLookup refuses the clients' commands in the batch, or admits them to another round. They cannot use the earlier one, because the
// counter may have been adopted since, and its ordinary key deleted.
func (p *proposer) endLookup(refusal string) {
	p.lookedUp, p.wasRefused, p.disagreements = refusal == "", refusal != "", 0
	for i := range p.batch {
		if o := &p.batch[i]; p.wasRefused && awaitsLookup(*o) {
			o.answered = true
			p.unanswered--
			p.e.waiting--
			p.e.stats.NoQuorum++
			o.reply(nil, failure(refusal))
		}
	}
	p.phase = ready
}
