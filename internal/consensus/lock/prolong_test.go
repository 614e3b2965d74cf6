package lock

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const runTTL = 59 * time.Second

// leaseGivers are the operations that give lock:a the TTL runTTL. They report whether the client got all of it.
var leaseGivers = []struct {
	name    string
	extends bool // the token t holds the lock before
	give    func(sc *scene) bool
}{
	{"SET", false, func(sc *scene) bool { return sc.do(0, "SET lock:a t NX EX 59") == "+OK\r\n" }},
	{"RINGMAIN.LOCK", false, func(sc *scene) bool {
		return sc.do(0, "RINGMAIN.LOCK lock:a t PX 59000") == "*3\r\n:1\r\n:1\r\n:59000\r\n"
	}},
	{"a script that takes", false, func(sc *scene) bool { got := sc.take(runTTL); return got.Verdict == Yes && !got.Extended }},
	{"a script that takes again", true, func(sc *scene) bool { got := sc.take(runTTL); return got.Verdict == Yes && got.Extended }},
	{"an extension", true, func(sc *scene) bool { return sc.do(0, "RINGMAIN.EXTEND lock:a t PX 59000") == ":1\r\n" }},
	{"an extension through another proxy", true, func(sc *scene) bool { return sc.do(1, "RINGMAIN.EXTEND lock:a t PX 59000") == ":1\r\n" }},
}

// take takes or extends lock:a for the token t.
func (sc *scene) take(ttl time.Duration) (got Result) {
	sc.t.Helper()
	ended := false
	sc.proxies[0].engine.AcquireOrExtend(Request{Keys: []string{"lock:a"}, Token: "t", TTL: ttl}, func(r Result) { got, ended = r, true })
	if !sc.until(func() bool { return ended }) {
		sc.t.Fatal("the script is not answered")
	}
	return got
}

func (sc *scene) slowDown(by time.Duration) {
	for _, s := range sc.servers {
		s.slowness = by
	}
}

// lasts returns how much longer a majority has lock:a.
func (sc *scene) lasts() time.Duration {
	var left []time.Duration
	for _, s := range sc.servers {
		left = append(left, time.Duration(s.pttl("lock:a"))*time.Millisecond)
	}
	slices.Sort(left)
	return left[len(left)/2]
}

// expectTTL checks that the lock lasts for ttl even on clocks that are 1 % fast.
func (sc *scene) expectTTL(what string, ttl time.Duration) {
	sc.t.Helper()
	if left := sc.lasts(); left < ttl+ttl/100 {
		sc.t.Errorf("%s: the lock only lasts %v", what, left)
	}
}

// sceneBefore returns a quorum with the default timeouts. With extends, the token t holds lock:a.
func sceneBefore(t *testing.T, extends bool) *scene {
	sc := newScene(t, 3, 2, patient)
	if extends {
		sc.expect(0, "SET lock:a t NX PX 20000", "+OK")
		sc.pass(2 * time.Second)
	}
	return sc
}

func TestJobThatLocksFor59SecondsRunsEachMinute(t *testing.T) {
	for quorum, prepare := range map[string]func(sc *scene){
		"healthy":          func(*scene) {},
		"one server down":  func(sc *scene) { sc.cutOff(0, 0); sc.cutOff(1, 0) },
		"one server hangs": func(sc *scene) { sc.servers[0].pause() },
		"one server slow":  func(sc *scene) { sc.servers[0].slowness = 300 * time.Millisecond },
		"busy disks":       func(sc *scene) { sc.slowDown(20 * time.Millisecond) },
		"slow until a moment ago": func(sc *scene) {
			sc.slowDown(300 * time.Millisecond)
			sc.expect(0, "SET lock:b t NX PX 20000", "+OK")
			sc.slowDown(0)
			sc.pass(1100 * time.Millisecond)
		},
	} {
		for _, giver := range leaseGivers {
			what := quorum + ", " + giver.name
			sc := sceneBefore(t, giver.extends)
			prepare(sc)
			began := sc.now
			if !giver.give(sc) {
				t.Errorf("%s fails", what)
			}
			sc.expectTTL(what, runTTL)
			sc.pass(began + 59_900*time.Millisecond - sc.now)
			if reply := sc.do(1, "SET lock:a u NX EX 59"); reply != "+OK\r\n" {
				t.Errorf("%s: the next run gets %q", what, reply)
			}
		}
	}
}

func TestLateMajorityLeavesTheWholeTTL(t *testing.T) {
	const ms = time.Millisecond
	// Each list has the slowness of the first round, and that of all later ones.
	for _, slowness := range [][2]time.Duration{{49 * ms, 49 * ms}, {99 * ms, 99 * ms}, {390 * ms, 390 * ms}, {390 * ms, 0}, {60 * ms, 390 * ms}} {
		for _, giver := range leaseGivers {
			for _, isOneDown := range []bool{false, true} {
				what := fmt.Sprintf("%s, slow by %v, one server down: %v", giver.name, slowness, isOneDown)
				sc := sceneBefore(t, giver.extends)
				if isOneDown {
					sc.cutOff(0, 0)
					sc.cutOff(1, 0)
				}
				sc.slowDown(slowness[0])
				sc.after(10*ms, func() { sc.slowDown(slowness[1]) })
				if !giver.give(sc) {
					t.Errorf("%s fails", what)
				}
				sc.expectTTL(what, runTTL)
				if sc.lasts() > 60_400*ms { // the TTL, two timeouts, and the drift
					t.Errorf("%s: the lock lasts %v, longer than quarantines allow for", what, sc.lasts())
				}
				sc.slowDown(0)
				if left := parseInt(sc.do(1, "PTTL lock:a")); left > runTTL.Milliseconds() {
					t.Errorf("%s: PTTL includes the pad: %d", what, left)
				}
				sc.expect(0, "DELIFEQ lock:a t", ":1")
				sc.expect(1, "SET lock:a u NX EX 59", "+OK")
			}
		}
	}
}

