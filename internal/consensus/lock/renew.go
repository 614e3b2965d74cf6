package lock

import "ringmain/internal/consensus/voting"

// lease describes the locks that an acquisition or an extension has stored on a majority.
type lease struct {
	r               Request
	op              string
	terms           terms
	began           voting.Instant
	reportsValidity bool // see acquireOptions
}

// renew prolongs the locks of a result whose reply was too late, with a pad for twice the time that has passed. So a few renewals
// reach the longest budget. done gets the same result with a later deadline, or another verdict than Yes. Nothing is released.
func (e *Engine) renew(late Result, done func(Result)) {
	l := late.lease
	e.scheduleUrgent(l.r, done, func(done func(Result)) {
		t := &attempt{
			acquisition: &acquisition{e: e, r: l.r, acquireOptions: acquireOptions{reportsValidity: l.reportsValidity}},
			op:          l.op, terms: l.terms, began: l.began, took: e.clock.Now().Since(l.began),
		}
		e.acrossEras(t.prolong, func(prolonged Result) {
			if prolonged.Verdict != Yes {
				done(prolonged)
				return
			}
			t.promise(func(renewed Result, inTime bool) {
				if !inTime {
					done(Result{Verdict: No})
					return
				}
				late.Validity, late.latest, late.lease = renewed.Validity, renewed.latest, renewed.lease
				done(late)
			})
		})
	})
}
