package ledger

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// If a key has more than maxHeld possible values, the ledger stops checking it. It checks the key again after the next
// acknowledged write that decides the value, see effect.decides.
const maxHeld = 64

// entry has the possible states of one key.
type entry struct {
	ledger *Ledger
	key    string
	mu     sync.Mutex
	// forgotten counts the reads that found nothing although a value was written.
	forgotten int
	// possible has the states that the key can have if the command in progress is not executed. visible has all states
	// that a read by another actor can return now.
	possible, visible []state
	// unknown is set while the key can have any value. It is cleared by the next acknowledged write that decides the
	// value. But writes that were sent before settledAt do not count, because earlier commands may still be executed until
	// then.
	unknown   bool
	settledAt time.Time
	sent      time.Time // when the current command was sent
	readings  []*reading
	trail     []string // the latest events, for messages
}

func (l *Ledger) entry(key string) *entry {
	return &entry{ledger: l, key: key, possible: []state{{}}, visible: []state{{}}}
}

// reading is a read in progress by another actor. allowed has the states that are correct results. If unknown is set, every
// value is correct.
type reading struct {
	allowed []state
	unknown bool
}

// begin records that the actor of the key is about to send a command.
func (e *entry) begin(effect effect) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.note("> " + effect.name)
	e.visible, e.sent = e.withOrWithout(effect), time.Now()
	for _, r := range e.readings {
		for _, v := range e.visible {
			r.allowed = addState(r.allowed, v)
		}
	}
}

// withOrWithout returns all states that the key may have if it is unknown whether the command was executed.
func (e *entry) withOrWithout(effect effect) []state {
	all := slices.Clone(e.possible)
	for _, before := range e.possible {
		after, _ := effect.apply(before)
		all = addState(all, after)
	}
	if after, _ := effect.apply(state{}); after != (state{}) { // the key may have been forgotten
		all = addState(all, after)
	}
	return all
}

// When settleTime has passed after a connection broke, the proxy no longer executes requests from this connection.
// settleTime is longer than the proxy's timeouts for servers.
const settleTime = 2 * time.Second

// end sets the possible states after a command.
func (e *entry) end(possible []state) {
	e.possible, e.visible = possible, slices.Clone(possible)
	if len(possible) > maxHeld && !e.unknown {
		e.unknown = true
		e.ledger.unknown.Add(1)
	}
	if e.unknown { // reads in progress cannot be checked either
		for _, r := range e.readings {
			r.unknown = true
		}
	}
}

// refused records that the command was not executed.
func (e *entry) refused(effect effect, why string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.note("< " + effect.name + ": " + why)
	e.end(e.possible)
}

// uncertain records that the command may have been executed. If cutOff is true, the connection broke, and the command may still
// be executed later, even after the next commands of the same actor.
func (e *entry) uncertain(effect effect, why string, cutOff bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if cutOff {
		e.unknown, e.settledAt = true, time.Now().Add(settleTime)
	}
	e.note("< " + effect.name + ": " + why)
	e.end(e.withOrWithout(effect))
}

// acknowledged records that the command was executed, with its reply.
func (e *entry) acknowledged(effect effect, got any) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.note(fmt.Sprintf("< %s: %v", effect.name, show(got)))
	e.ledger.read(effect, got)
	if e.unknown {
		// The reply is not checked. But if the command sets the value, whatever the value was before, the value is known
		// again.
		decidesValue := effect.decides && !effect.reads && !e.sent.Before(e.settledAt)
		if decidesValue {
			e.unknown = false
			after, _ := effect.apply(state{})
			e.end([]state{after})
		}
		return
	}
	next := e.statesAfter(effect, got)
	if len(next) == 0 {
		e.recordWrong(got, e.possible)
		e.unknown = true
		next = e.possible
	}
	e.end(next)
}

// statesAfter returns the possible states of the key after a command. got is the reply to this command. If the reply is
// wrong, statesAfter returns no states.
func (e *entry) statesAfter(effect effect, got any) (next []state) {
	for _, before := range e.possible {
		if after, want := effect.apply(before); agrees(want, got) {
			next = addState(next, after)
		}
	}
	after, want := effect.apply(state{}) // the key may have been forgotten before the command
	if !agrees(want, got) {
		return next
	}
	if effect.reads && !slices.Contains(e.possible, state{}) {
		e.countForgotten()
	}
	if effect.decides || after != (state{}) {
		return addState(next, after)
	}
	for _, before := range e.possible { // a forgotten value can come back, and an uncertain write can still be executed
		next = addState(next, before)
	}
	return next
}

// beginRead records that another actor is about to read the key. Pass the result to endRead when the reply has arrived.
func (e *entry) beginRead() *reading {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := &reading{allowed: slices.Clone(e.visible), unknown: e.unknown}
	e.readings = append(e.readings, r)
	return r
}

// endRead checks and records the reply to another actor's read. answered is false if there was no valid reply.
func (e *entry) endRead(r *reading, effect effect, got any, answered bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.readings = slices.DeleteFunc(e.readings, func(other *reading) bool { return other == r })
	if !answered {
		return
	}
	e.note(fmt.Sprintf("another reads %s: %v", effect.name, show(got)))
	e.ledger.read(effect, got)
	if r.unknown {
		return
	}
	for _, v := range r.allowed {
		if _, want := effect.apply(v); agrees(want, got) {
			return
		}
	}
	if _, want := effect.apply(state{}); agrees(want, got) {
		e.countForgotten()
		return
	}
	e.recordWrong(got, r.allowed)
}

// countForgotten counts a read that found nothing although a value was written. e.mu must be held.
func (e *entry) countForgotten() {
	e.forgotten++
	e.ledger.Forgotten.Add(1)
}

// recordWrong reports a reply that none of the allowed states explains. e.mu must be held.
func (e *entry) recordWrong(got any, allowed []state) {
	e.ledger.recordWrong(fmt.Sprintf("%s: the reply is %v, but the possible values are %v or none; before that:\n  %s",
		e.key, show(got), allowed, strings.Join(e.trail, "\n  ")))
}

// note adds an event to the trail. e.mu must be held.
func (e *entry) note(event string) {
	const most = 24
	if len(e.trail) == most {
		e.trail = append(e.trail[:0], e.trail[1:]...)
	}
	e.trail = append(e.trail, strconv.FormatFloat(time.Since(e.ledger.began).Seconds(), 'f', 4, 64)+" "+event)
}

// show prepares a reply for a message: it replaces nil by a word.
func show(got any) any {
	if got == nil {
		return "nothing"
	}
	return got
}

// addState appends v to list, unless list already contains v.
func addState(list []state, v state) []state {
	if slices.Contains(list, v) {
		return list
	}
	return append(list, v)
}
