package lock

import (
	"testing"
	"time"
)

// An acquisition that may extend is delayed until its proxy has given up. By then, the client has taken the lock with the same token
// through another proxy. The late message must not put its op on this lock, or the first proxy's rollback could delete it.
func TestLateAcquisitionSparesNewerLockOfSameToken(t *testing.T) {
	for _, isMutant := range []bool{false, true} {
		sc := newScene(t, 3, 2)
		for _, s := range sc.servers {
			s.extendAny = isMutant
		}
		sc.pass(time.Second) // until no server is being checked
		usual := sc.delay
		sc.delay = func() time.Duration { return 5 * time.Second }
		var got *Result
		r := Request{Keys: []string{"lock:a"}, Token: "t", TTL: time.Minute}
		sc.proxies[0].engine.AcquireOrExtend(r, func(result Result) { got = &result })
		sc.pass(100 * time.Microsecond) // the messages are sent
		sc.delay = usual
		if !sc.until(func() bool { return got != nil }) || got.Verdict == Yes {
			t.Fatalf("the delayed acquisition ends with %+v", got)
		}
		sc.expect(1, "SET lock:a t NX PX 60000", "+OK")
		sc.pass(time.Millisecond)
		before, _ := sc.servers[0].get(companionPrefix + "lock:a")
		sc.pass(10 * time.Second)
		if after, _ := sc.servers[0].get(companionPrefix + "lock:a"); (after != before) != isMutant {
			t.Errorf("mutant %v: the companion of the lock was %v, and is %v", isMutant, before, after)
		}
	}
}
