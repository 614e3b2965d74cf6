package ledger

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// answerTimeout limits the wait for a reply.
const answerTimeout = 30 * time.Second

// run sends commands until the load ends.
func (a *actor) run() {
	for !a.load.stopping() {
		tier.Think()
		conn := a.rng.IntN(len(a.conns))
		if a.rng.IntN(200) == 0 { // sometimes connect again, because another event loop may serve the new connection
			a.disconnect(conn)
		}
		calls := a.randomCalls()
		if err := a.perform(conn, calls); err != nil {
			if !a.load.mayBreak() {
				a.load.recordUnexpected(err.Error())
			}
			<-time.After(time.Millisecond)
		}
		if slices.ContainsFunc(calls, func(c call) bool { return c.outcome == Unexecuted }) {
			<-time.After(time.Millisecond) // a server is probably down: leave the CPU to clients of the other servers
		}
	}
}

// disconnect closes an idle connection.
func (a *actor) disconnect(conn int) {
	if c := a.conns[conn]; c != nil {
		_ = c.Close()
		a.conns[conn] = nil
	}
}

// noAnswer is the recorded reason for an unknown outcome if the connection breaks before the reply arrives.
const noAnswer = "no answer"

// perform sends calls in one pipeline and evaluates the replies. It returns an error if the connection breaks.
func (a *actor) perform(conn int, calls []call) error {
	if a.conns[conn] == nil {
		c, err := redistest.Dial(a.address(), 0)
		if err != nil {
			return err
		}
		a.conns[conn] = c
	}
	c := a.conns[conn]
	err := c.SetDeadline(time.Now().Add(answerTimeout))
	for i := range calls {
		calls[i].begin()
		for _, args := range calls[i].commands {
			err = errors.Join(err, c.Send(args...))
		}
	}
	err = errors.Join(err, c.Flush())
	for i := range calls {
		err = a.finish(conn, &calls[i], err)
	}
	if err != nil {
		_ = c.Close()
		a.conns[conn] = nil
	}
	return err
}

// address returns the address of a random proxy.
func (a *actor) address() string {
	o := &a.load.options
	if len(o.Others) == 0 {
		return o.Addr
	}
	if i := a.rng.IntN(len(o.Others) + 1); i < len(o.Others) {
		return o.Others[i]
	}
	return o.Addr
}

// begin records that the call is about to be sent.
func (c *call) begin() {
	for i := range c.parts {
		if p := &c.parts[i]; p.reading != nil {
			p.reading = p.entry.beginRead()
		} else {
			p.entry.begin(p.effect)
		}
	}
}

// finish reads and evaluates the replies to a call. If the connection is already broken, connErr is its error, and finish
// returns this error again. If the connection breaks before all replies have arrived, finish returns the new error.
func (a *actor) finish(conn int, c *call, connErr error) error {
	answers := make([]any, len(c.commands))
	outcome, why := executed, ""
	for i := 0; i < len(c.commands) && connErr == nil; i++ {
		v, err := a.conns[conn].Receive()
		var reply redistest.Error
		switch {
		case err == nil:
			answers[i] = v
		case !errors.As(err, &reply):
			connErr = err
		case i == len(c.commands)-1: // only EXEC shows the outcome of a transaction
			why = string(reply)
			outcome = a.load.options.Classify(why)
		}
	}
	if connErr != nil {
		outcome, why = Uncertain, noAnswer
	}
	var results []any // for each part
	if outcome == executed {
		var committed bool
		if results, committed = c.split(answers); !committed {
			outcome, why = Unexecuted, "aborted"
		} else if len(results) != len(c.parts) {
			outcome, why = Unexpected, fmt.Sprint("answered ", answers)
		}
	}
	c.outcome = outcome
	a.record(c, why, results)
	return connErr
}

// record records the outcome of a call in the ledger. If the call was perhaps not executed, why is the reason. results has
// one reply for each part of the call.
func (a *actor) record(c *call, why string, results []any) {
	l, outcome := a.load, c.outcome
	if outcome == Unexpected {
		l.recordUnexpected(fmt.Sprintf("%v: %s", c.commands, why))
		outcome = Uncertain
	}
	if outcome == Unexecuted {
		l.Refused.Add(1)
	}
	for i, p := range c.parts {
		if p.reading != nil {
			var got any
			if outcome == executed {
				got = results[i]
			}
			p.entry.endRead(p.reading, p.effect, got, outcome == executed)
			continue
		}
		switch outcome {
		case executed:
			l.Answered.Add(1)
			p.entry.acknowledged(p.effect, results[i])
		case Unexecuted:
			p.entry.refused(p.effect, why)
		default:
			l.Uncertain.Add(1)
			p.entry.uncertain(p.effect, why, l.options.MayClose && why == noAnswer)
		}
	}
}
