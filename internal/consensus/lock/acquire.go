package lock

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"ringmain/internal/consensus/voting"
)

const (
	// The votes for a lock are split if several tokens have votes, but none of these tokens has a majority. The proxy then
	// waits for a random time from minSplitPause to maxSplitPause, and asks for votes again.
	minSplitPause = 5 * time.Millisecond
	maxSplitPause = 25 * time.Millisecond
)

// acquisition takes either all locks of a request or none of them.
type acquisition struct {
	e *Engine
	r Request
	acquireOptions
	// done gets the result and the last attempt. If no server was asked, the attempt is nil.
	done    func(Result, *attempt)
	retries int // how many more attempts are allowed if the votes are split
}

type acquireOptions struct {
	// extend decides what happens if the token already holds some of the locks. If extend is true, the acquisition extends
	// these locks. If extend is false, the acquisition fails, as if another token held them.
	extend bool
	// reportsValidity is true if the reply tells the client how long the lock is valid. In this case, the lock may be
	// valid for less than its TTL.
	reportsValidity bool
	// isFenced is true if the lock gets a fencing number before the reply.
	isFenced bool
}

// vote is one server's answer in an attempt.
type vote struct {
	state voteState
	// If the server has refused its vote, holders has the state of each key on this server.
	holders []reading
	// heldBefore is set if the server has granted its vote, and the token already held all locks on this server before the
	// attempt.
	heldBefore bool
}

type voteState uint8

const (
	votePending voteState = iota
	voteGranted
	voteRefused
	// voteMissing means that the server has not voted, and will not vote in this attempt. voteUnknown means that the
	// server has not answered in time, but may have voted.
	voteMissing
	voteUnknown
	// voteStale means that the token already holds a lock on the server, but with an unexpected op. The server has
	// changed nothing.
	voteStale
)

// attempt is one attempt to get the votes of a majority. The locks that an attempt creates get the grant and the op of this
// attempt (see companionPrefix).
type attempt struct {
	*acquisition
	grant, op string
	// terms, began and took belong to the latest round that has stored a lease (see prolong). took is the time of its majority.
	terms terms
	began voting.Instant
	took  time.Duration
	era   uint64 // see voting.Call
	// before[i] has the ops that the locks may have had on server i before the attempt. Only locks with one of these ops
	// are extended.
	before  [][]string
	votes   []vote
	rounds  []int   // how many answers with an unexpected op each server has sent
	regain  *regain // nil unless the attempt may extend locks
	decided bool
	won     bool
	// isLimited is set once limitWait has begun to count.
	isLimited bool
	// lacksMajority is set if too few servers have answered to prolong the locks.
	lacksMajority bool
}

// Acquire takes all locks of a request if they are free. If the result is No, Result.Left is the remaining time of the
// current holder. If the result is not Yes, the client has none of the locks.
func (e *Engine) Acquire(r Request, done func(Result)) (cancel func()) {
	return e.scheduleAcquire(r, done, func(done func(Result)) {
		e.acquire(r, acquireOptions{}, func(result Result, _ *attempt) { done(result) })
	})
}

// AcquireOrExtend is like Acquire, but also extends the locks that the token already holds. It never shortens the
// remaining time of a lock.
func (e *Engine) AcquireOrExtend(r Request, done func(Result)) (cancel func()) {
	return e.scheduleAcquire(r, done, func(done func(Result)) {
		e.acquire(r, acquireOptions{extend: true}, func(result Result, _ *attempt) { done(result) })
	})
}

// acquire asks the servers for the locks. The caller ensures that no other operation of this proxy works on the same
// keys (see gate.go).
func (e *Engine) acquire(r Request, options acquireOptions, done func(Result, *attempt)) {
	countAndReport := func(result Result, t *attempt) {
		e.stats.acquired(result.Verdict)
		done(result, t)
	}
	a := &acquisition{e: e, r: r, acquireOptions: options, done: countAndReport, retries: e.pattern(r).SplitRetries}
	a.try()
}

// try asks all servers for their votes.
func (a *acquisition) try() {
	e := a.e
	if text := e.majorityError(voting.Vote); text != "" {
		a.done(failed(text), nil)
		return
	}
	n := e.servers.Len()
	t := &attempt{
		acquisition: a, grant: e.newGrant(), op: e.newOp(), terms: a.termsAfter(e.expectedRound()), began: e.clock.Now(), era: e.servers.Era(),
		before: e.cachedOps(a.r.Keys, a.r.Token), votes: make([]vote, n), rounds: make([]int, n),
	}
	if a.extend {
		t.regain = e.newRegain(a.r, t.terms, t.op)
	}
	e.callAll(t.script(), a.r.Keys, t.terms.timeout, t.args, t.answered)
}

// script returns the script that asks a server for its vote.
func (t *attempt) script() *voting.Script {
	if t.extend {
		return acquireOrExtendScript
	}
	return acquireScript
}

