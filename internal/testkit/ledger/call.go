package ledger

// call is a command or transaction, with its effect on each key.
type call struct {
	commands [][]any
	parts    []part
	// split gets the replies to the commands, and returns the reply for each part. It returns false if the transaction
	// was not executed.
	split   func(answers []any) ([]any, bool)
	outcome Outcome // set when the replies have arrived
}

// part is the effect of a call on one key.
type part struct {
	entry  *entry
	effect effect
	// If the key belongs to another actor, the call only reads the key, and reading describes this read. If the key belongs to
	// the actor that makes the call, reading is nil.
	reading *reading
}

// singleCall returns a call with one command on one key.
func singleCall(e *entry, effect effect, args ...any) call {
	return call{commands: [][]any{args}, parts: []part{{entry: e, effect: effect}},
		split: func(answers []any) ([]any, bool) { return answers, true }}
}

func get(e *entry) call { return singleCall(e, getEffect(), "GET", e.key) }

// randomValue returns a random value to write. There are so many possible values that it practically never returns the same one
// twice.
func (a *actor) randomValue() int64 { return 1 + a.rng.Int64N(1<<44) }

// randomLifetime returns a random number that stands for a TTL. ttlSeconds converts it to the TTL.
func (a *actor) randomLifetime() int64 { return 1 + a.rng.Int64N(100_000) }

func ttlSeconds(lifetime int64) int64 { return firstLifetime + lifetime*lifetimeStep }

func (a *actor) set(e *entry) call {
	n := a.randomValue()
	return singleCall(e, setEffect(n, 0), "SET", e.key, n)
}

// randomCalls returns up to nine calls: up to eight calls on different pairs of the actor's own keys, and sometimes one call that
// reads keys of other actors.
func (a *actor) randomCalls() (calls []call) {
	used := map[int]bool{}
	for range 1 + a.rng.IntN(8) {
		i := a.rng.IntN(a.hot)
		if a.rng.IntN(4) == 0 {
			i = a.rng.IntN(len(a.pairs))
		}
		pair := a.pairs[i]
		if used[i] {
			continue
		}
		used[i] = true
		calls = append(calls, a.randomCall(pair))
	}
	if a.rng.IntN(4) == 0 {
		calls = append(calls, a.readOthers())
	}
	return calls
}

// randomCall returns a call on one or both keys of a pair.
func (a *actor) randomCall(pair [2]*entry) call {
	e := pair[a.rng.IntN(2)]
	n, lifetime := a.randomValue(), a.randomLifetime()
	percent := a.rng.IntN(100)
	if a.load.options.Plain && percent >= 90 { // 90 or more means a transaction, so choose a GET instead
		percent = 0
	}
	switch {
	case percent < 35:
		return get(e)
	case percent < 50:
		return a.set(e)
	case percent < 55:
		return singleCall(e, setEffect(n, lifetime), "SET", e.key, n, "EX", ttlSeconds(lifetime))
	case percent < 60:
		return singleCall(e, delEffect(true), "DEL", e.key)
	case percent < 67:
		return singleCall(e, incrEffect(n), "INCRBY", e.key, n)
	case percent < 74:
		return singleCall(e, setNXEffect(n), "SETNX", e.key, n)
	case percent < 78:
		return singleCall(e, ttlEffect(), "TTL", e.key)
	case percent < 80:
		return singleCall(e, expireEffect(lifetime), "EXPIRE", e.key, ttlSeconds(lifetime))
	case percent < 86:
		return mget(part{entry: pair[0], effect: getEffect()}, part{entry: pair[1], effect: getEffect()})
	case percent < 90:
		return call{commands: [][]any{{"DEL", pair[0].key, pair[1].key}},
			parts: []part{{entry: pair[0], effect: delEffect(false)}, {entry: pair[1], effect: delEffect(false)}},
			split: func(answers []any) ([]any, bool) { return []any{answers[0], answers[0]}, true }}
	default:
		return a.exec(pair)
	}
}

// exec returns a transaction that reads one key of a pair and writes the other.
func (a *actor) exec(pair [2]*entry) call {
	i, n := a.rng.IntN(2), a.randomValue()
	read, written := pair[i], pair[1-i]
	c := call{commands: [][]any{{"MULTI"}, {"GET", read.key}, {"SET", written.key, n}, {"EXEC"}},
		parts: []part{{entry: read, effect: getEffect()}, {entry: written, effect: setEffect(n, 0)}}}
	if a.rng.IntN(2) == 0 {
		c.commands[2] = []any{"INCRBY", written.key, n}
		c.parts[1].effect = incrEffect(n)
	}
	c.split = func(answers []any) ([]any, bool) {
		list, ok := answers[len(answers)-1].([]any)
		return list, ok // ok is false if the transaction was aborted
	}
	return c
}

// mget returns a call that reads several keys.
func mget(parts ...part) call {
	args := []any{"MGET"}
	for _, p := range parts {
		args = append(args, p.entry.key)
	}
	return call{commands: [][]any{args}, parts: parts, split: func(answers []any) ([]any, bool) {
		list, ok := answers[0].([]any)
		return list, ok
	}}
}

// readOthers returns a call that reads keys of other actors: usually an MGET of several keys, otherwise a TTL of one key.
func (a *actor) readOthers() call {
	var parts []part
	for range 1 + a.rng.IntN(4) {
		other := a.load.actors[a.rng.IntN(len(a.load.actors))]
		e := other.pairs[a.rng.IntN(other.hot)][a.rng.IntN(2)]
		if other != a {
			parts = append(parts, part{entry: e, effect: getEffect(), reading: &reading{}})
		}
	}
	if len(parts) < 2 {
		other := a.load.actors[a.rng.IntN(len(a.load.actors))]
		e := other.pairs[a.rng.IntN(len(other.pairs))][0]
		return call{commands: [][]any{{"TTL", e.key}}, parts: []part{{entry: e, effect: ttlEffect(), reading: &reading{}}},
			split: func(answers []any) ([]any, bool) { return answers, true }}
	}
	return mget(parts...)
}
