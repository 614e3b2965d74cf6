package lock

import (
	"cmp"
	"hash/crc32"
	"strconv"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// Several counters allocate fencing numbers. register returns the index of the counter for a lock. All proxies must use
// the same counter for the same lock.
func register(key string) int {
	return int(crc32.ChecksumIEEE([]byte(key)) % FenceRegisters)
}

// If the locks of a pattern have no fencing numbers, noFencingReason returns the reason. Otherwise, it returns "".
func (e *Engine) noFencingReason(p *Pattern) string {
	switch {
	case !p.Fencing:
		return "fencing is off for " + p.Name
	case e.fences == nil || !e.servers.Persistent():
		return "the quorum has persistence: none, so a number could be assigned twice"
	}
	return ""
}

// AcquireFenced takes one lock. If fencing is on for the lock's pattern, the lock also gets a fencing number.
// Result.Validity can be shorter than the TTL.
func (e *Engine) AcquireFenced(r Request, done func(Result)) (cancel func()) {
	return e.scheduleAcquire(r, done, func(done func(Result)) { e.acquireFenced(r, done) })
}

// acquireFenced takes a lock and assigns a fencing number to it. The caller ensures that no other operation of this
// proxy works on the same key (see gate.go).
func (e *Engine) acquireFenced(r Request, done func(Result)) {
	options := acquireOptions{reportsValidity: true, isFenced: e.noFencingReason(e.pattern(r)) == ""}
	e.acquire(r, options, func(result Result, t *attempt) {
		if result.Verdict != Yes || !options.isFenced {
			done(result)
			return
		}
		e.assignNumber(r, "", []string{t.op}, func(numbered Result) { t.finishFenced(numbered, done) })
	})
}

// finishFenced ends an acquisition with a fencing number. The attempt has already taken the lock. numbered is the
// result of assigning the number. If the lock got no number, or got it too late, finishFenced releases the lock and
// reports an error.
func (t *attempt) finishFenced(numbered Result, done func(Result)) {
	fail := func() {
		err := cmp.Or(numbered.Err, misfit.Failure("NOQUORUM assigning a fencing number took too long"))
		t.e.releaseOp(t.r, t.op, func(Result) { done(failedWith(err)) })
	}
	if numbered.Verdict != Yes {
		fail()
		return
	}
	t.promise(func(granted Result, inTime bool) {
		if !inTime {
			fail()
			return
		}
		granted.Fence, granted.takenOp = numbered.Fence, t.op
		done(granted)
	})
}

// Fence returns the fencing number of a lock in Result.Fence. The number stays the same until the lock is released. If
// the token does not hold the lock, the result is No.
func (e *Engine) Fence(r Request, done func(Result)) (cancel func()) {
	if why := e.noFencingReason(e.pattern(r)); why != "" {
		done(failedWith(misfit.NoFencing.Errorf("there are no fencing numbers: %s", why)))
		return nil
	}
	return e.scheduleUrgent(r, done, func(done func(Result)) { e.fence(r, maxRounds, done) })
}

// fence reads the fencing number of a lock. If the lock has none, fence assigns a number to it. If another proxy
// changes the lock at the same time, fence tries again. rounds is the maximum number of attempts. The caller ensures
// that no other operation of this proxy works on the same key (see gate.go).
func (e *Engine) fence(r Request, rounds int, done func(Result)) {
	e.read(r.Keys,
		func(v *answers) bool { return e.fenceFrom(v, r, rounds, done) },
		func(text string) { done(failed(text)) })
}

// fenceFrom does the work of Engine.fence with the answers that have arrived so far. It returns false if it needs more
// answers.
func (e *Engine) fenceFrom(v *answers, r Request, rounds int, done func(Result)) (enough bool) {
	s, certain := v.state(0)
	switch {
	case !certain && v.more:
		return false
	case !certain:
		done(failed(v.undecidedError()))
		return true
	case !s.Held || s.Token != r.Token:
		done(Result{Verdict: No})
		return true
	}
	found := v.fenceState(0, r.Token)
	if found.number == 0 && found.anyNumber && v.more { // further answers may show that a majority has the number
		return false
	}
	if found.number > 0 {
		done(Result{Verdict: Yes, Fence: found.number})
		return true
	}
	if found.grant == "" { // no majority has the same grant, so the lock gets a new one
		found.grant = e.newGrant()
	}
	e.assignNumber(r, found.grant, found.ops, func(result Result) {
		changedMeanwhile := result.overtaken || result.Verdict == No // another proxy has extended or numbered the lock
		if changedMeanwhile && rounds > 1 {
			e.fence(r, rounds-1, done)
			return
		}
		done(result)
	})
	return true
}

// fenceState summarises the companions of a lock on all servers (see companionPrefix).
type fenceState struct {
	ops []string // all ops that the servers have for the lock
	// grant is the grant that a majority of the servers has for the lock. No other token can have held the lock since
	// this grant was created. If no majority has the same grant, grant is "".
	grant string
	// number is the fencing number. It is 0 unless a majority of the servers has the same number and the same grant.
	number int64
	// anyNumber is set if at least one server has a number.
	anyNumber bool
}

// isOpen reports whether the companions of further servers could show a majority for a grant or a number.
func (n fenceState) isOpen() bool { return n.grant == "" || n.anyNumber && n.number == 0 }

// isMissingIn reports whether a companion lacks the grant or the number of the majority.
func (n fenceState) isMissingIn(c companion) bool {
	return n.grant != "" && c.grant != "" && (c.grant != n.grant || c.fence < n.number)
}

// fenceState summarises the answers about the key with this index. It ignores servers on which the token does not hold the
// lock.
func (v *answers) fenceState(key int, token string) fenceState {
	var all []companion
	for _, readings := range v.all {
		if readings != nil && readings[key].token == token {
			all = append(all, readings[key].companion)
		}
	}
	return summarise(all, v.e.majority)
}

// summarise summarises the companions that several servers have for one lock.
func summarise(all []companion, majority int) (n fenceState) {
	grants, numbers := map[string]int{}, map[companion]int{}
	for _, c := range all {
		n.ops = addOps(n.ops, c.op)
		if grants[c.grant]++; grants[c.grant] >= majority {
			n.grant = c.grant
		}
		if c.fence == 0 {
			continue
		}
		n.anyNumber = true
		id := companion{grant: c.grant, fence: c.fence}
		if numbers[id]++; numbers[id] >= majority {
			n.number = c.fence
		}
	}
	return n
}

// assignNumber allocates a fencing number for a lock, and stores it on the servers on which the lock still has one of
// the given ops. The number is valid when a majority has stored it. On these servers, the lock had the same ops before
// and after the allocation. So the token held the lock when the number was allocated. This is why earlier holders have
// smaller numbers, and later holders have larger ones.
func (e *Engine) assignNumber(r Request, grant string, ops []string, done func(Result)) {
	e.fences.Next(register(r.Keys[0]), func(n int64, err error) {
		if err != nil {
			done(failedWith(misfit.From(err)))
			return
		}
		e.acrossEras(func(done func(Result)) { e.storeNumber(r, grant, ops, n, done) }, done)
	})
}

// storeNumber stores the fencing number n on the servers on which the lock still has one of the given ops. If grant is
// not "", it also replaces the lock's grant on these servers.
func (e *Engine) storeNumber(r Request, grant string, ops []string, n int64, done func(Result)) {
	if text := e.majorityError(voting.Vote); text != "" {
		done(failed(text))
		return
	}
	votes := &numberVotes{e: e, began: e.clock.Now(), awaited: e.servers.Len()}
	decided := false
	args := append([]string{r.Token, strconv.FormatInt(n, 10), grant}, ops...)
	e.callAll(fenceScript, r.Keys, e.settings.NodeTimeout, func(int) []string { return args }, func(_ int, a voting.Answer) {
		votes.add(a)
		if decided {
			return
		}
		var result Result
		if result, decided = votes.result(n); decided {
			done(result)
		}
	})
}

// numberVotes counts the answers to a request to store a fencing number.
type numberVotes struct {
	e       *Engine
	began   voting.Instant
	stored  []reading // the states of the lock on the servers that have stored the number
	refused int       // servers on which the token does not hold the lock, or the lock has an unexpected op
	larger  int       // servers on which the lock already has a larger number
	awaited int       // servers that have not answered yet
}

// add counts the answer of one server.
func (v *numberVotes) add(a voting.Answer) {
	v.awaited--
	switch {
	case a.Outcome != voting.Done || len(a.Values) == 0:
	case a.Values[0].Int == statusDone && len(a.Values) == 3:
		lease := time.Duration(a.Values[1].Int)*time.Millisecond - v.e.clock.Now().Since(v.began)
		v.stored = append(v.stored, reading{lease: lease, companion: parseCompanion(a.Values[2].Text)})
	case a.Values[0].Int == statusLargerNumber:
		v.larger++
	default:
		v.refused++
	}
}

// result returns the result of the attempt to store the number n. decided is false if further answers are needed.
func (v *numberVotes) result(n int64) (result Result, decided bool) {
	e := v.e
	switch {
	case len(v.stored) >= e.majority && nthLargest(v.stored, e.majority, reading.left) > 0:
		return Result{Verdict: Yes, Fence: n}, true
	case len(v.stored) >= e.majority || v.refused > e.spare(): // the lock has expired by now, or too many servers have refused the number
		return Result{Verdict: No}, true
	case v.larger > e.spare():
		return Result{Verdict: Failed, Err: misfit.Failure("UNCERTAIN another proxy is assigning a fencing number to the lock"), overtaken: true}, true
	case v.awaited > 0:
		return Result{}, false
	}
	return failed("NOQUORUM the fencing number could not be stored: " + e.servers.Missing(voting.Vote)), true
}
