package lock

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/voting"
)

func TestALockIsTakenExtendedAndReleased(t *testing.T) {
	for _, n := range []int{1, 3, 5} {
		sc := newScene(t, n, 2)
		sc.expect(0, "SET lock:a t1 NX PX 10000", "+OK\r\n")
		sc.expect(1, "SET lock:a t2 PX 10000 nx", "$-1\r\n")
		sc.expect(1, "GET lock:a", "$2\r\nt1\r\n")
		sc.expect(1, "EXISTS lock:a lock:b lock:a", ":2\r\n")
		sc.expect(1, "TTL lock:a", ":10\r\n")
		sc.expect(1, "TYPE lock:a", "+string\r\n")
		sc.expect(1, "DELIFEQ lock:a t2", ":0\r\n")
		sc.expect(0, "SET lock:a t1 IFEQ t1 PX 20000", "+OK\r\n")
		sc.expect(1, "TTL lock:a", ":20\r\n")
		sc.expect(1, "RINGMAIN.EXTEND lock:a t1 PX 30000", ":1\r\n")
		sc.expect(0, "PTTL lock:a", ":29999\r\n")
		sc.expect(0, "RINGMAIN.EXTEND lock:a t2 PX 30000", ":0\r\n")
		sc.expect(0, "DELEX lock:a IFEQ t1", ":1\r\n")
		sc.expect(0, "DELEX lock:a IFEQ t1", ":0\r\n")
		sc.expect(1, "GET lock:a", "$-1\r\n")
		sc.expect(1, "PTTL lock:a", ":-2\r\n")
		sc.expect(1, "TYPE lock:a", "+none\r\n")
		sc.expect(1, "SET lock:a t2 NX EX 10", "+OK\r\n")
		sc.expect(0, "RINGMAIN.UNLOCK lock:a t2", ":1\r\n")
		sc.pass(time.Second)
		for i, s := range sc.servers {
			if len(s.keys) != 2 {
				t.Errorf("server %d of %d has %d keys, want only its identity and settings", i, n, len(s.keys))
			}
		}
	}
}

func TestEachCommandOnALockTakesOneRoundTrip(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t1 NX PX 10000", "+OK")
	sc.expect(0, "DELIFEQ lock:a t1", ":1")
	began := sc.now
	sc.expect(0, "SET lock:a t1 NX PX 10000", "+OK")
	sc.expect(0, "SET lock:a t1 IFEQ t1 PX 10000", "+OK")
	sc.expect(0, "DELIFEQ lock:a t1", ":1")
	if took := sc.now - began; took != 600*time.Microsecond {
		t.Errorf("taking, extending and releasing a lock took %v, want three times 200us", took)
	}
}

func TestTheSlowestServerIsNotAwaited(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.servers[2].pause()
	began := sc.now
	sc.expect(0, "SET lock:a t1 NX PX 10000", "+OK")
	sc.expect(0, "SET lock:a t1 IFEQ t1 PX 10000", "+OK")
	sc.expect(0, "GET lock:a", "$2\r\nt1")
	sc.expect(0, "DELIFEQ lock:a t1", ":1")
	if took := sc.now - began; took > 5*time.Millisecond {
		t.Errorf("it took %v", took)
	}
	sc.servers[2].resume()
	sc.expectHeld("lock:a", "- - -")
}

func TestALockEndsWithItsTTLAndNoSooner(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t1 NX PX 1000", "+OK")
	sc.pass(999 * time.Millisecond)
	sc.expect(0, "SET lock:a t2 NX PX 1000", "$-1")
	sc.pass(150 * time.Millisecond)
	sc.expect(0, "SET lock:a t2 NX PX 1000", "+OK")
}

