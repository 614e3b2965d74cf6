package lock

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// finalStates are the states of a server that has answered a release, or that will not answer any more.
var finalStates = []releaseState{releaseDone, releaseNotHeld, releaseNoAnswer}

// This test covers all combinations of answers to a release: each server has deleted the lock, did not have it, or
// does not answer.
func TestReleaseOutcomeForAllAnswers(t *testing.T) {
	for _, servers := range []int{1, 3, 5} {
		spare := servers - (servers/2 + 1)
		forAllStates(servers, finalStates, func(states []releaseState) {
			notHeld, deleted := 0, false
			for _, s := range states {
				if s == releaseNotHeld {
					notHeld++
				}
				deleted = deleted || s == releaseDone
			}
			want := outcomeUnknown
			switch {
			case deleted && notHeld <= spare:
				want = outcomeReleased
			case notHeld > spare:
				want = outcomeNotHeld
			}
			if got := judgeRelease(states, spare); got != want {
				t.Errorf("%v: got %v, want %v", states, got, want)
			}
		})
	}
}

// If the outcome is decided before all servers have answered, the other answers must not change it.
func TestEarlyReleaseOutcomeIsFinal(t *testing.T) {
	for _, servers := range []int{1, 3, 5} {
		spare := servers - (servers/2 + 1)
		forAllStates(servers, append([]releaseState{releasePending}, finalStates...), func(early []releaseState) {
			outcome := judgeRelease(early, spare)
			if outcome == outcomeOpen {
				return
			}
			forAllStates(servers, finalStates, func(final []releaseState) {
				if follows(early, final) && judgeRelease(final, spare) != outcome {
					t.Errorf("%v is %v, but %v is %v", early, outcome, final, judgeRelease(final, spare))
				}
			})
		})
	}
}

// follows reports whether the servers can get from the given states to those in final, when the pending ones answer.
func follows(states, final []releaseState) bool {
	for i, s := range states {
		if s != releasePending && s != final[i] {
			return false
		}
	}
	return true
}

// forAllStates calls f with every list of n states that the choices allow.
func forAllStates(n int, choices []releaseState, f func([]releaseState)) {
	states := make([]releaseState, n)
	var next func(i int)
	next = func(i int) {
		if i == n {
			f(slices.Clone(states))
			return
		}
		for _, s := range choices {
			states[i] = s
			next(i + 1)
		}
	}
	next(0)
}

// One server is down, and the release is late on another. After a reply without that server, the next release would find the lock there.
func TestLockIsNotReleasedAgainThroughAnotherProxy(t *testing.T) {
	sc := newScene(t, 3, 2)
	sc.cutOff(0, 0)
	sc.cutOff(1, 0)
	sc.pass(time.Second) // until no server is being checked
	sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
	requests := 0
	sc.unordered = true
	sc.holdsBack = func([]string) time.Duration {
		if requests++; requests == 2 {
			return 20 * time.Millisecond
		}
		return 0
	}
	sc.expect(0, "DELIFEQ lock:a t", ":1")
	sc.expect(1, "DELIFEQ lock:a t", ":0")
}

// Another proxy takes the lock over, and learns its op from the near servers. The far one answers each request after the client's reply.
func TestReleaseAfterATakeoverReachesAFarServer(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Second} {
		sc := newScene(t, 3, 2)
		sc.pass(time.Second) // until no server is being checked
		sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
		sc.pass(time.Second)
		sc.servers[2].slowness = 10 * time.Millisecond
		sc.expect(1, "RINGMAIN.EXTEND lock:a t PX 10000", ":")
		sc.pass(pause)
		sc.expect(1, "DELIFEQ lock:a t", ":1")
		sc.pass(time.Second)
		sc.expectHeld("lock:a", "- - -")
	}
}

// A proxy takes a lock, but must release it: the client has disconnected, or there is no fencing number for it. The
// messages with this release take 10 ms. Before they arrive, another proxy releases the lock and takes it again with the
// same token. This newer lock must stay.
func TestReleaseForDisconnectedClientSparesNewerLock(t *testing.T) {
	for line, disconnects := range map[string]bool{
		"SET lock:a t NX PX 10000":        true,
		"RINGMAIN.LOCK lock:a t PX 10000": false, // it fails to get a fencing number
	} {
		sc := newScene(t, 3, 2)
		sc.fences.(*counterFences).err = errors.New("NOQUORUM no numbers")
		sc.pass(time.Second) // until no server is being checked
		disconnect := sc.proxies[0].command(line, func(string) {})
		sc.pass(150 * time.Microsecond) // until the servers have granted it
		if disconnects {
			disconnect()
		} else {
			sc.pass(time.Millisecond) // until the allocation of a number has failed
		}
		sc.delay = func() time.Duration { return 10 * time.Millisecond }
		sc.pass(100 * time.Microsecond) // the release is sent
		sc.delay = func() time.Duration { return 100 * time.Microsecond }
		sc.expectHeld("lock:a", "t t t")
		sc.expect(1, "DELIFEQ lock:a t", ":1")
		sc.expect(1, "SET lock:a t NX PX 10000", "+OK")
		sc.pass(time.Second)
		sc.expectHeld("lock:a", "t t t")
		sc.expect(1, "DELIFEQ lock:a t", ":1")
	}
}

func TestForgettingOneOpKeepsOthers(t *testing.T) {
	sc := newScene(t, 3, 1)
	e := sc.proxies[0].engine
	keys := []string{"lock:a"}
	e.remember(keys, "t", [][]string{{"1"}, {"1", "2"}, {"2"}}, time.Second)
	e.forget(keys, "t", "1")
	if e.mayHaveOp(keys, "t", 0, "1") || e.mayHaveOp(keys, "t", 1, "1") || !e.mayHaveOp(keys, "t", 1, "2") || !e.mayHaveOp(keys, "t", 2, "2") {
		t.Errorf("known are %v", e.cachedOps(keys, "t"))
	}
	e.forget(keys, "t", "2")
	if e.mayHold(keys, "t") {
		t.Errorf("known are %v", e.cachedOps(keys, "t"))
	}
}
