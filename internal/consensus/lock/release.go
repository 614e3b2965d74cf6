package lock

import (
	"slices"

	"ringmain/internal/consensus/voting"
)

// release is a release of locks that is in progress.
type release struct {
	e *Engine
	r Request
	// If onlyOp is not "", locks with a different op are not released.
	onlyOp string
	// seen has the ops that servers have reported before the client got its reply.
	seen    []string
	ops     [][]string       // for each server, the ops that the locks can have on this server
	states  [][]releaseState // for each key, the state of each server
	rounds  []int            // how often each server was asked again
	decided bool
	done    func(Result)
}

type releaseState uint8

const (
	releasePending  releaseState = iota // the server has not answered yet
	releaseDone                         // the server had the lock, and has deleted it
	releaseNotHeld                      // the server did not have the token's lock
	releaseNoAnswer                     // not known: perhaps the server had the lock, and perhaps it still has it
)

// Release releases those locks of a request that its token holds. Result.Count is the number of released locks. If it
// is 0, the result is No. If the error is UNCERTAIN, the release continues in the background. cancel is always nil:
// locks must also be released for clients that disconnect without waiting for the reply.
func (e *Engine) Release(r Request, done func(Result)) (cancel func()) {
	e.scheduleUrgent(r, done, func(done func(Result)) { e.release(r, done) })
	return nil
}

// Force releases all locks of a request, no matter which tokens hold them.
func (e *Engine) Force(r Request, done func(Result)) (cancel func()) {
	r.Token = ""
	return e.Release(r, done)
}

// release asks the servers to release the locks. The caller ensures that no other operation of this proxy works on the
// same keys (see gate.go).
func (e *Engine) release(r Request, done func(Result)) {
	e.start(&release{e: e, r: r, ops: e.cachedOps(r.Keys, r.Token), done: countYes(&e.stats.Released, done)})
}

// releaseOp releases locks that the engine has taken for a client. It is called if this client has disconnected or gets
// an error. It only releases locks that still have the given op. If the client has taken the locks again through
// another proxy, the locks have a different op. The caller ensures that no other operation of this proxy works on the
// same keys (see gate.go).
func (e *Engine) releaseOp(r Request, op string, done func(Result)) {
	x := &release{e: e, r: r, onlyOp: op, done: done}
	for range e.servers.Len() {
		x.ops = append(x.ops, []string{op})
	}
	e.start(x)
}

// start sends the release to all servers.
func (e *Engine) start(x *release) {
	r, n := x.r, e.servers.Len()
	x.rounds = make([]int, n)
	for range r.Keys {
		x.states = append(x.states, make([]releaseState, n))
	}
	e.callAll(releaseScript, r.Keys, e.settings.NodeTimeout, func(server int) []string {
		return x.args(x.ops[server])
	}, x.answered)
}

// args returns the arguments for releaseScript: the token, an empty grant, and the ops.
func (x *release) args(ops []string) []string {
	return append([]string{x.r.Token, ""}, ops...)
}

// answered handles a server's answer. If locks on the server have unexpected ops, the answer contains these ops, and
// the method sends them to the server in a new request. Otherwise, the method records the answer, and replies to the
// client if the outcome is now certain.
func (x *release) answered(server int, a voting.Answer) {
	var stale []string
	if a.Outcome == voting.Done && len(a.Values) == 2*len(x.r.Keys) {
		stale = x.read(server, a.Values)
	} else {
		x.setNoAnswer(server)
	}
	if len(stale) > 0 {
		if !x.decided {
			x.seen = addOps(x.seen, stale...)
		}
		// After the reply, the client may have taken the lock again, with a new op. So release only locks whose op was
		// seen before the reply.
		retry := slices.DeleteFunc(stale, func(op string) bool { return !slices.Contains(x.seen, op) })
		if x.rounds[server] < maxRounds && len(retry) > 0 {
			x.rounds[server]++
			call := voting.Call{Server: server, Script: releaseScript, Keys: scriptKeys(x.r.Keys), Args: x.args(retry), Within: x.e.settings.NodeTimeout}
			x.ops[server] = addOps(x.ops[server], retry...)
			x.e.servers.Call(call, func(a voting.Answer) { x.answered(server, a) })
			return
		}
		x.setNoAnswer(server)
	}
	if x.decided {
		x.continueInBackground(server)
		return
	}
	x.decide()
}