func TestNoLockIsGrantedWithoutMajority(t *testing.T) {
	sc := newScene(t, 3, 2)
	sc.cutOff(0, 1, 2)
	sc.expect(0, "SET lock:a t1 NX PX 1000", `-NOQUORUM 1/3 servers of quorum "safe" can vote: s1, s2: each is unreachable`)
	sc.expect(0, "RINGMAIN.EXTEND lock:a t1 PX 1000", "-NOQUORUM 1/3")
	sc.expect(0, "GET lock:a", "-NOQUORUM 1/3")
	sc.expectHeld("lock:a", "- - -")
	sc.restore(0, 1, 2)
	// The proxy cannot know that these servers hang until they fail to answer.
	sc.servers[1].pause()
	sc.servers[2].pause()
	sc.expect(0, "SET lock:a t1 NX PX 1000", "-NOQUORUM 1/3")
	sc.servers[1].resume()
	sc.servers[2].resume()
	sc.pass(time.Second)
	sc.expectHeld("lock:a", "- - -")
	sc.expect(1, "SET lock:a t1 NX PX 1000", "+OK")
}

// All servers vote in time, but the proxy stands still before it gets their answers. After 100 ms, the client would no
// longer have the whole TTL, so the proxy must not grant the lock.
func TestLateVotesGrantNoLock(t *testing.T) {
	sc := newScene(t, 3, 1)
	proxy := sc.proxies[0]
	for _, clockStoodStill := range []bool{false, true} { // true: the machine was suspended
		var reply string
		proxy.command("SET lock:a t1 NX PX 1000", func(r string) { reply = r })
		sc.pass(150 * time.Microsecond) // the servers have voted
		proxy.pause()
		sc.pass(101 * time.Millisecond)
		if clockStoodStill {
			proxy.suspended(101 * time.Millisecond)
		}
		proxy.resume()
		sc.pass(time.Second)
		if !strings.HasPrefix(reply, "-NOQUORUM") {
			t.Errorf("the monotonic clock stood still: %v; replied %q", clockStoodStill, reply)
		}
		sc.expectHeld("lock:a", "- - -")
	}
}

// A client releases a lock while two of three servers are unreachable. When they are back, the proxy must release it there.
func TestReleaseReachesServerThatWasDown(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t1 NX PX 60000", "+OK")
	sc.pass(time.Millisecond)
	sc.cutOff(0, 0, 1)
	// Only one server can answer, and it had the lock. The reply is 1, because the other two may have had the lock, too.
	sc.expect(0, "DELIFEQ lock:a t1", ":1")
	sc.expectHeld("lock:a", "t1 t1 -")
	sc.restore(0, 0, 1)
	sc.expectHeld("lock:a", "- - -")
	if sc.proxies[0].engine.pending != 0 {
		t.Errorf("%d releases are still in progress", sc.proxies[0].engine.pending)
	}
}

// A release does not reach one of the servers. Before the proxy can repeat it, a client of another proxy takes the lock
// again. The repeated release must not delete this newer lock.
func TestLateReleaseSparesNewerLockOfSameToken(t *testing.T) {
	sc := newScene(t, 3, 2)
	sc.expect(0, "SET lock:a t NX PX 60000", "+OK")
	sc.pass(time.Millisecond)
	sc.cutOff(0, 1)
	sc.expect(0, "DELIFEQ lock:a t", ":1")
	// Another proxy's client takes the lock with the same token, as Spring Integration does.
	sc.expect(1, "DELIFEQ lock:a t", ":0") // only one server still has the lock
	sc.expect(1, "SET lock:a t NX PX 60000", "+OK")
	sc.pass(time.Second)
	sc.restore(0, 1)
	sc.expectHeld("lock:a", "t t t")
}

func TestLocksOfAnotherProxyCanBeExtendedAndReleased(t *testing.T) {
	sc := newScene(t, 3, 3)
	sc.expect(0, "SET lock:a t NX PX 60000", "+OK")
	sc.expect(1, "RINGMAIN.EXTEND lock:a t PX 60000", ":1")
	sc.expect(0, "RINGMAIN.EXTEND lock:a t PX 60000", ":1")
	sc.expect(2, "RINGMAIN.EXTEND lock:a t PX 60000", ":1")
	sc.expect(1, "DELIFEQ lock:a t", ":1")
	sc.pass(time.Millisecond)
	sc.expectHeld("lock:a", "- - -")
}

