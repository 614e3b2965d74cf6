package quorums

import (
	"testing"
	"time"
)

// A server of a pool that does not answer must not stop locks that a reload leaves where they are.
func TestReloadAssumesNoNewHoldersOfOrdinaryKeys(t *testing.T) {
	locks := func(life time.Duration) *rules {
		return &rules{list: []rule{{pattern: "lock:*", lock: true, lockLife: life}}}
	}
	start := time.Unix(1000, 0)
	first := newOrdinaryHolders(locks(time.Minute), nil, start)
	for _, after := range []time.Duration{time.Second, time.Hour} {
		next := newOrdinaryHolders(locks(2*time.Minute), first, start.Add(after))
		if got := next.assumed("lock:a", false).Sub(start); got != time.Minute {
			t.Errorf("after a reload at %v, a holder is assumed until %v", after, got)
		}
	}
}
