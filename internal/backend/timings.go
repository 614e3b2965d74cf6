package backend

import (
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
)

const (
	// A script or command has *always been quick* once firstProof calls have each succeeded within quickCall.
	quickCall  = 100 * time.Millisecond
	firstProof = 3
	// After a call that was pending for longCall, it needs laterProof quick ones. It is not marked for good, because the server may have
	// stalled. Calls between the two limits prove nothing, and take no server out.
	longCall   = time.Second
	laterProof = 16
)

// timingKey identifies a script by its text, digest or name, any other command by its name, and a transaction by those that it has.
type timingKey uint32

// neverQuick is the key of requests whose earlier calls say nothing about the next one.
const neverQuick timingKey = 0

// timingKeyOf takes the first argument of a script's call, which is nil if it only follows in the pieces of a long request.
func timingKeyOf(script []byte) timingKey {
	if script == nil {
		return neverQuick
	}
	return timingKey(xxhash.Sum64(script))
}

// followedBy returns the key of a transaction with one more slow command.
func (k timingKey) followedBy(next timingKey) timingKey {
	if k == neverQuick || next == neverQuick {
		return neverQuick
	}
	return k*31 + next
}

// Timings knows which of a cache's scripts and slow commands have always been quick. All loops and servers of a pool share it, so it learns
// from rare calls, too. The zero value is ready to use, and nil learns nothing. Any goroutine may use it.
type Timings struct {
	// Each slot has a key in its upper half, and the number of quick calls that this still needs in the lower. Keys displace each other.
	slots [1 << 12]atomic.Uint64
}

// find returns the slot for a key, its present value, and how many quick calls the key still needs.
func (t *Timings) find(key timingKey) (slot *atomic.Uint64, value uint64, needed uint32) {
	slot = &t.slots[int(key)&(len(t.slots)-1)]
	if value = slot.Load(); timingKey(value>>32) != key {
		return slot, value, firstProof
	}
	return slot, value, uint32(value)
}

func (t *Timings) isQuick(key timingKey) bool {
	if t == nil || key == neverQuick {
		return false
	}
	_, _, needed := t.find(key)
	return needed == 0
}

// note takes the time for which a call has been pending. An error such as NOSCRIPT is quick without proving anything. A quick call of a
// proven key writes nothing, so loops do not contend for its slot.
func (t *Timings) note(key timingKey, took time.Duration, succeeded bool) {
	if t == nil || key == neverQuick {
		return
	}
	switch slot, value, needed := t.find(key); {
	case took >= longCall:
		slot.Store(uint64(key)<<32 | laterProof)
	case took < quickCall && succeeded && needed > 0:
		slot.CompareAndSwap(value, uint64(key)<<32|uint64(needed-1)) // if another loop was first, this call need not count
	}
}