func TestLeftoverVoteOnOneServerDoesNotBlockLock(t *testing.T) {
	sc := newScene(t, 3, 1)
	// A proxy has crashed after the first vote.
	sc.servers[0].set("lock:a", "old", time.Minute)
	sc.servers[0].set(companionPrefix+"lock:a", companion{grant: strings.Repeat("1", 16), op: strings.Repeat("2", 16)}.String(), time.Minute)
	sc.expect(0, "SET lock:a t NX PX 1000", "+OK")
	sc.pass(time.Millisecond)
	sc.expectHeld("lock:a", "old t t")
	sc.expect(0, "GET lock:a", "$1\r\nt")
	sc.expect(0, "DELIFEQ lock:a t", ":1")
	// Without one of the other servers, no majority is free, so the lock counts as held.
	sc.cutOff(0, 1)
	sc.expect(0, "SET lock:a t NX PX 1000", "$-1")
	sc.pass(time.Second)
	sc.expectHeld("lock:a", "old - -")
}

func TestSplitVotesAreRepeatedUntilOneClientWins(t *testing.T) {
	sc := newScene(t, 3, 3)
	for i := range 50 {
		key := fmt.Sprintf("lock:%d", i)
		won, answered := 0, 0
		for p := range sc.proxies {
			sc.proxies[p].command(fmt.Sprintf("SET %s t%d NX PX 10000", key, p), func(r string) {
				answered++
				if r == "+OK\r\n" {
					won++
				}
			})
		}
		sc.delay = func() time.Duration { return time.Duration(sc.random.Int64N(int64(time.Millisecond))) }
		if !sc.until(func() bool { return answered == 3 }) || won > 1 {
			t.Fatalf("%d of 3 won, %d answered", won, answered)
		}
		if won == 0 {
			t.Errorf("nobody won %s", key)
		}
	}
}

func TestCommandsOnOneKeyKeepTheirOrder(t *testing.T) {
	sc := newScene(t, 3, 1)
	var replies []string
	for _, line := range []string{
		"SET lock:a t NX PX 1000", "GET lock:a", "SET lock:a u NX PX 1000", "DELIFEQ lock:a t", "GET lock:a", "SET lock:a u NX PX 1000", "EXISTS lock:a lock:b",
	} {
		sc.proxies[0].command(line, func(r string) { replies = append(replies, r) })
	}
	sc.until(func() bool { return len(replies) == 7 })
	if got, want := strings.Join(replies, ""), "+OK\r\n$1\r\nt\r\n$-1\r\n:1\r\n$-1\r\n+OK\r\n:1\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if g := sc.proxies[0].engine.gate; len(g.queues) != 0 || g.queued != 0 || g.bytes != 0 {
		t.Errorf("the gate still has %d queues, %d commands, %d bytes", len(g.queues), g.queued, g.bytes)
	}
}

// The client with the token t0 has the lock. Those with t1 to t5 wait for it in this order, and t3 disconnects. After each
// release, the next one gets the lock at once: t1, t2 and then t4. The wait of t5 ends without the lock.
func TestWaitingClientsGetLockInOrderOfArrival(t *testing.T) {
	sc := newScene(t, 3, 2)
	sc.expect(0, "RINGMAIN.LOCK lock:a t0 PX 10000", "*3\r\n:1\r\n:1\r\n:10000\r\n")
	sc.expect(0, "RINGMAIN.LOCK lock:a t1 PX 10000", "*3\r\n:0\r\n:0\r\n:999")
	var order []string
	var cancels []func()
	for i := 1; i <= 5; i++ {
		token := fmt.Sprintf("t%d", i)
		cancels = append(cancels, sc.proxies[0].command("RINGMAIN.LOCK lock:a "+token+" PX 10000 WAIT 5000", func(r string) {
			order = append(order, token+" "+r[:8])
		}))
		sc.pass(time.Millisecond)
	}
	cancels[2]() // t3's client disconnects
	began := sc.now
	for i := range 3 {
		sc.expect(0, fmt.Sprintf("DELIFEQ lock:a t%d", i), ":1")
		sc.pass(5 * time.Millisecond)
	}
	if got, want := strings.Join(order, ", "), "t3 -ERR the, t1 *3\r\n:1\r\n, t2 *3\r\n:1\r\n, "; !strings.HasPrefix(got+", ", want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if took := sc.now - began; took > 20*time.Millisecond {
		t.Errorf("it took %v: a release does not wake the next client", took)
	}
	order = nil
	sc.pass(5 * time.Second) // t5 waits until its timeout
	if got, want := strings.Join(order, ", "), "t5 *3\r\n:0\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if e := sc.proxies[0].engine; len(e.waiters) != 0 || e.waiting != 0 {
		t.Errorf("%d are still waiting", e.waiting)
	}
}