func TestReplyHasTimeAfterALateMajority(t *testing.T) {
	for slowness := time.Duration(0); slowness < 400*time.Millisecond; slowness += 7 * time.Millisecond {
		sc := sceneBefore(t, false)
		sc.slowDown(slowness)
		got := sc.take(runTTL)
		if left := got.latest.Since(sc.proxies[0].Now()); got.Verdict != Yes || left < replyMargin {
			t.Errorf("slow by %v: the reply has %v left: %+v", slowness, left, got)
		}
	}
}

func TestSlowQuorumUnderLoadGetsNoSecondRounds(t *testing.T) {
	sc := sceneBefore(t, false)
	sc.slowDown(200 * time.Millisecond)
	sc.expect(0, "SET lock:b t NX EX 59", "+OK")
	began := sc.now
	sc.expect(0, "SET lock:a t NX EX 59", "+OK")
	sc.expect(0, "RINGMAIN.EXTEND lock:a t PX 59000", ":1")
	if took := sc.now - began; took > 410*time.Millisecond {
		t.Errorf("two commands take %v", took)
	}
}

func TestSlowFencingNumberLeavesTheWholeTTL(t *testing.T) {
	sc := sceneBefore(t, false)
	sc.after(500*time.Microsecond, func() { sc.slowDown(300 * time.Millisecond) }) // after the votes
	sc.expect(0, "RINGMAIN.LOCK lock:a t PX 59000", "*3\r\n:1\r\n:1\r\n:59000\r\n")
	sc.expectTTL("with its number", runTTL)
	sc.expect(1, "RINGMAIN.FENCE lock:a t", ":1\r\n")
}

// afterLateRound lets the first round of a command take 200 ms, and calls meanwhile before the second one arrives. It returns the reply.
func (sc *scene) afterLateRound(line string, meanwhile func()) string {
	sc.slowDown(200 * time.Millisecond)
	sc.after(300*time.Millisecond, meanwhile)
	return sc.do(0, line)
}

func TestLockThatCannotBeProlongedIsGivenBack(t *testing.T) {
	sc := sceneBefore(t, false)
	reply := sc.afterLateRound("SET lock:a t NX EX 59", func() { sc.servers[1].pause(); sc.servers[2].pause() })
	if !strings.HasPrefix(reply, "-NOQUORUM 1/3 servers") {
		t.Errorf("the reply is %q", reply)
	}
	sc.servers[1].resume()
	sc.servers[2].resume()
	sc.pass(5 * time.Second)
	sc.expectHeld("lock:a", "- - -")
	if stats := sc.proxies[0].engine.Stats(); stats.Cached+stats.Pending > 0 || stats.Granted != 0 {
		t.Errorf("the proxy is left with %+v", stats)
	}
}

func TestRepeatedExtensionThatFailsIsUncertain(t *testing.T) {
	sc := sceneBefore(t, true)
	reply := sc.afterLateRound("RINGMAIN.EXTEND lock:a t PX 9000", func() {
		for _, s := range sc.servers {
			s.keys = map[string]entry{} // so that each guard refuses
		}
	})
	if !strings.HasPrefix(reply, "-UNCERTAIN") {
		t.Errorf("the lock has been shortened, but the reply is %q", reply)
	}
}

// Clients of SETNX often all store the same token.
func TestProlongingSparesAnotherLockWithTheSameToken(t *testing.T) {
	sc := sceneBefore(t, false)
	other := companion{grant: strings.Repeat("1", 16), op: strings.Repeat("2", 16)}
	reply := sc.afterLateRound("SET lock:a 1 NX EX 59", func() {
		for _, s := range sc.servers {
			s.set(companionPrefix+"lock:a", other.String(), time.Minute)
		}
	})
	sc.pass(5 * time.Second)
	if got := sc.companionOn(0); !strings.HasPrefix(reply, "-NOQUORUM") || got != other {
		t.Errorf("the reply is %q, and the other lock has %+v", reply, got)
	}
}

func TestProlongingShortensNoLock(t *testing.T) {
	sc := sceneBefore(t, true)
	sc.slowDown(200 * time.Millisecond)
	if got := sc.take(9 * time.Second); got.Verdict != Yes || sc.lasts() < 17*time.Second {
		t.Errorf("the lock lasts %v after %+v", sc.lasts(), got)
	}
}

// The proxy stands still until the first lease has ended by its clock. The servers' clocks are slower, so they still have the lock.
func TestLockIsNotProlongedAfterItsEnd(t *testing.T) {
	sc := sceneBefore(t, false)
	proxy := sc.proxies[0]
	sc.after(150*time.Microsecond, proxy.pause)
	sc.after(20_150*time.Millisecond, proxy.resume)
	sc.expect(0, "RINGMAIN.LOCK lock:a t PX 20000", "-NOQUORUM")
}
