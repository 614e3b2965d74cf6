package lock

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/voting"
)

// remotely executes a command for a client on another event loop, like the mailbox of package quorums. travel carries each reply to
// that loop.
func (p *proxy) remotely(line string, travel func(arrive func()), done func(reply string)) (cancel func()) {
	promise := &voting.Promise{}
	p.promised = promise
	defer func() { p.promised = nil }()
	cancel = p.command(line, func(reply string) {
		travel(func() {
			switch {
			case !promise.Broken(p.Now()):
				done(reply)
			case promise.Renew != nil:
				promise.Renew()
			default:
				if cancel != nil {
					cancel()
				}
				done(string(promise.Instead))
			}
		})
	})
	return cancel
}

// doPaused executes a command on proxy 0, whose replies each take pause to reach the client's event loop. trips counts them.
func (sc *scene) doPaused(line string, pause time.Duration) (reply string, trips int) {
	sc.t.Helper()
	sc.proxies[0].remotely(line, func(arrive func()) { trips++; sc.after(pause, arrive) }, func(r string) { reply = r })
	if !sc.until(func() bool { return reply != "" || trips > 10 }) || reply == "" {
		sc.t.Fatalf("%s is not answered after %d trips", line, trips)
	}
	return reply, trips
}

func TestPausedProxyGrantsTheWholeTTL(t *testing.T) {
	const ms = time.Millisecond
	for _, pause := range []time.Duration{0, 110 * ms, 150 * ms, 400 * ms, 790 * ms} {
		for _, test := range []struct {
			line, want string
			extends    bool
		}{
			{"SET lock:a t NX EX 59", "+OK\r\n", false},
			{"RINGMAIN.LOCK lock:a t PX 59000", "*3\r\n:1\r\n:1\r\n:59000\r\n", false},
			{"RINGMAIN.LOCK lock:a t PX 59000 WAIT 50", "*3\r\n:1\r\n:1\r\n:59000\r\n", false},
			{"SET lock:a t IFEQ t EX 59", "+OK\r\n", true},
			{"RINGMAIN.EXTEND lock:a t PX 59000", ":1\r\n", true},
		} {
			what := fmt.Sprintf("%s, paused for %v", test.line, pause)
			sc := sceneBefore(t, test.extends)
			sc.cutOff(0, 0)
			if reply, trips := sc.doPaused(test.line, pause); reply != test.want || trips > 2 {
				t.Errorf("%s: the reply is %q after %d trips", what, reply, trips)
			}
			sc.expectTTL(what, runTTL)
			if pause <= 150*ms && sc.lasts() >= time.Minute {
				t.Errorf("%s: the lock outlasts the minute: %v", what, sc.lasts())
			}
			if stats := sc.proxies[0].engine.Stats(); stats.Granted != 1 || stats.Extended > 1 {
				t.Errorf("%s is counted as %+v", what, stats)
			}
			sc.expect(1, "SET lock:a u NX EX 59", "$-1")
			sc.expect(0, "DELIFEQ lock:a t", ":1")
			sc.expect(1, "SET lock:a u NX EX 59", "+OK")
		}
	}
}

func TestRenewalKeepsWhatTheOperationFound(t *testing.T) {
	for _, extends := range []bool{false, true} {
		sc := sceneBefore(t, extends)
		late, got := sc.take(runTTL), Result{Verdict: Failed}
		sc.pass(200 * time.Millisecond)
		sc.proxies[0].engine.renew(late, func(r Result) { got = r })
		sc.pass(200 * time.Millisecond)
		if got.Verdict != Yes || got.Extended != extends || got.latest.Since(sc.proxies[0].Now()) <= 0 {
			t.Errorf("held before: %v, but the result is %+v", extends, got)
		}
		sc.expectTTL("renewed", runTTL)
	}
}

func TestRenewalsEndWithTheLongestBudget(t *testing.T) {
	sc := sceneBefore(t, false)
	if reply, _ := sc.doPaused("SET lock:a t NX EX 59", 810*time.Millisecond); !strings.HasPrefix(reply, "-NOQUORUM the proxy was too slow") {
		t.Errorf("the reply is %q", reply)
	}
	sc.pass(time.Second)
	sc.expectHeld("lock:a", "- - -")
}

func TestRenewalThatFailsReleasesOnlyANewLock(t *testing.T) {
	for _, test := range []struct {
		line, want, held string
		extends          bool
	}{
		{"SET lock:a t NX EX 59", "-NOQUORUM", "- - -", false},
		{"RINGMAIN.LOCK lock:a t PX 59000", "-NOQUORUM", "- - -", false},
		{"RINGMAIN.EXTEND lock:a t PX 59000", "-UNCERTAIN", "t t t", true},
	} {
		sc := sceneBefore(t, test.extends)
		sc.after(50*time.Millisecond, func() { sc.servers[1].pause(); sc.servers[2].pause() })
		if reply, _ := sc.doPaused(test.line, 110*time.Millisecond); !strings.HasPrefix(reply, test.want) {
			t.Errorf("%s: the reply is %q", test.line, reply)
		}
		sc.servers[1].resume()
		sc.servers[2].resume()
		sc.pass(5 * time.Second)
		sc.expectHeld("lock:a", test.held)
	}
}

// Clients of SETNX often all store the same token.
func TestLateReplyGrantsNoLockThatHasChangedHands(t *testing.T) {
	for _, line := range []string{"SET lock:a 1 NX EX 59", "RINGMAIN.LOCK lock:a 1 PX 59000"} {
		sc := sceneBefore(t, false)
		sc.after(20*time.Millisecond, func() { sc.proxies[1].command("DELIFEQ lock:a 1", func(string) {}) })
		sc.after(40*time.Millisecond, func() { sc.proxies[1].command("SET lock:a 1 NX EX 20", func(string) {}) })
		if reply, _ := sc.doPaused(line, 110*time.Millisecond); !strings.HasPrefix(reply, "-NOQUORUM") {
			t.Errorf("%s: a second holder gets %q", line, reply)
		}
		sc.pass(time.Second)
		sc.expectHeld("lock:a", "1 1 1")
	}
}

func TestClientThatLeavesDuringARenewalLeavesNoLock(t *testing.T) {
	for _, leaves := range []time.Duration{100 * time.Millisecond, 120 * time.Millisecond, 200 * time.Millisecond} {
		sc := sceneBefore(t, false)
		sc.after(50*time.Millisecond, func() { sc.slowDown(30 * time.Millisecond) })
		travel := func(arrive func()) { sc.after(110*time.Millisecond, arrive) }
		sc.after(leaves, sc.proxies[0].remotely("SET lock:a t NX EX 59", travel, func(string) {}))
		sc.pass(2 * time.Second)
		sc.expectHeld("lock:a", "- - -")
	}
}