func TestWaitingClientGetsLockReleasedThroughAnotherProxy(t *testing.T) {
	sc := newScene(t, 3, 2)
	sc.expect(0, "SET lock:a t1 NX PX 10000", "+OK")
	got := ""
	sc.proxies[1].command("RINGMAIN.LOCK lock:a t2 PX 10000 WAIT 5000", func(r string) { got = r })
	sc.pass(time.Millisecond)
	sc.expect(0, "DELIFEQ lock:a t1", ":1")
	if sc.pass(150 * time.Millisecond); !strings.HasPrefix(got, "*3\r\n:1\r\n") {
		t.Errorf("got %q", got)
	}
}

func TestLockGrantedToDisconnectedWaiterIsReleased(t *testing.T) {
	sc := newScene(t, 3, 1)
	var got []string
	answered := func(r string) { got = append(got, r) }
	cancel := sc.proxies[0].command("RINGMAIN.LOCK lock:a t PX 10000 WAIT 5000", answered)
	sc.proxies[0].command("RINGMAIN.LOCK lock:a u PX 10000 WAIT 5000", answered)
	cancel() // while the votes are in progress
	sc.until(func() bool { return len(got) == 2 })
	if len(got) != 2 || !strings.HasPrefix(got[0], "-ERR the client has disconnected") || !strings.HasPrefix(got[1], "*3\r\n:1\r\n") {
		t.Errorf("got %q", got)
	}
	sc.expect(0, "GET lock:a", "$1\r\nu\r\n")
	if e := sc.proxies[0].engine; len(e.waiters) != 0 || e.waiting != 0 {
		t.Errorf("%d are still waiting", e.waiting)
	}
}

func TestLockIsReleasedIfClientDisconnectsBeforeReply(t *testing.T) {
	for _, line := range []string{"SET lock:a t NX PX 10000", "RINGMAIN.LOCK lock:a t PX 10000", "RINGMAIN.LOCK lock:a t PX 10000 WAIT 5000"} {
		for _, decided := range []bool{false, true} { // true: the engine has replied, but the client did not get it
			sc := newScene(t, 3, 1)
			var got []string
			cancel := sc.proxies[0].command(line, func(r string) { got = append(got, r) })
			if decided {
				sc.until(func() bool { return len(got) > 0 })
			}
			cancel()
			cancel() // a second call must do no harm
			sc.pass(time.Second)
			if len(got) != 1 || strings.Contains(got[0], "client has disconnected") == decided {
				t.Errorf("%s, decided: %v: %q", line, decided, got)
			}
			sc.expectHeld("lock:a", "- - -")
		}
	}
}

func TestLockThatTokenAlreadyHeldStaysIfClientDisconnects(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
	e := sc.proxies[0].engine
	ended := false
	cancel := e.AcquireOrExtend(Request{Keys: []string{"lock:a", "lock:b"}, Token: "t", TTL: 5 * time.Second}, func(Result) { ended = true })
	cancel()
	sc.until(func() bool { return ended })
	cancel()
	sc.pass(time.Second)
	sc.expectHeld("lock:a", "t t t")
}

