package counter

import (
	"time"

	"ringmain/internal/consensus/voting"
)

// question says what a round asks the servers to do.
type question uint8

const (
	preparing question = iota // promise a ballot
	accepting                 // accept a state
	reading                   // return the accepted state
)

// tally is a state that servers have accepted, with its ballot and the number of these servers.
type tally struct {
	ballot ballot
	text   string // the state; for some questions, only its beginning
	n      int
}

// round is a request to several servers, with their answers so far.
type round struct {
	p         *proposer
	question  question
	decided   bool // the outcome is certain, so further answers are ignored
	sending   bool // the method round.ask is running
	isLimited bool // limitWait has begun to count
	script    *voting.Script
	args      []string
	era       uint64 // see voting.Call

	asked, answered  int // numbers of servers
	yes, no, unknown int // numbers of answers; unknown: the server may have executed the script, or may still execute it
	began            voting.Instant
	full             int // number of servers that have too many keys for a new register
	tallies          []tally
	refusals         []tally // the ballots that servers have promised instead, without states

	// promise is only set if question == preparing. It is the highest ballot that a server has promised in this round. Only the servers
	// that have promised this ballot count in yes and tallies.
	promise ballot
	outbid  int // number of servers that have promised a lower ballot

	// The following fields are only set if question == accepting. state is the proposed state, and base is the value
	// before the batch. next is the ballot for the proposer's next change, which the servers promise together with this
	// change.
	next  ballot
	state state
	base  value
}

func newRound(p *proposer, q question) *round {
	return &round{p: p, question: q, began: p.e.iterationTime(), era: p.e.servers.Era()}
}

// took returns the duration of the round so far. It ignores the wall clock, because a jump would distort the averages for long.
func (r *round) took() time.Duration { return r.p.e.iterationTime().Monotonic - r.began.Monotonic }

// ask begins a round that runs a script on the servers.
func (p *proposer) ask(q question, s *voting.Script, args []string) {
	p.round = newRound(p, q)
	p.send(s, args)
}

// send begins to send the script of the current round to the servers. Usually, only as many servers as a majority needs
// get the script at first. The file thrifty.go explains when the other servers get it.
func (p *proposer) send(s *voting.Script, args []string) {
	r := p.round
	p.phase = asking
	p.e.stats.Rounds++
	r.script, r.args = s, args
	r.ask(p.initialServers(r.question))
	if r.asked < p.e.servers.Len() {
		p.e.watch(r)
	}
	r.decide()
}

// ask sends the request to more servers, until the given number of servers was asked in this round.
func (r *round) ask(servers int) {
	all := r.p.e.servers
	done := r.answer
	r.sending = true
	for ; r.asked < servers; r.asked++ {
		all.Call(voting.Call{
			Server: (r.p.firstServer + r.asked) % all.Len(), Script: r.script, Keys: r.p.register, Args: r.args, IsLarge: r.p.hasText, Era: r.era}, done)
	}
	r.sending = false
}

// answer is called with the answer of each server.
func (r *round) answer(a voting.Answer) {
	if r.answered++; r.answered == 1 && a.Outcome == voting.Done {
		updateAverage(&r.p.e.thrifty.first[r.question], r.took())
	}
	switch {
	case a.Outcome == voting.NotDone:
		r.note(a.Reason)
	case a.Outcome == voting.Unknown:
		r.unknown++
		r.note(a.Reason)
	case !r.read(a.Values):
		r.unknown++
		r.note("unexpected answer from a server")
	}
	if !r.decided && !r.sending {
		r.decide()
		r.continueProposer()
	}
}

// continueProposer is called after each answer. If the outcome of the round is certain, the proposer can begin its
// next round.
func (r *round) continueProposer() {
	p := r.p
	if r.decided {
		if p.phase != asking {
			p.e.releaseSlot(p)
		}
		if p.phase == ready {
			p.e.schedule(p)
		}
	}
}

// note stores the reason for a failure, for error messages.
func (r *round) note(reason string) {
	if !r.decided {
		r.p.reason = reason
	}
}

