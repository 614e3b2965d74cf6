package counter

import (
	"slices"
	"strconv"
	"time"
)

// phase says what a proposer is doing at the moment.
type phase uint8

const (
	ready            phase = iota // the proposer can begin a round
	asking                        // a round is in progress
	pausing                       // there is a pause before the next round
	awaitingMajority              // the proposer waits until a majority can vote
	lookingUp                     // the proposer waits for Ordinary.LookUp
)

const (
	// If too few servers have answered, the proposer pauses before the next round. This pause is about minRetry at
	// first, and doubles after each further failure, up to about maxRetry.
	minRetry = 2 * time.Millisecond
	maxRetry = 50 * time.Millisecond
	// If a read finds different states on the servers, the proposer reads again. After maxDisagreements of these reads
	// in a row, it makes the servers agree on a state, as for a change.
	maxDisagreements = 2
)

// proposer reads and changes one register. It has at most one round in progress. The commands that arrive in the
// meantime form the next batch.
type proposer struct {
	e              *Engine
	register       []string // the name of the register, as a list with one element, because scripts get a list of keys
	firstServer    int      // index of the server that each round asks first
	pattern        *Pattern
	before, behind *proposer // neighbours in Engine.active or Engine.idle
	active         bool      // in Engine.active, not in Engine.idle
	repairOnly     bool      // only repairs have used this proposer
	hasText        bool      // the register stores a text, see texts.go

	phase     phase
	advancing bool // advance is running
	due       bool // the proposer is in Engine.due
	queued    bool // the proposer waits in Engine.window.queue, because it needs a slot to begin a round
	slot      slot
	batchWait batchWait
	rivals    rivals
	round     *round      // the current or last round
	queue     []operation // the operations for the next batches

	// batch has the operations of the current round. If the outcome of the batch is unknown (outcomeUnknown), the batch
	// does not change until the outcome is known, or until all its operations have a reply.
	batch          []operation
	unanswered     int  // operations of the batch without a reply
	sent           bool // a server may have accepted the batch, in the current round or in an earlier one whose outcome is unknown
	outcomeUnknown bool
	seq            uint64 // number of the batch
	lowestBase     uint64 // version of the state before the batch; if there were several attempts, the lowest of these versions
	attempt        ballot // the ballot of the latest proposal
	lookedUp       bool   // the counter's ordinary key had no number after the batch began, see ordinary.go
	wasRefused     bool   // the latest lookup has refused commands

	// If hasPromise is true, a majority has promised the ballot, and state is the latest accepted state. Then the next
	// change takes only one round trip.
	hasPromise  bool
	ballot      ballot
	state       state
	last        ballot        // the ballot with which the servers have accepted this state
	highestUsed uint64        // highest ballot number that this proposer has used
	highestMet  ballot        // highest ballot that a server is known to have promised, apart from this proposer's reservations
	reservedAt  time.Duration // monotonic time at which a majority has last accepted a state of this proposer
	exists      bool          // at least one server has the register

	disagreements int    // number of consecutive reads in which no majority had the same state
	failedRounds  int    // number of consecutive rounds with too few answers
	reason        string // why the last round failed
}

// advance begins a round if there are operations and no round is in progress. If the round ends at once, or if a
// callback submits another operation, advance begins the next round.
func (p *proposer) advance() {
	if p.advancing || !p.active {
		return
	}
	p.advancing = true
	admitted := true
	for admitted && p.phase == ready && p.hasWork() {
		if admitted = p.e.admit(p); admitted {
			p.beginRound()
		}
		if p.phase != asking {
			p.e.releaseSlot(p)
		}
	}
	p.advancing = false
	if admitted && p.phase == ready { // the loop has ended because no operations are left
		p.e.releaseSlot(p)
		p.e.idleProposer(p)
	}
}

// hasWork reports whether there are operations without a reply.
func (p *proposer) hasWork() bool {
	if p.unanswered == 0 {
		// Nobody waits for a reply to this batch any more. If the outcome of the batch is unknown, the next round on this
		// register decides whether its changes take effect.
		p.forget()
	}
	return p.unanswered > 0 || len(p.queue) > 0
}

// forget clears the batch.
func (p *proposer) forget() {
	if len(p.batch) > 0 || p.rivals.isWaiting { // a round without a batch can be refused, too
		p.rivals.endWait()
	}
	clear(p.batch)
	p.batch, p.unanswered, p.sent, p.outcomeUnknown = p.batch[:0], 0, false, false
	p.lookedUp = false
}