// A reply that grants a lock must reach the client within 100 ms. After that, the client gets an error instead. Other
// replies have no deadline.
func TestReplyExpiresBeforeServersMayDropLock(t *testing.T) {
	const deadline = 100 * time.Millisecond
	for _, test := range []struct {
		line      string
		wantError string // after the deadline; "" if there is none
	}{
		{"SET lock:a t NX PX 1000", "-NOQUORUM the proxy was too slow"},
		{"RINGMAIN.LOCK lock:a t PX 1000", "-NOQUORUM the proxy was too slow"},
		{"SET lock:b t IFEQ t PX 1000", "-UNCERTAIN the lock may end"},
		{"GET lock:b", ""},
		{"DELIFEQ lock:b t", ""},
		{"SET lock:b u NX PX 1000", ""},
	} {
		sc := newScene(t, 3, 1)
		sc.expect(0, "SET lock:b t NX PX 10000", "+OK")
		began, promise, got := sc.proxies[0].Now(), voting.Promise{}, ""
		sc.proxies[0].promised = &promise
		sc.proxies[0].command(test.line, func(r string) { got = r })
		sc.until(func() bool { return got != "" })
		if test.wantError == "" {
			if promise.Broken(began.Plus(time.Hour)) {
				t.Errorf("%s, answered %q, promises %+v", test.line, got, promise)
			}
			continue
		}
		tooEarly, tooLate := promise.Broken(began.Plus(deadline)), !promise.Broken(began.Plus(deadline+1))
		if tooEarly || tooLate || !strings.HasPrefix(string(promise.Instead), test.wantError) {
			t.Errorf("%s promises until %v, instead %q", test.line, promise.Latest.Since(began), promise.Instead)
		}
	}
}

func TestReleaseCannotBeCancelled(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
	replies := 0
	// Until GET has its reply, the next commands on this key wait. Most commands can be cancelled while they wait, but
	// releases must not be.
	sc.proxies[0].command("GET lock:a", func(string) { replies++ })
	for _, line := range []string{"DELIFEQ lock:a t", "RINGMAIN.UNLOCK lock:a t"} {
		if cancel := sc.proxies[0].command(line, func(string) { replies++ }); cancel != nil {
			t.Errorf("%s can be cancelled", line)
			cancel()
		}
	}
	sc.until(func() bool { return replies == 3 })
	sc.expectHeld("lock:a", "- - -")
}

// The request for a vote takes long to reach one or two of three servers. Meanwhile, the client has released the lock, and
// the release has overtaken the vote on another connection. The late vote must not leave a lock behind.
func TestVoteExecutedAfterReleaseIsReleased(t *testing.T) {
	for name, test := range map[string]struct {
		slowServers int
		delay       time.Duration // until the vote arrives there; the timeout is 50 ms
		wantReply   string
	}{
		"answered in time":  {1, 40 * time.Millisecond, "+OK"},
		"answered too late": {1, 300 * time.Millisecond, "+OK"},
		"after a failure":   {2, 300 * time.Millisecond, "-NOQUORUM"},
	} {
		sc := newScene(t, 3, 1)
		sc.unordered = true
		sent := 0
		sc.delay = func() time.Duration {
			if sent++; sent <= test.slowServers {
				return test.delay
			}
			return 100 * time.Microsecond
		}
		sc.expect(0, "SET lock:a t NX PX 10000", test.wantReply)
		sc.do(0, "DELIFEQ lock:a t")
		sc.pass(5 * time.Second)
		if got := sc.held("lock:a"); got != "- - -" {
			t.Errorf("%s: the servers have %s", name, got)
		}
	}
}

func TestWaitingClientsGetNoQuorumWhenServersFail(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
	var got []string
	for range 2 {
		sc.proxies[0].command("RINGMAIN.LOCK lock:a u PX 10000 WAIT 5000", func(r string) { got = append(got, r) })
	}
	sc.pass(time.Millisecond)
	sc.cutOff(0, 0, 1)
	sc.pass(300*time.Millisecond + voting.ReconnectTime)
	if len(got) != 2 || !strings.HasPrefix(got[0], "-NOQUORUM") || !strings.HasPrefix(got[1], "-NOQUORUM") {
		t.Errorf("got %q", got)
	}
}

