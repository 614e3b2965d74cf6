package ledger

import (
	"fmt"
	"strconv"
)

// state is the state of a key. The zero value means that the key does not exist.
type state struct {
	n        int64
	lifetime int64 // the number that stands for the key's TTL, see actor.randomLifetime; 0 if there is no TTL
}

// The possible TTLs are so far apart that the remaining time always shows which TTL was set.
const (
	firstLifetime = 1_000_000 // seconds
	lifetimeStep  = 10_000
)

// effect is the effect of a command on one key.
type effect struct {
	name string
	// apply returns the state of the key after the command, and the expected reply. This reply is a value that
	// redistest.Conn.Receive can return, or it has the type remainingTTL or anyReply.
	apply func(before state) (after state, want any)
	// decides is set if an acknowledgement proves that the key has the new state. After that, the key cannot get an
	// earlier state again.
	decides bool
	// reads is set if the reply shows the state that the key had before the command.
	reads bool
}

// remainingTTL describes the expected reply to the command TTL if the key expires. Its value is the number that stands for
// the key's TTL (see actor.randomLifetime). Every remaining time that is possible for this TTL is a correct reply.
type remainingTTL int64

// anyReply is the expected reply if every reply is correct. It is used if the reply also depends on other keys.
type anyReply struct{}

// agrees reports whether got is a correct reply. want is the expected reply.
func agrees(want, got any) bool {
	switch want := want.(type) {
	case anyReply:
		return true
	case remainingTTL:
		remaining, ok := got.(int64)
		whole := firstLifetime + int64(want)*lifetimeStep
		return ok && remaining <= whole && remaining > whole-lifetimeStep
	}
	return want == got
}

// Effects of the commands.

func getEffect() effect {
	return effect{name: "GET", reads: true, apply: func(before state) (state, any) {
		if before == (state{}) {
			return before, nil
		}
		return before, strconv.FormatInt(before.n, 10)
	}}
}

func ttlEffect() effect {
	return effect{name: "TTL", reads: true, apply: func(before state) (state, any) {
		switch {
		case before == (state{}):
			return before, int64(-2)
		case before.lifetime == 0:
			return before, int64(-1)
		}
		return before, remainingTTL(before.lifetime)
	}}
}

func setEffect(n, lifetime int64) effect {
	return effect{name: fmt.Sprint("SET ", n, " ", lifetime), decides: true, apply: func(state) (state, any) {
		return state{n, lifetime}, "OK"
	}}
}

// delEffect is the effect of DEL on a key. alone is true if the command has no other keys.
func delEffect(alone bool) effect {
	return effect{name: "DEL", decides: true, reads: alone, apply: func(before state) (state, any) {
		switch {
		case !alone:
			return state{}, anyReply{}
		case before == (state{}):
			return state{}, int64(0)
		}
		return state{}, int64(1)
	}}
}

// incrEffect is the effect of INCRBY. Each command adds a different number. So the reply shows not only the new value, but
// also the value that the key had before.
func incrEffect(by int64) effect {
	return effect{name: fmt.Sprint("INCRBY ", by), decides: true, reads: true, apply: func(before state) (state, any) {
		return state{before.n + by, before.lifetime}, before.n + by
	}}
}

func setNXEffect(n int64) effect {
	return effect{name: fmt.Sprint("SETNX ", n), apply: func(before state) (state, any) {
		if before == (state{}) {
			return state{n: n}, int64(1)
		}
		return before, int64(0)
	}}
}

func expireEffect(lifetime int64) effect {
	return effect{name: fmt.Sprint("EXPIRE ", lifetime), reads: true, apply: func(before state) (state, any) {
		if before == (state{}) {
			return before, int64(0)
		}
		return state{before.n, lifetime}, int64(1)
	}}
}
