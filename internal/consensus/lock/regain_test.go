package lock

import (
	"strings"
	"testing"
	"time"
)

// companionOn returns what a server has for lock:a.
func (sc *scene) companionOn(server int) companion {
	text, _ := sc.servers[server].get(companionPrefix + "lock:a")
	return parseCompanion(text)
}

// lose deletes lock:a on a server, as its TTL does during a reboot.
func (sc *scene) lose(server int) {
	delete(sc.servers[server].keys, "lock:a")
	delete(sc.servers[server].keys, companionPrefix+"lock:a")
}

func TestExtendedLockOutlastsARollingReboot(t *testing.T) {
	byCommand := func(sc *scene, proxy int) { sc.expect(proxy, "RINGMAIN.EXTEND lock:a t PX 2000", ":1") }
	byTakingAgain := func(sc *scene, proxy int) {
		var got *Result
		sc.proxies[proxy].engine.AcquireOrExtend(Request{Keys: []string{"lock:a"}, Token: "t", TTL: 2 * time.Second}, func(r Result) { got = &r })
		if !sc.until(func() bool { return got != nil }) || !got.Extended {
			t.Errorf("the lock is not extended: %+v", got)
		}
	}
	for _, extend := range []func(*scene, int){byCommand, byTakingAgain} {
		for _, servers := range []int{3, 5} {
			sc := newScene(t, servers, 2)
			sc.expect(0, "RINGMAIN.LOCK lock:a t PX 2000", "*3\r\n:1\r\n:1\r\n")
			first := sc.companionOn(0)
			hold := func() {
				for i := range 6 {
					extend(sc, i%2)
					sc.pass(500 * time.Millisecond)
				}
			}
			for server := range servers {
				sc.cutOff(0, server)
				sc.cutOff(1, server)
				hold()
				sc.proxies[0].wires[server].cut, sc.proxies[1].wires[server].cut = false, false
				hold()
				if got := sc.companionOn(server); got.grant != first.grant || got.fence != 1 {
					t.Fatalf("after its reboot, server %d has %+v, want the grant and the number of %+v", server, got, first)
				}
			}
			sc.expect(1, "RINGMAIN.FENCE lock:a t", ":1\r\n")
			sc.expect(1, "DELIFEQ lock:a t", ":1")
			sc.pass(time.Millisecond)
			sc.expectHeld("lock:a", strings.TrimSpace(strings.Repeat("- ", servers)))
		}
	}
}

func TestOnlyAnExtensionByAMajorityIsCopied(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t NX PX 9000", "+OK")
	sc.pass(time.Millisecond)
	sc.lose(0)
	sc.cutOff(0, 2)
	sc.expect(0, "RINGMAIN.EXTEND lock:a t PX 9000", "-UNCERTAIN")
	sc.pass(time.Second)
	sc.expectHeld("lock:a", "- t t")
}

func TestCopySparesTheVoteOfAnotherToken(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t NX PX 9000", "+OK")
	sc.pass(time.Millisecond)
	sc.servers[2].set("lock:a", "u", time.Minute)
	sc.expect(0, "RINGMAIN.EXTEND lock:a t PX 9000", ":1")
	sc.pass(time.Second)
	sc.expectHeld("lock:a", "t t u")
}

func TestCopyDoesNotEvadeMaxHold(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t NX PX 9000", "+OK")
	sc.pass(5 * time.Second)
	sc.lose(0)
	sc.expect(0, "RINGMAIN.EXTEND lock:a t PX 9000", ":1")
	sc.until(func() bool { return sc.companionOn(0).grant != "" })
	if copied, held := sc.companionOn(0).grant, sc.companionOn(1).grant; copied[:grantTimeDigits] != held[:grantTimeDigits] {
		t.Errorf("the copy has the grant %s, which is younger than %s", copied, held)
	}
}

// delayCopy extends lock:a through proxy 0 while server 0 lacks it, and lets the copy take 40 ms.
func (sc *scene) delayCopy() {
	sc.unordered = true
	sc.expect(0, "RINGMAIN.LOCK lock:a t PX 9000", "*3\r\n:1\r\n")
	sc.pass(time.Millisecond)
	sc.lose(0)
	sc.holdsBack = func(args []string) time.Duration {
		if args[0] == "EVAL" && args[1] == regainScript.Text {
			return 40 * time.Millisecond
		}
		return 0
	}
	sc.expect(0, "RINGMAIN.EXTEND lock:a t PX 9000", ":1")
}

func TestLateCopyIsRemoved(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.delayCopy()
	sc.expect(0, "DELIFEQ lock:a t", ":1")
	if !sc.until(func() bool { return sc.held("lock:a") == "t - -" }) {
		t.Fatal("no copy arrives")
	}
	sc.pass(10 * time.Millisecond)
	sc.expectHeld("lock:a", "- - -")
}

// With the grant and the number, late copies could make a majority for a number that is smaller than that of a later holder.
func TestLateCopyGetsNeitherGrantNorNumber(t *testing.T) {
	sc := newScene(t, 3, 2)
	sc.delayCopy()
	held := sc.companionOn(1)
	sc.expect(1, "DELIFEQ lock:a t", ":1")
	sc.pass(time.Second)
	sc.expectHeld("lock:a", "t - -")
	if got := sc.companionOn(0); got.grant == held.grant || got.fence != 0 {
		t.Errorf("the late copy has %+v, like the released lock", got)
	}
	sc.expect(1, "SET lock:a u NX PX 9000", "+OK")
}

func TestNumberOfAMinorityIsNotCopied(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t NX PX 9000", "+OK")
	sc.pass(time.Millisecond)
	sc.lose(0)
	stored := sc.servers[1].keys[companionPrefix+"lock:a"]
	stored.value += " 7"
	sc.servers[1].keys[companionPrefix+"lock:a"] = stored
	sc.expect(0, "RINGMAIN.EXTEND lock:a t PX 9000", ":1")
	sc.pass(time.Second)
	if got := sc.companionOn(0); got.grant != sc.companionOn(1).grant || got.fence != 0 {
		t.Errorf("the copy has %+v, want the grant without a number", got)
	}
}

// The answer of a slow server comes too late to be asked again with its op.
func TestSlowServerKeepsALockThatSeveralProxiesExtend(t *testing.T) {
	sc := newScene(t, 3, 2)
	sc.servers[2].slowness = 10 * time.Millisecond
	sc.expect(0, "SET lock:a t NX PX 2000", "+OK")
	for i := range 10 {
		sc.pass(500 * time.Millisecond)
		sc.expect(1-i%2, "RINGMAIN.EXTEND lock:a t PX 2000", ":1")
		sc.pass(100 * time.Millisecond)
		if left := sc.servers[2].pttl("lock:a"); left < 1900 {
			t.Fatalf("after %d extensions, the slow server has the lock for %d ms", i+1, left)
		}
	}
}