func TestDelNeedsAllowDel(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
	sc.expect(0, "DEL lock:a", "-ERR DEL is not supported")
	sc = newScene(t, 3, 2, func(s *Settings) { s.Patterns[0].AllowDel = true })
	sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
	sc.expect(1, "DEL lock:a lock:b", ":1\r\n")
	sc.pass(time.Millisecond)
	sc.expectHeld("lock:a", "- - -")
}

func TestFencingNumberGrowsWithEachHolder(t *testing.T) {
	sc := newScene(t, 3, 2)
	sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
	sc.expect(1, "RINGMAIN.FENCE lock:a u", "$-1\r\n")
	sc.expect(1, "RINGMAIN.FENCE lock:a t", ":1\r\n")
	sc.expect(0, "RINGMAIN.FENCE lock:a t", ":1\r\n")
	sc.expect(0, "RINGMAIN.EXTEND lock:a t PX 10000", ":1\r\n")
	sc.expect(1, "RINGMAIN.FENCE lock:a t", ":1\r\n")
	sc.expect(0, "DELIFEQ lock:a t", ":1\r\n")
	sc.expect(1, "RINGMAIN.FENCE lock:a t", "$-1\r\n")
	sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
	sc.expect(0, "RINGMAIN.FENCE lock:a t", ":2\r\n")
	sc.expect(0, "DELIFEQ lock:a t", ":1\r\n")
	sc.expect(0, "RINGMAIN.LOCK lock:a t PX 10000", "*3\r\n:1\r\n:3\r\n:10000\r\n")
	sc.expect(1, "RINGMAIN.FENCE lock:a t", ":3\r\n")
	// A server that has the number is down.
	sc.cutOff(1, 0)
	sc.expect(1, "RINGMAIN.FENCE lock:a t", ":3\r\n")
}

// The token t has a lock with the number 1, and its release does not reach one server. Then u has the lock, with the
// number 2. When t takes it again, one server still has t's old lock with the number 1. But t must get the number 3.
func TestOldFencingNumberIsNotReusedAfterAnotherHolder(t *testing.T) {
	sc := newScene(t, 3, 2)
	sc.expect(0, "RINGMAIN.LOCK lock:a t PX 60000", "*3\r\n:1\r\n:1\r\n")
	sc.pass(time.Millisecond)
	sc.cutOff(0, 0)
	sc.expect(0, "DELIFEQ lock:a t", ":1") // server 0 still has the lock and its number
	sc.expect(1, "RINGMAIN.LOCK lock:a u PX 60000", "*3\r\n:1\r\n:2\r\n")
	sc.expect(1, "DELIFEQ lock:a u", ":1")
	var got *Result
	r := Request{Keys: []string{"lock:a"}, Token: "t", TTL: time.Minute}
	sc.proxies[1].engine.AcquireOrExtend(r, func(result Result) { got = &result })
	if !sc.until(func() bool { return got != nil }) || got.Verdict != Yes {
		t.Fatalf("got %+v", got)
	}
	sc.pass(time.Millisecond)
	sc.expectHeld("lock:a", "t t t")
	sc.expect(1, "RINGMAIN.FENCE lock:a t", ":3\r\n")
	sc.expect(1, "RINGMAIN.FENCE lock:a t", ":3\r\n")
}

// While a proxy allocates the number 1 for a lock, another proxy extends the lock. So the servers do not accept the
// number, and the first proxy must try again with the next one.
func TestFencingNumberIsAssignedDespiteConcurrentExtension(t *testing.T) {
	sc := newScene(t, 3, 2)
	sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
	got := ""
	sc.proxies[0].command("RINGMAIN.FENCE lock:a t", func(r string) { got = r })
	sc.pass(500 * time.Microsecond) // the number is being allocated
	sc.proxies[1].command("RINGMAIN.EXTEND lock:a t PX 10000", func(string) {})
	sc.until(func() bool { return got != "" })
	if got != ":2\r\n" {
		t.Errorf("got %q", got)
	}
}