// args returns the script's arguments for a server.
func (t *attempt) args(server int) []string {
	args := []string{t.r.Token, millis(t.terms.lease), companion{grant: t.grant, op: t.op, pad: t.terms.pad}.String()}
	if !t.extend {
		return args
	}
	comparedBytes := len(t.r.Token) + 1 // one more than the token has: otherwise, a longer token that begins with this one would also match
	if t.r.Prefix > 0 {
		comparedBytes = t.r.Prefix
	}
	args = append(args, strconv.Itoa(comparedBytes))
	return append(args, t.before[server]...)
}

// answered is called with a server's answer. If locks on the server have unexpected ops, the answer contains these ops, and
// the server gets a new request with them. Every other answer is recorded as the server's vote. If the outcome is now
// certain, the attempt ends.
func (t *attempt) answered(server int, a voting.Answer) {
	v := readVote(a, len(t.r.Keys))
	if v.state == voteStale && !t.decided {
		t.before[server] = nil
		for _, op := range a.Values[1:] {
			t.before[server] = addOps(t.before[server], op.Text)
		}
		if t.rounds[server]++; t.rounds[server] < maxRounds && len(t.before[server]) > 0 {
			call := voting.Call{Server: server, Script: t.script(), Keys: scriptKeys(t.r.Keys), Args: t.args(server), Within: t.terms.timeout, Era: t.era}
			t.e.servers.Call(call, func(a voting.Answer) { t.answered(server, a) })
			return
		}
	}
	switch {
	case t.regain == nil:
	case v.state == voteGranted && len(a.Values) > 1:
		t.regain.has(server, a.Values[2:])
	case v.state == voteStale:
		defer t.regain.misses(server) // after settleVote, which would drop the op of the copy
	}
	if v.state == voteStale {
		v.state = voteMissing // other proxies have changed the lock before each request, so give up on this server
	}
	t.votes[server] = v
	if t.decided {
		t.settleVote(server)
		return
	}
	t.decide()
}

// readVote interprets an answer to acquireScript or acquireOrExtendScript.
func readVote(a voting.Answer, keys int) vote {
	switch {
	case a.Outcome == voting.Unknown:
		return vote{state: voteUnknown}
	case a.Outcome == voting.NotDone:
		return vote{state: voteMissing}
	case len(a.Values) > 0 && a.Values[0].Int == statusDone:
		return vote{state: voteGranted, heldBefore: len(a.Values) > 1 && a.Values[1].Int == 1}
	case len(a.Values) > 1 && a.Values[0].Int == statusStale:
		return vote{state: voteStale}
	case len(a.Values) == 1+3*keys: // statusRefused, and three values for each key
		return vote{state: voteRefused, holders: readings(a.Values[1:], keys)}
	}
	return vote{state: voteUnknown}
}

// decide ends the attempt as soon as its outcome is certain.
func (t *attempt) decide() {
	count := [voteStale + 1]int{}
	for _, v := range t.votes {
		count[v.state]++
	}
	majority := t.e.majority
	if count[voteGranted] >= majority {
		// A server that has just returned gives a new vote. Whether the token had the lock before then depends on the others.
		if before := t.heldBefore(); before == 0 || before >= majority || before+count[votePending] < majority {
			t.win()
		}
		return
	}
	heldOn, left := t.holder()
	if heldOn >= majority {
		t.lose()
		t.done(Result{Verdict: No, Left: left}, t)
		return
	}
	canWin := count[voteGranted]+count[votePending] >= majority
	canBeHeld := heldOn > 0 && heldOn+count[votePending] >= majority // one token may still turn out to hold a lock on a majority
	majorityAnswered := count[voteGranted]+count[voteRefused] >= majority
	switch {
	case canWin || canBeHeld: // more votes are needed for a decision
		if majorityAnswered {
			t.limitWait()
		}
	case t.era != t.e.servers.Era(): // the servers that know of the change have refused
		t.lose()
		t.try()
	case majorityAnswered: // the votes are split: no token can get a majority
		t.endSplit(left)
	case count[votePending] == 0:
		t.lose()
		t.done(failed(t.e.refusalOf(t.r.Keys)), t)
	}
}

// limitWait treats the votes as split if the remaining servers take much longer than the majority. The last attempt waits for them.
func (t *attempt) limitWait() {
	if t.isLimited || t.retries == 0 {
		return
	}
	t.isLimited = true
	t.e.clock.After(t.e.servers.StragglerWait(t.e.clock.Now().Since(t.began)), func() {
		if !t.decided && t.heldBefore() == 0 {
			_, left := t.holder()
			t.endSplit(left)
		}
	})
}

// endSplit ends an attempt if the votes are split among several tokens. If t.retries allows another attempt, endSplit
// schedules it. Otherwise, the acquisition fails, and timeLeft becomes Result.Left.
func (t *attempt) endSplit(timeLeft time.Duration) {
	t.lose()
	t.e.stats.Splits++
	if t.retries == 0 {
		t.done(Result{Verdict: No, Left: timeLeft}, t)
		return
	}
	t.retries--
	pause := minSplitPause + time.Duration(t.e.random.Int64N(int64(maxSplitPause-minSplitPause)))
	t.e.clock.After(pause, t.try)
}

