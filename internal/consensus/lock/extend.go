package lock

import (
	"fmt"
	"slices"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// maxRounds limits how often an operation asks the same server. An operation asks a server again if a lock on this
// server has an unexpected op.
const maxRounds = 3

// extension is an extension of locks that is in progress.
type extension struct {
	e     *Engine
	r     Request
	terms terms
	op    string // the new op, which this extension stores
	began voting.Instant
	era   uint64 // see voting.Call
	// seen has the ops that servers have reported before the client got its reply.
	seen []string
	// ops[s] has all ops that the locks may have on server s.
	ops     [][]string
	states  []extendState
	rounds  []int         // requests sent to each server
	left    time.Duration // how long other tokens will still hold the locks, according to the answers so far
	regain  *regain
	unasked []int // the servers that were barred when the extension began
	decided bool
	done    func(Result)
}

type extendState uint8

const (
	extendPending extendState = iota
	extendDone
	extendNotHeld // the token does not hold all locks on the server
	extendTooOld  // the token has held a lock for longer than max_hold
	extendNotDone // the server has not extended the locks, and never will
	extendUnknown // the server may have extended the locks
)

// Extend gives the locks of a request a new TTL. The new TTL starts now. Each server extends either all of these locks
// or none. If the token does not hold all of them, the result is No. If the error is UNCERTAIN, the locks may have the
// old TTL or the new one.
func (e *Engine) Extend(r Request, done func(Result)) (cancel func()) {
	return e.scheduleUrgent(r, done, func(done func(Result)) {
		if r.Add {
			e.addToRemaining(r, done)
			return
		}
		e.extend(r, done)
	})
}

// addToRemaining adds the request's TTL to the remaining time of a lock. If the request has several locks, all of them
// get the same TTL: their longest remaining time plus the TTL of the request.
func (e *Engine) addToRemaining(r Request, done func(Result)) {
	e.query(r.Keys, func(states []State, text string) {
		if text != "" {
			done(failed(text))
			return
		}
		var left time.Duration
		for _, s := range states {
			if !s.Held || s.Token != r.Token {
				done(Result{Verdict: No, Left: s.Left})
				return
			}
			left = max(left, s.Left)
		}
		r.TTL += left.Truncate(time.Millisecond)
		if longest := e.pattern(r).MaxTTL; r.TTL > longest {
			done(failedWith(misfit.LongTTL.Errorf("the lock would have a TTL of %v, more than max_ttl, %v", r.TTL, longest)))
			return
		}
		e.extend(r, done)
	})
}

// extend asks the servers to extend the locks. The caller ensures that no other operation of this proxy works on the
// same keys (see gate.go).
func (e *Engine) extend(r Request, done func(Result)) {
	e.acrossEras(func(done func(Result)) { e.tryToExtend(r, e.expectedRound(), done) }, countYes(&e.stats.Extended, done))
}

// tryToExtend waits a moment for a majority, because a holder may give up after one error, and a new proxy needs time for slow servers.
// expected is the time for which the pad must suffice.
func (e *Engine) tryToExtend(r Request, expected time.Duration, done func(Result)) {
	if e.gate.capacity.awaitsMajority() {
		e.clock.After(majorityCheckEvery, func() { e.tryToExtend(r, expected, done) })
		return
	}
	if text := e.majorityError(voting.Vote); text != "" {
		done(failed(text))
		return
	}
	n := e.servers.Len()
	x := &extension{
		e: e, r: r, terms: e.terms(r, expected), op: e.newOp(), began: e.clock.Now(), era: e.servers.Era(), ops: e.cachedOps(r.Keys, r.Token),
		states: make([]extendState, n), rounds: make([]int, n), done: done,
	}
	x.regain = e.newRegain(r, x.terms, x.op)
	for server := range n {
		if !e.mayVote(server) {
			x.unasked = append(x.unasked, server)
		}
	}
	e.callAll(extendScript, r.Keys, x.terms.timeout, func(server int) []string { return x.nextArgs(server, x.ops[server]) }, x.answered)
}

// nextArgs returns the script's arguments for the next request to a server. ops lists the ops that the server's locks
// may have at the moment. nextArgs also records that these locks may have the new op, x.op, from now on.
func (x *extension) nextArgs(server int, ops []string) []string {
	x.rounds[server]++
	x.ops[server] = addOps(ops, x.op)
	pad := fmt.Sprintf("%08x", x.terms.pad.Milliseconds())
	args := []string{x.r.Token, millis(x.terms.lease), x.op, pad, x.e.oldestGrant(x.e.pattern(x.r))}
	return append(args, ops...)
}

// answered handles a server's answer. If locks on the server have unexpected ops, the answer contains these ops, and
// the method sends them to the server in a new request. Otherwise, the method records the answer, and ends the
// extension if the outcome is now certain.
func (x *extension) answered(server int, a voting.Answer) {
	state := x.read(server, a)
	if state == extendPending && !x.decided && x.askAgain(server, a.Values[1:]) {
		return
	}
	switch state {
	case extendDone:
		x.regain.has(server, a.Values[1:])
	case extendNotHeld, extendPending:
		defer x.regain.misses(server) // after settleOp, which would drop the op of the copy
	}
	if state == extendPending {
		state = extendNotDone // other proxies have changed the lock before each attempt, so give up on this server
	}
	x.states[server] = state
	if x.decided { // the client has its reply, but the engine must still remember which op the server has stored
		written, absent := state == extendDone, state == extendNotDone || state == extendTooOld
		x.e.settleOp(x.r.Keys, x.r.Token, server, x.op, written, absent)
		return
	}
	x.decide()
}

// askAgain asks a server again, with the ops that the server has returned. It returns false if the server has already
// got maxRounds requests, or if there are too many ops for a request.
func (x *extension) askAgain(server int, ops []voting.Value) bool {
	seen := make([]string, 0, len(ops)+1)
	for _, v := range ops {
		seen = addOps(seen, v.Text)
	}
	if x.rounds[server] >= maxRounds || len(seen) == 0 {
		return false
	}
	x.seen = addOps(x.seen, seen...)
	call := voting.Call{Server: server, Script: extendScript, Keys: scriptKeys(x.r.Keys), Args: x.nextArgs(server, seen), Within: x.terms.timeout, Era: x.era}
	x.e.servers.Call(call, func(a voting.Answer) { x.answered(server, a) })
	return true
}

// read evaluates a server's answer. If a lock on the server has an unexpected op, the result is extendPending. If the
// server has not stored the new op, read removes this op from x.ops.
func (x *extension) read(server int, a voting.Answer) extendState {
	switch {
	case a.Outcome == voting.NotDone:
		x.ops[server] = removeOp(x.ops[server], x.op)
		return extendNotDone
	case a.Outcome != voting.Done || len(a.Values) == 0:
		return extendUnknown
	}
	switch a.Values[0].Int {
	case statusDone:
		x.ops[server] = []string{x.op}
		return extendDone
	case statusRefused:
		x.ops[server] = nil
		for _, r := range readings(a.Values[1:], len(x.r.Keys)) {
			if r.held && r.token != x.r.Token {
				x.left = max(x.left, r.left())
			}
		}
		return extendNotHeld
	case statusTooOld:
		x.ops[server] = removeOp(x.ops[server], x.op)
		return extendTooOld
	}
	x.ops[server] = removeOp(x.ops[server], x.op)
	return extendPending
}

// decide ends the extension as soon as its outcome is certain.
func (x *extension) decide() {
	count := [extendUnknown + 1]int{}
	for _, s := range x.states {
		count[s]++
	}
	switch {
	case count[extendDone] >= x.e.majority:
		elapsed := x.e.measure(x.began)
		if x.terms.isLate(elapsed) {
			x.repeat(elapsed)
			return
		}
		result, inTime := x.terms.grant(x.began, elapsed, false)
		if !inTime {
			x.end(failed(fmt.Sprintf("UNCERTAIN extending took %v, which is too long for a TTL of %v",
				elapsed.Round(time.Millisecond), x.terms.ttl)))
			return
		}
		result.lease = &lease{r: x.r, op: x.op, terms: x.terms, began: x.began}
		x.end(result)
	case count[extendNotHeld]+count[extendTooOld] > x.e.spare() && count[extendTooOld] > 0:
		x.end(failedWith(misfit.LongHold.Errorf("the lock has been held for longer than max_hold, %v", x.e.pattern(x.r).MaxHold)))
	case count[extendNotHeld] > x.e.spare():
		x.end(Result{Verdict: No, Left: x.left})
	case count[extendPending] > 0 && x.era == x.e.servers.Era(): // more answers are needed for a decision
	case count[extendPending] > 0: // acrossEras begins again, and need not wait for a replaced server that hangs
		x.end(failed("UNCERTAIN a server has been replaced meanwhile"))
	case count[extendDone] > 0 && slices.ContainsFunc(x.unasked, x.e.mayVote): // one server has returned, and another has just failed
		x.repeat(x.e.expectedRound())
	case count[extendDone] > 0 && len(x.unasked) > 0 && x.e.isStarting(): // the first servers to answer may include one that lacks the lock
		x.decided = true
		x.awaitUnasked()
	case count[extendDone]+count[extendUnknown] == 0:
		x.end(failed(x.e.refusalOf(x.r.Keys)))
	default:
		x.end(x.uncertain())
	}
}

// awaitUnasked repeats the extension when a new proxy has examined a further server, or has had the time.
func (x *extension) awaitUnasked() {
	if x.e.isStarting() && !slices.ContainsFunc(x.unasked, x.e.mayVote) {
		x.e.clock.After(majorityCheckEvery, x.awaitUnasked)
		return
	}
	x.repeat(x.e.expectedRound())
}

// isStarting reports whether a healthy server may not have been examined yet.
func (e *Engine) isStarting() bool { return e.clock.Now().Monotonic-e.started < voting.ReconnectTime }

// repeat begins again after servers have stored the new TTL. So no error may say that nothing has changed.
func (x *extension) repeat(expected time.Duration) {
	x.decided = true
	x.shareSeenOps()
	x.e.remember(x.r.Keys, x.r.Token, x.ops, x.terms.lease)
	x.e.tryToExtend(x.r, expected, func(result Result) {
		if result.Verdict == Failed {
			result = x.uncertain()
		}
		x.done(result)
	})
}

func (x *extension) uncertain() Result {
	return failed("UNCERTAIN the lock may end with its old TTL or with the new one: " + x.e.servers.Missing(voting.Vote))
}

// end updates the cache of ops, and reports the result. If the token does not hold the locks, end removes them from the
// cache. Otherwise, it stores the ops that the locks may now have on each server.
func (x *extension) end(result Result) {
	x.decided = true
	if result.Verdict == No {
		x.e.forget(x.r.Keys, x.r.Token, "") // "" removes the locks with all their ops
	} else {
		x.shareSeenOps()
		x.e.remember(x.r.Keys, x.r.Token, x.ops, x.terms.lease)
	}
	if result.Verdict == Yes {
		x.regain.begin()
	}
	x.done(result)
}

// shareSeenOps expects the ops that some servers have reported on those that have not answered, too. What these report after
// the client's reply must not be used, so a far server would otherwise keep the locks beyond their release.
func (x *extension) shareSeenOps() {
	for server, state := range x.states {
		if state != extendPending && state != extendUnknown {
			continue
		}
		if all := addOps(x.seen, x.ops[server]...); all != nil { // older ops come first, see settleOp
			x.ops[server] = all
		}
	}
}