func TestVeryLongWaitDoesNotOverflow(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t NX PX 1000", "+OK")
	sc.expect(0, "RINGMAIN.LOCK lock:a u PX 1000 WAIT 9223372036854", "*3\r\n:1\r\n")
}

func TestLockIsNotGrantedWithoutItsFencingNumber(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.fences.(*counterFences).err = fmt.Errorf("NOQUORUM 1/3 servers")
	sc.expect(0, "RINGMAIN.LOCK lock:a t PX 10000", "-NOQUORUM 1/3 servers\r\n")
	sc.pass(time.Millisecond)
	sc.expectHeld("lock:a", "- - -")
	sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
	sc.expect(0, "RINGMAIN.FENCE lock:a t", "-NOQUORUM 1/3 servers\r\n")
}

func TestLockHasNoFencingNumberIfFencingIsOff(t *testing.T) {
	sc := newScene(t, 3, 1, func(s *Settings) { s.Patterns[0].Fencing = false })
	sc.expect(0, "RINGMAIN.LOCK lock:a t PX 10000", "*3\r\n:1\r\n:0\r\n:10000\r\n")
	sc.expect(0, "RINGMAIN.FENCE lock:a t", "-ERR there are no fencing numbers: fencing is off for locks[0]")
}

func TestExtensionStopsAtMaxHold(t *testing.T) {
	sc := newScene(t, 3, 2, func(s *Settings) { s.Patterns[0].MaxHold = time.Minute })
	sc.expect(0, "SET lock:a t NX PX 50000", "+OK")
	sc.pass(40 * time.Second)
	sc.expect(1, "RINGMAIN.EXTEND lock:a t PX 50000", ":1")
	sc.pass(40 * time.Second)
	sc.expect(0, "RINGMAIN.EXTEND lock:a t PX 50000", "-ERR the lock has been held for longer than max_hold, 1m0s")
	sc.expect(0, "DELIFEQ lock:a t", ":1")
	sc.expect(0, "SET lock:a t NX PX 50000", "+OK")
}

// A client extends its lock while only one of three servers answers. The extension fails, but must not release the lock.
func TestFailedExtensionKeepsHeldLock(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
	sc.servers[2].keys = map[string]entry{} // it has lost its data, and cannot vote
	sc.pass(time.Second)
	sc.servers[1].pause()
	var got *Result
	r := Request{Keys: []string{"lock:a"}, Token: "t", TTL: 10 * time.Second}
	sc.proxies[0].engine.AcquireOrExtend(r, func(result Result) { got = &result })
	sc.until(func() bool { return got != nil })
	if got.Verdict != Failed || !strings.HasPrefix(got.Err.Text, "NOQUORUM") {
		t.Fatalf("got %+v", got)
	}
	sc.servers[1].resume()
	sc.pass(time.Second)
	sc.expectHeld("lock:a", "t t -")
	got = nil
	sc.proxies[0].engine.AcquireOrExtend(r, func(result Result) { got = &result })
	sc.until(func() bool { return got != nil })
	if got.Verdict != Yes {
		t.Fatalf("got %+v", got)
	}
	sc.expect(0, "DELIFEQ lock:a t", ":1")
	sc.pass(time.Second)
	sc.expectHeld("lock:a", "- - -")
}

