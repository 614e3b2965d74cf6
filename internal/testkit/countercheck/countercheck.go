// Package countercheck checks the replies to commands on counters: each counter must behave like one integer. Commands on a
// counter take effect one by one, each between its request and its reply.
//
// A test records each command and its outcome in a Log. If the outcome of a command is unknown, the command may have been
// executed already, or may still be executed later. But if a client then sends a change and this change is acknowledged, the
// older command can no longer be executed. The counter protocol guarantees this, and the checker verifies it. A refused
// command must not have been executed.
//
// Check takes long if many commands on one counter have an unknown outcome. So tests should switch to a new counter
// after a few hundred commands.
package countercheck

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// Log records the commands of all clients. It may be used concurrently.
type Log struct {
	mu     sync.Mutex
	byName map[string][]*Call
}

// New returns an empty log.
func New() *Log { return &Log{byName: map[string][]*Call{}} }

type outcome uint8

const (
	unknown outcome = iota
	answered
	refused
)

// Call is one command. Only the client's goroutine may use it.
type Call struct {
	log         *Log
	client      int
	key, verb   string
	by          int64 // argument of incrby, decrby and set
	sent, ended time.Duration
	outcome     outcome
	reply       any
}

// Send records a command. Call it before the command is sent. verb is one of get, set, del, exists, incr, decr, incrby and
// decrby. arg is the argument of set, incrby and decrby.
func (l *Log) Send(at time.Duration, client int, verb, key string, arg int64) *Call {
	c := &Call{log: l, client: client, key: key, verb: verb, by: arg, sent: at, ended: maxTime}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byName[key] = append(l.byName[key], c)
	return c
}

const maxTime = time.Duration(1<<63 - 1)

// Replied records the reply: an int64, a string, or nil.
func (c *Call) Replied(at time.Duration, reply any) { c.end(at, answered, reply) }

// Refused records that the command was not executed.
func (c *Call) Refused(at time.Duration) { c.end(at, refused, nil) }

// Unknown records that the command may have been executed.
func (c *Call) Unknown(at time.Duration) { c.end(at, unknown, nil) }

func (c *Call) end(at time.Duration, o outcome, reply any) {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	c.ended, c.outcome, c.reply = at, o, reply
}

func (c *Call) String() string {
	how := [...]string{unknown: "unknown", answered: fmt.Sprint(c.reply), refused: "refused"}[c.outcome]
	return fmt.Sprintf("%v to %v, client %d: %s %s %d: %s", c.sent, c.ended, c.client, c.verb, c.key, c.by, how)
}

// Counts returns the number of commands with each outcome.
func (l *Log) Counts() (n struct{ Answered, Refused, Unknown int }) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, calls := range l.byName {
		for _, c := range calls {
			switch c.outcome {
			case answered:
				n.Answered++
			case refused:
				n.Refused++
			case unknown:
				n.Unknown++
			}
		}
	}
	return n
}

// changes reports whether the command was acknowledged and certainly made the servers agree on a new state.
func (c *Call) changes() bool {
	switch c.verb {
	case "get", "exists", "del": // a del of a counter that does not exist changes nothing
		return false
	}
	return c.outcome == answered
}

// Check returns an error if a counter is not linearizable. For each counter that is not linearizable, the error lists the
// commands on this counter. Check also returns an error if it takes longer than the timeout.
func (l *Log) Check(timeout time.Duration) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	end := time.Now().Add(timeout)
	var found []error
	for key, calls := range l.byName {
		remaining := time.Until(end)
		switch verdict := porcupine.CheckOperationsTimeout(model, operations(calls), max(remaining, 1)); verdict {
		case porcupine.Ok:
		case porcupine.Unknown:
			return errors.Join(append(found, fmt.Errorf("%s: not checked within %v", key, timeout))...)
		default:
			found = append(found, fmt.Errorf("%s is not linearizable:\n%s", key, list(calls)))
		}
	}
	return errors.Join(found...)
}

// list lists the commands on a counter.
func list(calls []*Call) (text string) {
	for _, c := range calls {
		text += "\t" + c.String() + "\n"
	}
	return text
}

// operations converts the commands to the type that the library porcupine checks.
func operations(calls []*Call) (list []porcupine.Operation) {
	changes := slices.DeleteFunc(slices.Clone(calls), func(c *Call) bool { return !c.changes() })
	slices.SortFunc(changes, func(a, b *Call) int { return int(a.ended - b.ended) })
	for _, c := range calls {
		if c.outcome == refused {
			continue
		}
		end := c.ended
		if c.outcome == unknown {
			if end != maxTime {
				end = settledAt(end, changes)
			}
			if end == maxTime && c.verb == "get" { // a read without a reply shows nothing, and changes nothing
				continue
			}
		}
		list = append(list, porcupine.Operation{ClientId: c.client, Input: c, Output: c, Call: int64(c.sent), Return: int64(end)})
	}
	return list
}

// settledAt returns the time after which a command with an unknown outcome can no longer be executed. ended is the time when
// the client learnt that the outcome is unknown. changes must be sorted by their field ended.
func settledAt(ended time.Duration, changes []*Call) time.Duration {
	for _, c := range changes {
		if c.sent > ended {
			return c.ended
		}
	}
	return maxTime
}

// value is the value of a counter.
type value struct {
	exists bool
	n      int64
}

var model = (&porcupine.NondeterministicModel{
	Init: func() []any { return []any{value{}} },
	Step: func(state, _, output any) []any {
		c, before := output.(*Call), state.(value)
		after, reply := step(before, c)
		switch {
		case c.outcome == unknown && after != before:
			return []any{before, after}
		case c.outcome == unknown || reply == c.reply:
			return []any{after}
		}
		return nil
	},
}).ToModel()

// step returns the value after a command, and the expected reply.
func step(v value, c *Call) (after value, reply any) {
	add := func(by int64) (value, any) { return value{true, v.n + by}, v.n + by }
	switch c.verb {
	case "get":
		if v.exists {
			return v, strconv.FormatInt(v.n, 10)
		}
		return v, nil
	case "exists", "del":
		reply = int64(0)
		if v.exists {
			reply = int64(1)
		}
		if c.verb == "del" {
			v = value{}
		}
		return v, reply
	case "set":
		return value{true, c.by}, "OK"
	case "incr":
		return add(1)
	case "decr":
		return add(-1)
	case "incrby":
		return add(c.by)
	case "decrby":
		return add(-c.by)
	}
	panic("unknown command " + c.verb)
}
