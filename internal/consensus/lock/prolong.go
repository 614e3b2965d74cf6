package lock

import (
	"fmt"
	"time"

	"ringmain/internal/consensus/voting"
)

const (
	// paceMemory is how long the time of a majority predicts the next one. So a slow quorum under load gets no second rounds.
	paceMemory = time.Second
	// fencedRounds is how many further rounds a fencing number takes at most without competition.
	fencedRounds = 3
)

// pace is how long a majority took to store the latest lease.
type pace struct {
	took time.Duration
	at   voting.Instant
}

// measure returns the time of a round that has just got its majority, and records it.
func (e *Engine) measure(began voting.Instant) time.Duration {
	now := e.clock.Now()
	e.pace = pace{took: now.Since(began), at: now}
	return e.pace.took
}

// expectedRound returns how long the next majority will probably take, or 0 if there is no recent one.
func (e *Engine) expectedRound() time.Duration {
	if e.clock.Now().Since(e.pace.at) > paceMemory {
		return 0
	}
	return e.pace.took
}

// termsAfter returns the terms of the acquisition on a quorum whose rounds take so long.
func (a *acquisition) termsAfter(round time.Duration) terms {
	if a.isFenced {
		round *= fencedRounds
	}
	return a.e.terms(a.r, round)
}

// promise calls done with what the client of an attempt that has won can rely on from now on, as in terms.grant. If the pad is used up,
// it prolongs the locks first.
func (t *attempt) promise(done func(result Result, inTime bool)) {
	grant := func() {
		result, inTime := t.terms.grant(t.began, t.e.clock.Now().Since(t.began), t.reportsValidity)
		result.lease = &lease{r: t.r, op: t.op, terms: t.terms, began: t.began, reportsValidity: t.reportsValidity}
		done(result, inTime)
	}
	if !t.terms.isLate(t.e.clock.Now().Since(t.began)) {
		grant()
		return
	}
	t.e.acrossEras(t.prolong, func(prolonged Result) {
		if prolonged.Verdict == Yes {
			t.promise(done)
			return
		}
		t.lacksMajority = prolonged.Verdict == Failed
		grant() // no server has shortened the locks
	})
}

// prolong gives the attempt's own locks a new lease, with a pad for rounds as slow as the last one. They keep their op, so whatever
// releases the attempt's votes still finds them. The result is No if the locks have ended or changed.
func (t *attempt) prolong(done func(Result)) {
	e := t.e
	terms, began := t.termsAfter(t.took), e.clock.Now()
	args := []string{t.r.Token, millis(terms.lease), fmt.Sprintf("%08x", terms.pad.Milliseconds()), t.op}
	stored, refused, missing, decided := 0, 0, 0, false
	e.callAll(prolongScript, t.r.Keys, terms.timeout, func(int) []string { return args }, func(_ int, a voting.Answer) {
		switch {
		case a.Outcome != voting.Done || len(a.Values) == 0:
			missing++
		case a.Values[0].Int == statusDone:
			stored++
		default:
			refused++
		}
		if decided || stored < e.majority && refused+missing <= e.spare() {
			return
		}
		decided = true
		switch {
		// After a gap between the leases, another token may have had the locks, with a larger fencing number.
		case stored >= e.majority && t.terms.validity(e.clock.Now().Since(t.began)) > 0:
			t.terms, t.began, t.took = terms, began, e.measure(began)
			done(Result{Verdict: Yes})
		case stored >= e.majority || missing == 0:
			done(Result{Verdict: No})
		default:
			done(Result{Verdict: Failed})
		}
	})
}
