package counter

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"ringmain/internal/consensus/voting"
)

// Proposers of several proxies can want the same register. If each of them outbid the others, few would keep their promises for
// long enough to use them. So they take turns, with these rules:
//
//   - A promise is open until the server accepts a state with it. The promise that comes with this state is only a reservation.
//     A promise to the incarnation 0, which is nobody's, is not open either.
//   - A server gives a reserved register to any proposer, and raises this proposer's ballot as far as necessary (prepareScript). So
//     nobody needs a round to learn a ballot, or a clock to guess it.
//   - A server refuses to replace an open promise, unless the proposer names it. The proposer does that when its patience has run out.
//
// None of this concerns safety: in Paxos, a server may refuse any promise, and make any that is higher than its last one.
const (
	// trustAfter is the number of rounds of promises that must find no change by a rival before a proposer relies on its
	// reservation again.
	trustAfter = 2
	// freshReservation is how long a reservation is used even if the register is shared.
	freshReservation = 100 * time.Millisecond
	// minRivalPatience is the least time that a rival gets to use its promise. It covers a delay by the scheduler or a disk.
	minRivalPatience = 3 * time.Millisecond
	// minRound is the least duration of a round on which pauses are based.
	minRound = 100 * time.Microsecond
	// rivalMemory is how long a proposer stays more patient after it has replaced a rival's open promise.
	rivalMemory = time.Minute
	// If a busy rival makes the servers raise a ballot differently, the next one is higher by ballotLeap, and needs no raising.
	ballotLeap = 1024
)

// rivals is what a proposer knows about the other proposers of its register. Times are those of the monotonic clock.
type rivals struct {
	// distrust is the number of further changes that begin with promises, because the reservation is probably gone by then.
	distrust int
	leap     uint64 // ballotLeap from a round with different promises until the batch is done; otherwise 0

	isWaiting    bool          // servers have refused a round of the current batch
	firstRefusal time.Duration // when they first did
	wonAt        time.Duration // when a majority has last promised the proposer's ballot
	usualWait    time.Duration // moving average of the time from a batch's first refusal to its last promise

	replaceable ballot        // the highest open promise that the proposer may replace
	obstacle    ballot        // the highest ballot that it knew at the latest refusal
	respect     time.Duration // when obstacle becomes replaceable
	holder      ballot        // the ballot that a majority has named in that refusal; zero if there was no such majority

	displacedAt time.Duration // when the proposer has last taken the register from a holder
	patience    time.Duration // the time that the last holder has got
	isTooShort  bool          // that holder has been displaced, so the next one gets four times as long
}

// isContested reports whether rivals have recently used the register.
func (v *rivals) isContested() bool { return v.distrust > 0 }

// allowReplacing lets the proposer replace open promises up to the ballot b.
func (v *rivals) allowReplacing(b ballot) {
	if v.replaceable.less(b) {
		v.replaceable = b
	}
}

// mayReplace returns the highest open promise that a request for promises may replace now.
func (v *rivals) mayReplace(now time.Duration) ballot {
	if now >= v.respect {
		v.allowReplacing(v.obstacle)
	}
	return v.replaceable
}

// refused records that servers have refused a round. obstacle and holder are as in the fields. round is the usual duration of a round,
// and limit is the most time that a holder gets if rounds are faster.
func (v *rivals) refused(obstacle, holder ballot, now, round, limit time.Duration) {
	if !v.isWaiting {
		v.isWaiting, v.firstRefusal = true, now
	}
	switch {
	case holder == ballot{}: // the servers are split among several proposers, so nobody is about to finish
		v.respect = now
	case holder != v.holder:
		// A displaced holder may have been alive, but much farther from the servers. With a fixed patience, it would never finish.
		if now-v.displacedAt > rivalMemory {
			v.patience = 0
		} else if v.isTooShort {
			v.patience = min(4*v.patience, limit)
		}
		v.patience, v.isTooShort = max(v.patience, round, minRivalPatience), false
		v.respect = now + v.patience
	}
	v.obstacle, v.holder = obstacle, holder
}

// pause returns how long the proposer waits before it asks again. The larger the crowd, the longer is the usual wait, and the proposer
// lets a part of it pass. The longer it has waited, the more often it asks. So the proposers get their turns roughly in order.
func (v *rivals) pause(now, round time.Duration, rng *rand.Rand) time.Duration {
	left := max(v.usualWait-(now-v.firstRefusal), 0)
	return left/2 + time.Duration(rng.Int64N(int64(left/2+3*round/2)+1))
}

