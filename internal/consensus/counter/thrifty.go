package counter

import (
	"cmp"
	"time"

	"github.com/cespare/xxhash/v2"

	"ringmain/internal/consensus/voting"
)

// A round needs only a majority. So at first, it asks only as many servers as a majority needs. With three servers, this
// saves a third of their work, and rounds do not wait for a slow disk. If one of these servers refuses, cannot be reached
// or is slow, the round also asks the other servers. If a server was slow, new rounds ask all servers at once for a while.
// This is called thrifty operation: Moraru, Andersen and Kaminsky, "There Is More Consensus in Egalitarian Parliaments",
// SOSP 2013.
//
// If a read finds a server that has missed a change, new reads also ask all servers at once for a while, because this
// server may have missed changes of other counters, too. With the next change of a counter, the server gets the current
// value of this counter. Until then, the old value on the server does no harm, because a change counts as soon as a
// majority has it.
//
// The name of the register determines which servers a round asks first. This spreads the work over all servers. For the
// same register, all proxies ask the same servers first. These servers have the last change, even if another proxy has
// made it.
const (
	// A round asks the other servers after patienceFactor times the average time to the first answer. Later answers do
	// not count for this average. Otherwise, a single slow server would make all rounds wait longer.
	patienceFactor = 4
	// minPatience is the shortest time after which a round asks the other servers.
	minPatience = 2 * time.Millisecond
	// initialAverage is the average before anything was measured. averagedRounds is the approximate number of rounds
	// that an average includes.
	initialAverage = 5 * time.Millisecond
	averagedRounds = 16
	// A round usually asks only a majority of the servers at first. If it had to ask the others, too, because a server was
	// slow or had missed a change, new rounds ask all servers at once for a while. The first such period takes minAskAll.
	// If a new period begins less than askAllMemory after the end of the last one, it takes twice as long as the last one,
	// up to maxAskAll.
	minAskAll    = 50 * time.Millisecond
	maxAskAll    = time.Second
	askAllMemory = 10 * time.Second
)

// thrifty decides how many servers a round asks first, and when it asks the others.
type thrifty struct {
	average time.Duration              // average time until a majority has answered
	first   [reading + 1]time.Duration // average time until the first answer, for each question
	askAll  [reading + 1]askAllPeriod  // for each question
	partial []*round                   // rounds that have not asked all servers, the oldest first; some of them may have ended
	slow    []*round                   // buffer of the method askOthers
	timer   voting.Timer               // calls the method askOthers; nil if partial is empty
	due     time.Duration              // monotonic time when the timer fires
}

// askAllPeriod is a period in which rounds ask all servers at once.
type askAllPeriod struct {
	until  time.Duration // monotonic time
	length time.Duration // duration of the current period, or of the last one
}

// firstServer returns the index of the server that each round for this register asks first. The other servers follow in
// the order of their indexes.
func (e *Engine) firstServer(register []byte) int {
	return int(xxhash.Sum64(register) % uint64(e.servers.Len()))
}

// initialServers returns how many servers a round asks when it begins.
func (p *proposer) initialServers(q question) int {
	e := p.e
	// Promises are requested from all servers, and texts are written to all. So are contested counters, because a server that is left
	// out would keep its open promise, and refuse all rivals.
	if q == preparing || q == accepting && (p.hasText || p.rivals.isContested()) || e.iterationTime().Monotonic < e.thrifty.askAll[q].until {
		return e.servers.Len()
	}
	return e.majority
}

// patience returns the time that a round waits for the first servers before it asks the others.
func (t *thrifty) patience(q question, timeout time.Duration) time.Duration {
	return min(max(minPatience, patienceFactor*cmp.Or(t.first[q], initialAverage)), max(minPatience, timeout/2))
}

// averageRound returns the average time of a round.
func (t *thrifty) averageRound() time.Duration { return cmp.Or(t.average, initialAverage) }

// updateAverage adds the duration d to a moving average. The average is zero before the first call.
func updateAverage(average *time.Duration, d time.Duration) {
	*average = cmp.Or(*average, initialAverage)
	*average += (d - *average) / averagedRounds
}

// watch is called for a round that has not asked all servers. It makes sure that the round asks the others if the first
// servers are slow.
func (e *Engine) watch(r *round) {
	t := &e.thrifty
	t.partial = append(t.partial, r)
	e.scheduleAskOthers(t.patience(r.question, e.timeout))
}

// scheduleAskOthers makes sure that askOthers is called after the duration d, or earlier.
func (e *Engine) scheduleAskOthers(d time.Duration) {
	t := &e.thrifty
	at := e.iterationTime().Monotonic + d
	switch {
	case t.timer == nil:
	case t.due <= at:
		return
	default:
		t.timer.Stop()
	}
	t.due, t.timer = at, e.clock.After(d, e.askOthers)
}

// begin begins a period in which new rounds ask all servers at once.
func (a *askAllPeriod) begin(now time.Duration) {
	switch {
	case now < a.until: // the period has already begun
		return
	case a.length > 0 && now < a.until+askAllMemory:
		a.length = min(2*a.length, maxAskAll)
	default:
		a.length = minAskAll
	}
	a.until = now + a.length
}

// askOthers makes slow rounds ask the servers that they have not asked yet.
func (e *Engine) askOthers() {
	t := &e.thrifty
	t.timer = nil
	now := e.clock.Now()
	slow, next := t.takeSlow(now, e.timeout)
	for _, r := range slow { // use a separate list, because r.ask can begin new rounds
		if all := e.servers.Len(); !r.decided && r.asked < all { // in the meantime, the round may have asked all servers
			t.askAll[r.question].begin(now.Monotonic)
			r.ask(all)
			r.decide()
			r.continueProposer()
		}
	}
	clear(slow)
	t.slow = slow[:0]
	if next >= 0 {
		e.scheduleAskOthers(next)
	}
}

// takeSlow removes the slow rounds from t.partial, and returns them. next is the time until one of the remaining rounds
// counts as slow. If there are no remaining rounds, next is negative.
func (t *thrifty) takeSlow(now voting.Instant, timeout time.Duration) (slow []*round, next time.Duration) {
	slow, next = t.slow[:0], -1
	inTime := t.partial[:0]
	for _, r := range t.partial {
		switch left := t.patience(r.question, timeout) - now.Since(r.began); {
		case r.decided:
		case left <= 0:
			slow = append(slow, r)
		default:
			inTime = append(inTime, r)
			if next < 0 || left < next {
				next = left
			}
		}
	}
	clear(t.partial[len(inTime):])
	t.partial, t.slow = inTime, nil
	return slow, next
}