// read evaluates a server's answer. If locks on the server have unexpected ops, it returns these ops.
func (x *release) read(server int, values []voting.Value) (stale []string) {
	for key := range x.r.Keys {
		state := &x.states[key][server]
		if *state != releasePending {
			continue
		}
		status, op := values[2*key].Int, values[2*key+1].Text
		switch {
		case status == statusDone:
			*state = releaseDone
		case status == statusRefused || x.onlyOp != "":
			*state = releaseNotHeld
		default:
			stale = append(stale, op)
		}
	}
	return stale
}

// setNoAnswer looks at the states of one server, and changes each releasePending to releaseNoAnswer.
func (x *release) setNoAnswer(server int) {
	for key := range x.states {
		if x.states[key][server] == releasePending {
			x.states[key][server] = releaseNoAnswer
		}
	}
}

// releaseOutcome is the outcome of a release for one lock.
type releaseOutcome uint8

const (
	outcomeOpen releaseOutcome = iota // depends on servers that have not answered yet
	outcomeReleased
	outcomeNotHeld
	outcomeUnknown
)

// judgeRelease returns the outcome for one lock. states has the state of each server. The lock counts as released if at
// least one server had it, and if a majority had it or may have had it (releaseNoAnswer). spare is the number of
// servers that are not needed for a majority. While answers are to come, it also waits for a majority that is rid of the
// lock, so that the next command finds it free through any proxy.
func judgeRelease(states []releaseState, spare int) releaseOutcome {
	count := [releaseNoAnswer + 1]int{}
	for _, s := range states {
		count[s]++
	}
	switch {
	case count[releaseNotHeld] > spare:
		return outcomeNotHeld
	case count[releasePending] > 0 && count[releasePending]+count[releaseNoAnswer] > spare:
		return outcomeOpen
	case count[releaseDone] > 0 && count[releaseNotHeld]+count[releasePending] <= spare:
		return outcomeReleased
	case count[releasePending] > 0:
		return outcomeOpen
	}
	return outcomeUnknown
}

// decide replies to the client as soon as the outcome is certain for all keys. If a server has not answered by then,
// the release continues on this server in the background.
func (x *release) decide() {
	result := Result{Verdict: No}
	uncertain := false
	for _, states := range x.states {
		switch judgeRelease(states, x.e.spare()) {
		case outcomeOpen:
			return
		case outcomeReleased:
			result.Count++
		case outcomeUnknown:
			uncertain = true
		}
	}
	x.decided = true
	x.e.forget(x.r.Keys, x.r.Token, x.onlyOp)
	for server := range x.ops {
		x.continueInBackground(server)
	}
	switch {
	case uncertain:
		result = failed("UNCERTAIN the lock may be held until its TTL ends: " + x.e.servers.Missing(voting.Release))
	case result.Count > 0:
		result.Verdict = Yes
	}
	for _, k := range x.r.Keys {
		x.e.wake(k)
	}
	x.done(result)
}

// If the state of a server is releaseNoAnswer for some keys, continueInBackground releases the locks of these keys on
// this server in the background.
func (x *release) continueInBackground(server int) {
	var keys []string
	for key, states := range x.states {
		if states[server] == releaseNoAnswer {
			keys = append(keys, x.r.Keys[key])
		}
	}
	if len(keys) == 0 {
		return
	}
	// This server may also have the ops that other servers have reported.
	ops := addOps(x.ops[server], x.seen...)
	x.e.releaseInBackground(server, keys, x.r.Token, "", ops, x.e.longest(x.r), false)
}
