package counter

import (
	"strconv"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// deliver replies to all operations of the batch. base is the value before the batch, and latest is the state after the
// batch.
func (p *proposer) deliver(base value, latest state) {
	p.batchWait.endRound(p.unanswered, len(p.queue), p.e.iterationTime())
	buf := make([]byte, 0, 16*p.unanswered)
	for i := range p.batch {
		o := &p.batch[i]
		var r result
		base, r = o.apply(base)
		switch o.op {
		case opCopy: // the repair writes this text to the repaired server: the ballot, followed by the state
			r = result{text: string(p.state.append(p.last.append(nil)))}
		case opLoad:
			// Return the text after the whole batch, as if this operation were the last one in the batch. This is
			// correct: these operations have no reply yet, so the proposer can choose their order.
			r = result{n: latest.value.n, text: latest.text}
		}
		if !o.answered {
			o.answered = true
			p.e.waiting--
			buf = o.reply(buf, r)
		}
	}
	p.forget()
	p.disagreements, p.failedRounds, p.wasRefused, p.phase = 0, 0, false, ready
}

// expire replies with an error to all operations whose deadline has passed.
func (p *proposer) expire(now voting.Instant) {
	late := func(o *operation) bool { return now.Since(o.since) >= p.pattern.Deadline }
	if p.unanswered > 0 {
		for i := range p.batch {
			if o := &p.batch[i]; !o.answered && late(o) {
				p.giveUp(o)
			}
		}
		p.abandonPartlyAnswered()
	}
	lateQueued := 0
	for lateQueued < len(p.queue) && late(&p.queue[lateQueued]) {
		lateQueued++
	}
	p.refuseQueued(lateQueued)
}

// abandonPartlyAnswered is called after a failed round. If the outcome of the batch is unknown, and some clients have
// already got an error for their operations in this batch, the other clients get an error, too. The batch must not be
// applied again, because other commands may have changed the counter since the first error was sent.
func (p *proposer) abandonPartlyAnswered() {
	if p.outcomeUnknown && p.unanswered < len(p.batch) {
		p.abandon(p.failureReason())
	}
}

// refuse is called if too few servers can vote. It replies with an error to all operations that were certainly not
// executed.
func (p *proposer) refuse() {
	if !p.sent {
		for i := range p.batch {
			if o := &p.batch[i]; !o.answered {
				p.giveUp(o)
			}
		}
	}
	p.refuseQueued(len(p.queue))
}

// abandon replies to the whole batch with errors, because nobody can find out any more whether it was executed.
func (p *proposer) abandon(reason string) {
	p.reason = reason
	for i := range p.batch {
		if o := &p.batch[i]; !o.answered {
			p.giveUp(o)
		}
	}
}

// refuseNew is called if the counter does not exist, and the servers have too many keys for a new counter. It replies
// to all operations of the batch. If an operation would create the counter, the reply is an error.
func (p *proposer) refuseNew() {
	if p.looksUp(value{}) {
		return
	}
	for i := range p.batch {
		o := &p.batch[i]
		if o.answered {
			continue
		}
		after, r := o.apply(value{})
		if after.exists {
			p.e.stats.NoQuorum++
			r = refusal(misfit.MaxKeys, "ERR "+p.pattern.Name+": there are as many keys as max_keys allows, "+strconv.Itoa(p.pattern.MaxKeys))
		}
		o.answered = true
		p.e.waiting--
		o.reply(nil, r)
	}
	p.forget()
	p.phase = ready
}

// refuseQueued replies with an error to the first n operations in the queue.
func (p *proposer) refuseQueued(n int) {
	if n == 0 {
		return
	}
	refused := append([]operation(nil), p.queue[:n]...) // use a copy, because callbacks can add operations to the queue
	remaining := copy(p.queue, p.queue[n:])
	clear(p.queue[remaining:])
	p.queue = p.queue[:remaining]
	for i := range refused {
		p.e.waiting--
		p.e.stats.NoQuorum++
		refused[i].reply(nil, failure(p.noQuorum()))
	}
}

// giveUp replies to an operation of the batch with an error.
func (p *proposer) giveUp(o *operation) {
	o.answered = true
	p.unanswered--
	p.e.waiting--
	if p.sent && !o.op.reads() {
		p.e.stats.Uncertain++
		o.reply(nil, failure(uncertain+" the "+p.content()+" may have been changed: "+p.failureReason()))
		return
	}
	p.e.stats.NoQuorum++
	o.reply(nil, failure(p.noQuorum()))
}

// noQuorum returns the error for an operation that was not executed.
func (p *proposer) noQuorum() string {
	if p.e.outage.On() {
		return voting.Refusal(p.e.servers, voting.Register)
	}
	return "NOQUORUM not executed: " + p.failureReason()
}

// failureReason returns the reason why the last round has failed, for error messages.
func (p *proposer) failureReason() string {
	if p.e.noMajority() {
		return p.e.servers.Missing(voting.Register)
	}
	if p.reason == "" {
		return "no majority of the servers answered within " + p.pattern.Deadline.String()
	}
	return p.reason
}