// holder looks for the token that holds one of the keys on the most servers, and returns the number of these servers.
// With a majority of all servers, the token has the lock, and timeLeft is how much longer it keeps the majority.
// Without a majority, timeLeft is the longest remaining time on one of these servers.
func (t *attempt) holder() (servers int, timeLeft time.Duration) {
	for key := range t.r.Keys {
		for _, times := range t.leftByToken(key) {
			if len(times) < servers {
				continue
			}
			if len(times) > servers {
				servers, timeLeft = len(times), 0
			}
			slices.Sort(times)
			if servers >= t.e.majority {
				timeLeft = max(timeLeft, times[len(times)-t.e.majority])
			} else {
				timeLeft = max(timeLeft, times[len(times)-1])
			}
		}
	}
	return servers, timeLeft
}

// leftByToken looks at the servers that have refused their vote. For each token that holds the key on some of them, it
// returns the remaining times on these servers.
func (t *attempt) leftByToken(key int) map[string][]time.Duration {
	byToken := map[string][]time.Duration{}
	for _, v := range t.votes {
		if v.state == voteRefused && v.holders[key].held {
			holder := v.holders[key]
			byToken[holder.token] = append(byToken[holder.token], holder.left())
		}
	}
	return byToken
}

// win ends an attempt that has got a majority of the votes. If the votes took too long, the attempt still fails.
func (t *attempt) win() {
	t.decided, t.won, t.took = true, true, t.e.measure(t.began)
	t.remember()
	t.promise(func(result Result, inTime bool) {
		if inTime {
			t.succeed(result)
		} else {
			t.giveBack()
		}
	})
}

// giveBack ends an attempt whose majority has come too late.
func (t *attempt) giveBack() {
	text := fmt.Sprintf("NOQUORUM the votes took %v, which is too long for a lock of %v",
		t.e.clock.Now().Since(t.began).Round(time.Millisecond), t.terms.ttl)
	if t.lacksMajority {
		text = t.e.refusalOf(t.r.Keys)
	}
	t.won = false
	t.e.forget(t.r.Keys, t.r.Token, t.op)
	t.lose()
	t.done(failed(text), t)
}

// succeed reports the result of an attempt that has won in time.
func (t *attempt) succeed(result Result) {
	result.Extended = t.heldBefore() >= t.e.majority
	// If takenOp is set, the engine releases the locks when the client disconnects. But if t.extend is true, the token may
	// have held the locks before, so they must stay.
	if !t.extend {
		result.takenOp = t.op
	} else {
		t.regain.begin()
	}
	t.done(result, t)
}

// heldBefore returns on how many servers the token is known to have held all locks before the attempt.
func (t *attempt) heldBefore() (servers int) {
	for _, v := range t.votes {
		if v.heldBefore {
			servers++
		}
	}
	return servers
}

// remember stores in the cache which ops each server may have after the attempt.
func (t *attempt) remember() {
	ops := make([][]string, len(t.votes))
	for i, v := range t.votes {
		switch v.state {
		case voteGranted:
			ops[i] = []string{t.op}
		case votePending, voteUnknown:
			ops[i] = addOps(t.before[i], t.op)
		case voteRefused, voteMissing:
			ops[i] = t.before[i]
		}
	}
	t.e.remember(t.r.Keys, t.r.Token, ops, t.terms.lease)
}

// lose ends an attempt that has failed. It releases the locks that the attempt has created. Locks that the attempt has only
// extended have an older grant, so they stay.
func (t *attempt) lose() {
	t.decided = true
	mayHaveHeld := slices.ContainsFunc(t.before, func(ops []string) bool { return len(ops) > 0 })
	if t.extend && mayHaveHeld {
		t.remember()
	}
	for i := range t.votes {
		t.settleVote(i)
	}
}

// settleVote handles a server's vote after the attempt has been decided. If the client still has the lock, settleVote only
// records in the cache whether the server has stored the lock. Otherwise, it deletes the lock on this server.
//
// A vote can also arrive after the client has released the lock. The server may then have executed the release first, and
// the request for the vote second, because Ringmain sends them on different connections. So the lock is deleted again.
func (t *attempt) settleVote(server int) {
	state := t.votes[server].state
	switch {
	case t.won && t.e.mayHaveOp(t.r.Keys, t.r.Token, server, t.op):
		written, absent := state == voteGranted, state == voteRefused || state == voteMissing
		t.e.settleOp(t.r.Keys, t.r.Token, server, t.op, written, absent)
	case state == voteGranted || state == voteUnknown:
		t.e.releaseInBackground(server, t.r.Keys, t.r.Token, t.grant, []string{t.op}, t.terms.lease, state == voteUnknown)
	}
}