// read evaluates the values that the script has returned on one server. ok is false if these values are invalid.
func (r *round) read(v []voting.Value) (ok bool) {
	if len(v) == 0 {
		return false
	}
	switch {
	case v[0].Int == succeeded && r.question == accepting:
		r.yes++
		return true
	case v[0].Int == succeeded && len(v) > 1 && r.question == preparing:
		return r.readPromise(v[1].Text)
	case v[0].Int == succeeded && len(v) > 1:
		return r.tally(v[1].Text)
	case v[0].Int == rejected && len(v) > 1:
		b, ok := parseBallot(v[1].Text)
		if ok {
			r.no++
			r.refusals = addToTally(r.refusals, b, "")
			r.p.recordHigher(b)
		}
		return ok
	case v[0].Int == full:
		r.full++
		return true
	}
	return false
}

// readPromise evaluates the register that a server has returned with its promise. ok is false if it is invalid.
//
// Servers that had promised different ballots before can raise the proposer's ballot differently. A promise only counts for its own ballot.
func (r *round) readPromise(register string) (ok bool) {
	b, record, ok := splitRecord(register)
	if !ok || b.by != r.p.e.incarnation {
		return false
	}
	r.p.recordHigher(b)
	if r.promise.less(b) {
		r.promise, r.outbid, r.yes, r.tallies = b, r.outbid+r.yes, 0, r.tallies[:0]
	}
	if b != r.promise {
		r.outbid++
		return true
	}
	return r.tally(record)
}

// recordHigher records that a server has promised the ballot b.
func (p *proposer) recordHigher(b ballot) {
	if p.highestMet.less(b) {
		p.highestMet = b
	}
	p.e.highestBallot = max(p.e.highestBallot, b.n)
}

// tally records the latest state that a server has accepted. ok is false if the server's answer is invalid.
func (r *round) tally(text string) (ok bool) {
	b, state, ok := splitRecord(text)
	if !ok {
		return false
	}
	r.p.exists = r.p.exists || b != ballot{}
	r.yes++
	r.tallies = addToTally(r.tallies, b, state)
	return true
}

// splitRecord splits a record into its two parts: the accepted ballot and the accepted state. Both are empty if the
// server has not accepted a state yet.
func splitRecord(text string) (b ballot, state string, ok bool) {
	if text == "" {
		return b, "", true
	}
	if len(text) < ballotLen {
		return b, "", false
	}
	b, ok = parseBallot(text[:ballotLen])
	return b, text[ballotLen:], ok
}

// addToTally adds one server to the tally with the ballot b. If there is no such tally yet, addToTally creates it.
func addToTally(tallies []tally, b ballot, state string) []tally {
	for i := range tallies {
		if tallies[i].ballot == b {
			tallies[i].n++
			return tallies
		}
	}
	return append(tallies, tally{b, state, 1})
}

// highest returns the tally with the highest ballot.
func highest(tallies []tally) tally {
	last := tallies[0]
	for _, t := range tallies[1:] {
		if last.ballot.less(t.ballot) {
			last = t
		}
	}
	return last
}

// decide ends the round if its outcome is certain. If the round has only asked some of the servers, and these can no
// longer form a majority, decide asks the other servers.
func (r *round) decide() {
	p := r.p
	if r.decided {
		return
	}
	if all := p.e.servers.Len(); r.asked < all && r.needsOthers() {
		if len(r.tallies) > 1 { // the answers to a read differ, so a server has missed a change: ask all servers for a while
			p.e.thrifty.askAll[reading].begin(p.e.iterationTime().Monotonic)
		}
		r.ask(all)
	}
	awaited, majority := r.asked-r.answered, p.e.majority
	switch {
	case r.question == reading:
		r.decideRead(awaited, majority)
	case r.yes >= majority:
		r.decided = true
		r.observe()
		if r.question == accepting {
			p.accepted(r.next, r.state, r.base)
			r.letRivalIn()
			return
		}
		r.promised()
	case r.yes+awaited < majority && !r.awaitsRefusals():
		r.decided = true
		r.fail()
	}
	if !r.decided && r.yes+r.no+r.outbid >= majority {
		r.limitWait()
	}
}

// limitWait is called if a majority has answered without deciding the round. It ends the round if the other servers take much longer.
// The next round then does without them.
func (r *round) limitWait() {
	if r.isLimited {
		return
	}
	r.isLimited = true
	e := r.p.e
	e.clock.After(e.servers.StragglerWait(r.took()), func() {
		if r.decided {
			return
		}
		r.decided = true
		if r.question == reading {
			r.p.disagreements, r.p.phase = maxDisagreements, ready
		} else {
			r.fail()
		}
		r.continueProposer()
	})
}

