package lock

import (
	"slices"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// State is the state of a lock on a majority of the servers.
type State struct {
	Held  bool
	Token string
	// Left is how much longer the holder can rely on the lock.
	Left time.Duration
}

// Query reads the state of locks.
func (e *Engine) Query(r Request, done func(states []State, err *misfit.Error)) (cancel func()) {
	return e.queryBy(e.schedule, r, done)
}

// scheduler is Engine.schedule or Engine.scheduleUrgent.
type scheduler func(r Request, done func(Result), operate operation) (cancel func())

// queryBy is like Query, but uses the given scheduler. So the caller can choose whether the query waits until the
// servers have capacity for it.
func (e *Engine) queryBy(schedule scheduler, r Request, done func(states []State, err *misfit.Error)) (cancel func()) {
	var states []State
	read := func(done func(Result)) {
		e.query(r.Keys, func(all []State, text string) {
			states = all
			if text != "" {
				done(failed(text))
				return
			}
			done(Result{})
		})
	}
	return schedule(r, func(result Result) { done(states, result.Err) }, read)
}

// query asks the servers for the state of locks. The caller ensures that no other operation of this proxy works on the
// same keys (see gate.go).
func (e *Engine) query(keys []string, done func(states []State, text string)) {
	e.read(keys, func(v *answers) bool {
		states := make([]State, len(keys))
		for k := range keys {
			certain := false
			if states[k], certain = v.state(k); !certain {
				if v.more {
					return false
				}
				done(nil, v.undecidedError())
				return true
			}
			if v.more && v.mayLastLonger(k, states[k]) {
				return false
			}
		}
		done(states, "")
		return true
	}, func(text string) { done(nil, text) })
}

// answers collects the servers' answers to a request for the state of some locks.
type answers struct {
	e     *Engine
	began voting.Instant
	// all has an element for each server: the states of all keys on this server, or nil if the server has not
	// answered.
	all  [][]reading
	more bool // further answers may arrive
}

// read asks all servers for the state of locks. After each answer, it calls evaluate, until evaluate returns true
// because the answers are enough. If no majority can vote, read asks no server, and passes an error reply to the
// function fail.
func (e *Engine) read(keys []string, evaluate func(v *answers) (enough bool), fail func(text string)) {
	if text := e.majorityError(voting.Vote); text != "" {
		fail(text)
		return
	}
	n := e.servers.Len()
	v := &answers{e: e, began: e.clock.Now(), all: make([][]reading, n)}
	awaited, enough, era := n, false, e.servers.Era()
	e.callAll(queryScript, keys, e.settings.NodeTimeout, func(int) []string { return nil }, func(server int, a voting.Answer) {
		awaited--
		v.more = awaited > 0
		if a.Outcome == voting.Done && len(a.Values) == 3*len(keys) {
			v.all[server] = readings(a.Values, len(keys))
		}
		switch {
		case enough:
		case era != e.servers.Era(): // the servers that know of the change have refused
			enough = true
			e.read(keys, evaluate, fail)
		default:
			enough = evaluate(v)
		}
	})
}

// undecidedError returns an error reply. It says that the servers' answers do not show whether the lock is held.
func (v *answers) undecidedError() string {
	return "NOQUORUM the servers that answered do not tell whether the lock is held: " + v.e.servers.Missing(voting.Vote)
}

// state returns the state of a key, according to the answers so far. certain is true if further answers cannot change
// its holder.
func (v *answers) state(key int) (s State, certain bool) {
	byToken := map[string][]reading{}
	holder := "" // the token that holds the lock on the most servers
	unanswered := 0
	for _, readings := range v.all {
		if readings == nil {
			unanswered++
			continue
		}
		if r := readings[key]; r.held {
			byToken[r.token] = append(byToken[r.token], r)
			if len(byToken[r.token]) > len(byToken[holder]) {
				holder = r.token
			}
		}
	}
	held, majority := byToken[holder], v.e.majority
	if len(held) >= majority {
		// The remaining time has shrunk since the servers were asked.
		elapsed := v.e.clock.Now().Since(v.began)
		return State{
			Held: true, Token: holder,
			Left: max(nthLargest(held, majority, reading.left)-elapsed, 0),
		}, true
	}
	return State{}, len(held)+unanswered < majority
}

// mayLastLonger reports whether further answers can show that a lock in the state s has more time left. That is so if the read has
// overtaken another proxy's extension on one server. Smaller differences than NodeTimeout come from the network.
func (v *answers) mayLastLonger(key int, s State) bool {
	enough := s.Left + v.e.clock.Now().Since(v.began) + v.e.settings.NodeTimeout
	possible := 0
	for _, readings := range v.all {
		if readings == nil || readings[key].held && readings[key].token == s.Token && readings[key].left() > enough {
			possible++
		}
	}
	return s.Held && possible >= v.e.majority
}

// nthLargest calls value for each reading, and returns the n-th largest result. There must be at least n readings.
func nthLargest(all []reading, n int, value func(reading) time.Duration) time.Duration {
	values := make([]time.Duration, len(all))
	for i, r := range all {
		values[i] = value(r)
	}
	slices.Sort(values)
	return values[len(values)-n]
}