// beginRound begins a round. If too few servers can vote, it waits for a majority.
func (p *proposer) beginRound() {
	e := p.e
	p.batchWait.stop()
	if e.noMajority() {
		if e.noMajorityForLong(e.clock.Now()) {
			p.refuse()
		}
		if p.hasWork() {
			p.phase = awaitingMajority
		}
		return
	}
	if p.ballot.less(p.highestMet) {
		p.hasPromise = false // another proposer was faster, or a server was repaired
	}
	if p.outcomeUnknown {
		p.prepare()
		return
	}
	if p.hasPromise && p.needsLookup(p.state.value) {
		p.hasPromise = false // only a new round shows whether the counter is still unused
	}
	changes := p.compose()
	// A promise would create the register if it does not exist. So if the batch itself does not create it, the proposer
	// reads first.
	onlyReads := changes == 0 || !p.hasPromise && !p.creates()
	mayRead := !p.pattern.ReadsLikeChanges && p.disagreements < maxDisagreements
	switch {
	case onlyReads && mayRead, p.expectsRefusal():
		p.read()
	case p.hasPromise && p.trustsReservation():
		p.accept()
	default:
		p.prepare()
	}
}

// compose moves operations from the queue to the batch. If the last round has failed, the batch may still have
// operations without a reply. These stay at the beginning of the batch. compose returns the number of operations in the
// batch that can change the value.
func (p *proposer) compose() (changes int) {
	p.dropAnswered()
	kept := p.batch
	take := min(len(p.queue), max(p.pattern.MaxBatch, 1)-len(kept))
	if p.wasRefused && len(kept) > 0 {
		take = 0 // further refusals must not keep an adoption or a repair from its round
	}
	if len(kept) == 0 && take == len(p.queue) {
		p.batch, p.queue = p.queue, kept // take the whole queue without copying it
	} else {
		p.batch = append(kept, p.queue[:take]...)
		remaining := copy(p.queue, p.queue[take:])
		clear(p.queue[remaining:])
		p.queue = p.queue[:remaining]
	}
	p.unanswered, p.sent = len(p.batch), false
	for i := range p.batch {
		if !p.batch[i].op.reads() {
			changes++
		}
	}
	return changes
}

// creates reports whether the batch would create the register if it does not exist. If the result is false, the
// proposer reads the register before it changes anything. So a DEL of an unknown key does not create a register.
//
// If the register has a text, creates reports whether the batch would replace the latest known text. If not, reading
// the register is usually enough.
func (p *proposer) creates() bool {
	var base value
	if p.hasText {
		base = p.state.value
	}
	for i := range p.batch {
		if after, _ := p.batch[i].apply(base); after != base || p.batch[i].op == opCopy {
			return true
		}
	}
	return false
}

// dropAnswered removes answered operations from the batch. Their clients have already got an error, and the operations
// were not executed.
func (p *proposer) dropAnswered() {
	p.batch = slices.DeleteFunc(p.batch, func(o operation) bool { return o.answered })
}

// prepare asks the servers to promise a new ballot. They may raise it.
func (p *proposer) prepare() {
	n, ok := addToBallot(max(p.highestUsed, p.highestMet.n, p.e.highestBallot), 1+p.rivals.leap)
	if !ok {
		p.ballotsUsedUp()
		return
	}
	p.highestUsed, p.e.highestBallot = n, n
	p.hasPromise, p.ballot = false, ballot{n, p.e.incarnation}
	maxKeys := "0" // no limit
	if p.pattern.MaxKeys > 0 && !p.exists {
		maxKeys = strconv.Itoa(p.pattern.MaxKeys)
	}
	replaces := p.rivals.mayReplace(p.e.iterationTime().Monotonic)
	p.ask(preparing, prepareScript, []string{p.ballot.String(), replaces.String(), maxKeys})
}

// ballotsUsedUp is called if there is no higher ballot in the current epoch. The proposer tries again after a
// pause.
func (p *proposer) ballotsUsedUp() {
	p.hasPromise, p.reason = false, "the ballots of the register are used up"
	p.pause(maxRetry)
}

// promised is called when a majority has promised the ballot. s is the latest state that a server of this majority has
// accepted, and stateBallot is the ballot of this state. If chosen is true, a majority has accepted s, so this state is
// final. If s is final and the batch does not change it, promised replies to the operations of the batch at once.
// Otherwise, it applies the batch to s, and proposes the result.
func (p *proposer) promised(stateBallot ballot, s state, chosen bool) {
	p.rivals.won(p.ballot, stateBallot, p.isRivals(stateBallot), p.e.iterationTime().Monotonic)
	p.hasPromise, p.last, p.state, p.phase = true, stateBallot, s, ready
	if p.outcomeUnknown {
		p.resolve(chosen)
		return
	}
	p.dropAnswered()
	if p.looksUp(s.value) {
		return
	}
	if chosen && p.leavesAsItIs(s.value) {
		// All operations of the batch arrived before the servers were asked. Operations that arrive later need another
		// round, because the servers may have accepted a newer state after their promise.
		p.deliverUnchanged(s.value)
		return
	}
	p.usePromise()
}