// needsOthers reports whether the servers that were asked can no longer form a majority. In a read, a majority must
// have the same state.
func (r *round) needsOthers() bool {
	if r.no >= r.p.e.majority || r.awaitsRefusals() {
		return false
	}
	agree := r.yes
	if r.question == reading {
		agree = 0
		for _, t := range r.tallies {
			agree = max(agree, t.n)
		}
	}
	return agree+r.asked-r.answered < r.p.e.majority
}

// awaitsRefusals reports whether a round waits for the answers that are missing after a refusal. They are usually refusals, too, so it would
// be useless to ask further servers. They also show whether one rival has a majority, and how long its rounds take.
func (r *round) awaitsRefusals() bool {
	return r.no > 0 && r.no < r.p.e.majority && r.answered < r.asked
}

// observe must be called as soon as the round has a majority. It records how long the majority took to answer. From these
// times, the Engine decides how many rounds can be in progress at the same time, and how long a proposer waits for more
// commands before it begins a round.
func (r *round) observe() {
	e := r.p.e
	d := r.took()
	e.observe(d)
	updateAverage(&e.thrifty.average, d)
}

// decideRead ends a read when a majority has returned the same state, or when all servers have answered. awaited is the
// number of answers that are still missing.
func (r *round) decideRead(awaited, majority int) {
	p := r.p
	for _, t := range r.tallies {
		if t.n < majority {
			continue
		}
		r.decided = true
		r.observe()
		s, ok := p.stateRead(t)
		if !ok {
			p.reason = p.invalidState()
			r.fail()
			return
		}
		if p.looksUp(s.value) {
			return
		}
		if _, touched := p.applyBatch(s.value); touched {
			p.disagreements, p.phase = maxDisagreements, ready // do not read again: the batch changes the value, so the next round must be a change
			return
		}
		p.deliver(s.value, s)
		return
	}
	if awaited > 0 {
		return
	}
	r.decided = true
	if r.yes >= majority { // a majority has answered, but with different states
		p.disagreements++
		p.phase = ready
		return
	}
	r.fail()
}

// promised is called when a majority has promised the ballot. It finds the latest state that a server of this
// majority has accepted, and passes this state to the proposer.
func (r *round) promised() {
	last := highest(r.tallies)
	s, ok := parseState(last.text)
	if !ok {
		r.p.reason = r.p.invalidState()
		r.fail()
		return
	}
	r.p.ballot = r.promise
	r.p.promised(last.ballot, s, last.n >= r.p.e.majority)
}

// fail ends a round that got no majority. The proposer tries again after a pause. But if the servers have too many
// keys for a new counter, the batch gets an error.
func (r *round) fail() {
	p := r.p
	if r.unknown > 0 {
		p.e.observe(p.e.timeout)
	}
	proposedChange := r.question == accepting && r.state.version != p.state.version
	// A server may have accepted the state, or may still accept it. Even one that has refused may have got the request twice.
	mayBeAccepted := r.yes+r.no+r.unknown+r.asked-r.answered > 0
	if proposedChange && mayBeAccepted {
		p.outcomeUnknown = true
	}
	p.sent = p.outcomeUnknown
	p.abandonPartlyAnswered()
	if r.question != reading {
		p.hasPromise = false // servers may have accepted a state with this ballot, so it must never be used for another state
	}
	if r.outbid > 0 {
		p.rivals.leap = ballotLeap
	}
	switch {
	case r.no > 0:
		r.giveWay()
	case r.outbid > 0:
		p.rivals.allowReplacing(r.promise)
		p.phase = ready
	case r.full > 0 && r.yes+r.full >= p.e.majority && !p.exists: // the register does not exist on any server that has answered
		p.refuseNew()
	default:
		if r.question == preparing {
			p.rivals.allowReplacing(p.ballot) // servers may have promised it, and the proposer need not wait for itself
		}
		d := min(minRetry<<min(p.failedRounds, 10), maxRetry)
		p.failedRounds++
		p.pause(d/2 + time.Duration(p.e.rng.Int64N(int64(d))))
	}
}