func TestSeveralLocksAreTakenTogetherOrNotAtAll(t *testing.T) {
	sc := newScene(t, 3, 2)
	acquire := func(proxy int, token string, keys ...string) Verdict {
		t.Helper()
		var got *Result
		sc.proxies[proxy].engine.Acquire(Request{Keys: keys, Token: token, TTL: 10 * time.Second}, func(r Result) { got = &r })
		sc.until(func() bool { return got != nil })
		return got.Verdict
	}
	if v := acquire(0, "t", "lock:a", "lock:b", "lock:a"); v != Yes {
		t.Errorf("verdict %v", v)
	}
	if v := acquire(1, "u", "lock:c", "lock:b"); v != No {
		t.Errorf("verdict %v", v)
	}
	sc.pass(time.Millisecond)
	sc.expectHeld("lock:c", "- - -")
	if v := acquire(1, "u", "lock:c", "lock:d"); v != Yes {
		t.Errorf("verdict %v", v)
	}
	// Of these locks, the token t holds only the first two.
	var got *Result
	sc.proxies[0].engine.Release(Request{Keys: []string{"lock:a", "lock:b", "lock:c"}, Token: "t"}, func(r Result) { got = &r })
	sc.until(func() bool { return got != nil })
	if got.Verdict != Yes || got.Count != 2 {
		t.Errorf("got %+v", got)
	}
}

func TestExtensionCanAddToRemainingTime(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
	sc.pass(4 * time.Second)
	var got *Result
	sc.proxies[0].engine.Extend(Request{Keys: []string{"lock:a"}, Token: "t", TTL: 5 * time.Second, Add: true}, func(r Result) { got = &r })
	sc.until(func() bool { return got != nil })
	if got.Verdict != Yes || got.Validity < 11*time.Second-time.Millisecond || got.Validity > 11300*time.Millisecond {
		t.Errorf("got %+v", got)
	}
}

func TestTooManyCommandsOnAKeyAreRefused(t *testing.T) {
	sc := newScene(t, 3, 1)
	for _, s := range sc.servers {
		s.pause()
	}
	refused := 0
	for range maxQueued + 10 {
		sc.proxies[0].command("GET lock:a", func(r string) {
			if strings.HasPrefix(r, "-ERR too many commands wait") {
				refused++
			}
		})
	}
	if refused != 10 {
		t.Errorf("%d are refused, want 10", refused)
	}
}

func TestTooManyWaitingClientsAreRefused(t *testing.T) {
	for name, fill := range map[string]func(e *Engine){
		"in number": func(e *Engine) { e.waiting = maxQueuedAll },
		"in bytes":  func(e *Engine) { e.waitingBytes = maxQueuedBytes },
	} {
		sc := newScene(t, 3, 1)
		e := sc.proxies[0].engine
		fill(e)
		sc.expect(0, "RINGMAIN.LOCK lock:a t PX 10000 WAIT 5000", "-ERR too many commands wait")
		e.waiting, e.waitingBytes = 0, 0
		if len(e.waiters) > 0 {
			t.Errorf("%s: %d keys still have waiting clients", name, len(e.waiters))
		}
		sc.expect(0, "SET lock:a t NX PX 10000", "+OK")
		got := ""
		sc.proxies[0].command("RINGMAIN.LOCK lock:a u PX 10000 WAIT 5000", func(r string) { got = r })
		sc.expect(0, "DELIFEQ lock:a t", ":1") // wakes the waiting client
		sc.until(func() bool { return got != "" })
		if !strings.HasPrefix(got, "*3\r\n:1\r\n") || e.waiting != 0 || e.waitingBytes != 0 {
			t.Errorf("%s: %q, %d of %d bytes wait", name, got, e.waiting, e.waitingBytes)
		}
	}
}

func TestBackgroundReleasesAreLimitedInBytes(t *testing.T) {
	sc := newScene(t, 3, 1)
	e := sc.proxies[0].engine
	sc.cutOff(0, 2)
	long := strings.Repeat("k", maxSize)
	for i := range 600 {
		e.releaseInBackground(2, []string{fmt.Sprint(long, i)}, "t", "", []string{"op"}, time.Second, false)
	}
	if e.pendingBytes > maxPendingBytes || e.pending < 100 || e.pending > maxPendingBytes/maxSize {
		t.Errorf("%d releases are pending, with %d bytes", e.pending, e.pendingBytes)
	}
	sc.restore(0, 2)
	sc.pass(30 * time.Second)
	if e.pending != 0 || e.pendingBytes != 0 {
		t.Errorf("in the end %d releases are pending, with %d bytes", e.pending, e.pendingBytes)
	}
}