// deliverUnchanged replies to a batch that needs no new state. base is the value before it. The promise must not stay open, because rivals
// would wait for it. Without rivals, it becomes a reservation.
func (p *proposer) deliverUnchanged(base value) {
	if p.rivals.isContested() {
		p.releasePromise()
	}
	if p.deliver(base, p.state); p.hasPromise && p.phase == ready {
		p.usePromise()
	}
}

// usePromise adds the waiting operations to the batch, and proposes the result.
func (p *proposer) usePromise() {
	if !p.needsLookup(p.state.value) {
		p.compose()
	}
	p.accept()
}

// resolve is called if the outcome of the batch was unknown. It finds out whether the latest state includes the batch.
// If not, it applies the batch again. The replies then wait for a final state with a higher ballot than the earlier
// attempt, so that no later round adopts that attempt. If chosen is true, a majority has accepted the latest state.
func (p *proposer) resolve(chosen bool) {
	if p.unanswered == 0 {
		p.forget()
		p.releasePromise()
		return
	}
	b, known := p.state.batchOf(p.e.incarnation)
	switch found := known && b.seq == p.seq; {
	case found && chosen:
		p.deliverUnchanged(b.base)
	case found: // the state includes the batch, but no majority has accepted it yet
		p.propose(p.state, b.base)
	case !known && p.state.forgotten(p.e.maxBatches, p.lowestBase):
		p.abandon("too many other proxies have changed the counter since")
		p.forget()
		p.releasePromise()
	case chosen && p.attempt.less(p.last) && p.leavesAsItIs(p.state.value): // no later round can prefer the attempt to this state
		p.deliverUnchanged(p.state.value)
	default:
		p.accept()
	}
}

// applyBatch executes the batch on the value base, and returns the new value. touched is true if an operation changes
// the value, even if a later operation changes it back.
func (p *proposer) applyBatch(base value) (after value, touched bool) {
	after = base
	for i := range p.batch {
		before := after
		after, _ = p.batch[i].apply(before)
		touched = touched || after != before
	}
	return after, touched
}

// leavesAsItIs reports whether the value is the same after the batch.
func (p *proposer) leavesAsItIs(v value) bool {
	after, _ := p.applyBatch(v)
	return after == v
}

// accept executes the batch on the value in p.state, and proposes the new state.
func (p *proposer) accept() {
	after, touched := p.applyBatch(p.state.value)
	p.sent = p.sent || touched // also if the changes of the operations cancel each other out
	if after == p.state.value {
		p.propose(p.state, p.state.value)
		return
	}
	if !p.outcomeUnknown {
		p.e.seq++
		p.seq, p.lowestBase = p.e.seq, p.state.version
	}
	p.lowestBase = min(p.lowestBase, p.state.version)
	next := p.state.withBatch(p.e.maxBatches, batch{by: p.e.incarnation, seq: p.seq}, after)
	if p.hasText {
		next.text = p.textAfterBatch()
	}
	p.propose(next, p.state.value)
}

// propose asks the servers to accept a state, and to promise the next ballot. base is the value before the batch.
func (p *proposer) propose(s state, base value) {
	n, ok := addToBallot(p.ballot.n, 1)
	if !ok {
		p.sent = p.outcomeUnknown
		p.ballotsUsedUp()
		return
	}
	p.highestUsed, p.e.highestBallot = n, max(p.e.highestBallot, n)
	p.attempt = p.ballot
	next := ballot{n, p.e.incarnation}
	// The register consists of the next promise, the ballot and the state.
	text := make([]byte, 0, 2*ballotLen+64+64*len(s.batches)+len(s.text))
	record := string(s.append(p.ballot.append(next.append(text))))
	p.round = newRound(p, accepting)
	p.round.next, p.round.state, p.round.base = next, s, base
	p.send(acceptScript, []string{record})
}

// accepted is called when a majority has accepted the state s, and has promised the ballot next. It replies to the
// operations of the batch.
func (p *proposer) accepted(next ballot, s state, base value) {
	p.last, p.ballot, p.state, p.exists = p.ballot, next, s, true
	p.reservedAt = p.e.iterationTime().Monotonic
	p.deliver(base, s)
}

// pause makes the proposer wait for the duration d before its next round.
func (p *proposer) pause(d time.Duration) {
	p.phase = pausing
	p.e.clock.After(d, func() {
		if p.phase == pausing {
			p.phase = ready
			p.advance()
		}
	})
}