// won records that a majority has promised the proposer's ballot own. found is the ballot of the latest state. hasChanged is set if a rival
// has written this state since the proposer last knew the register.
func (v *rivals) won(own, found ballot, hasChanged bool, now time.Duration) {
	hasFinished := found.n+1 >= v.holder.n // the holder's ballot is that of the state, or its reservation
	if !hasFinished && !v.replaceable.less(v.holder) {
		v.displacedAt, v.isTooShort = now, true
	}
	if hasChanged {
		v.distrust = trustAfter
	} else {
		v.distrust = max(v.distrust-1, 0)
	}
	v.holder, v.wonAt = ballot{}, now
	v.allowReplacing(own)
}

// endWait records that a batch is done, or that nobody waits for it any more.
func (v *rivals) endWait() {
	var waited time.Duration
	if v.isWaiting {
		waited = max(v.wonAt-v.firstRefusal, 0)
	}
	v.usualWait += (waited - v.usualWait) / 4
	v.isWaiting, v.leap = false, 0
}

// trustsReservation reports whether the next change is tried without asking for promises. If that fails, and many rivals have changed the
// register since, the state no longer shows whether the attempt has counted. So an old reservation is not risked on a shared register.
func (p *proposer) trustsReservation() bool {
	isOld := p.e.iterationTime().Monotonic-p.reservedAt > freshReservation
	return !p.rivals.isContested() && !(isOld && p.state.isShared())
}

// isRivals reports whether the state with this ballot shows a rival. The first state that a proposer finds, without having been refused, is
// more likely from an earlier process of the same proxy.
func (p *proposer) isRivals(found ballot) bool {
	isFirst := p.last == ballot{} && !p.rivals.isWaiting
	return found.by != p.e.incarnation && found != p.last && !isFirst
}

// giveWay is called when a round has failed because servers have refused it.
func (r *round) giveWay() {
	p, e := r.p, r.p.e
	e.stats.Conflicts++
	p.reason = "another proxy was changing the " + p.content()

	var holder ballot
	for _, t := range r.refusals {
		if t.n >= e.majority {
			holder = t.ballot
		}
	}
	// A refusal needs no write, so it can come much sooner than the rival's answers.
	now, longest := e.iterationTime(), p.pattern.Deadline/4
	round := min(max(cmp.Or(e.thrifty.first[accepting], initialAverage), minRound), longest)
	p.rivals.refused(p.highestMet, holder, now.Monotonic, round, min(e.timeout, longest))
	if r.question == accepting {
		// Only a refused request for promises shows whether a rival has a majority by now.
		p.rivals.distrust, p.rivals.obstacle = trustAfter, ballot{}
	}
	if r.question == accepting && r.isLostToOneRival() {
		p.phase = ready // the rival may have finished long ago; if not, a request for promises does not disturb it
		return
	}
	p.pause(min(p.rivals.pause(now.Monotonic, round, e.rng), longest))
}

// letRivalIn is called when a majority has accepted a state. If a server has refused it, a new rival's request is probably on its way to
// the others. A busy proposer that is much closer to them would always overtake that request, so it pauses.
func (r *round) letRivalIn() {
	if p := r.p; r.no > 0 && !p.rivals.isContested() && p.phase == ready {
		p.pause(minRivalPatience)
	}
}

// isLostToOneRival reports whether a majority has refused the round with ballots of the same proposer.
func (r *round) isLostToOneRival() bool {
	isOthers := func(t tally) bool { return t.ballot.by != r.refusals[0].ballot.by }
	return r.no >= r.p.e.majority && !slices.ContainsFunc(r.refusals, isOthers)
}

// releasePromise is called if the proposer will not use the promise that it has just got. Rivals would wait for it, so the servers
// replace it by a promise to nobody. Their answers do not matter.
func (p *proposer) releasePromise() {
	n, ok := addToBallot(p.ballot.n, 1)
	if !ok {
		return
	}
	p.hasPromise = false
	args := []string{ballot{n: n}.String(), p.ballot.String(), "0"}
	for i := range p.e.servers.Len() {
		p.e.servers.Call(voting.Call{Server: i, Script: prepareScript, Keys: p.register, Args: args, IsLarge: p.hasText}, func(voting.Answer) {})
	}
}
