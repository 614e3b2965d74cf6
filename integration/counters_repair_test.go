package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// An emptied server has lost the counters that it agreed on with others. It must not vote until it has them again.
func TestAServerThatWasEmptiedDoesNotVoteUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	x := newColdCounterTest(t, func(*quorumServer) {})
	for i := range coldKeys {
		for _, verb := range []string{"GET", "INCR"} {
			if reply := x.w.do(verb, coldKey(i)); !strings.HasPrefix(reply, "-NOQUORUM ") {
				t.Fatalf("without the servers that have the counters, %s of %s returns %q", verb, coldKey(i), reply)
			}
		}
	}
	if identified(x.q.servers[1]) {
		t.Fatal("it was repaired without the servers that have the counters")
	}
	succeed(t, x.q.servers[0].Continue())
	eventually(t, "it is repaired", func() bool { return identified(x.q.servers[1]) })
	succeed(t, x.q.servers[0].Stop()) // the repaired server must know the counters now
	for i := range coldKeys {
		var reply string
		eventually(t, "a majority answers", func() bool { reply = x.w.do("GET", coldKey(i)); return reply[0] != '-' })
		expect(t, "a counter that was repaired", reply, fmt.Sprintf("$2\r\n%d\r\n", i+10))
	}
}

// createCounters increments n new counters in one pipeline.
func createCounters(t *testing.T, addr string, n int) {
	t.Helper()
	begin := time.Now()
	c, err := redistest.Dial(addr, 0)
	succeed(t, err)
	defer c.Close()
	go func() {
		for i := range n {
			_ = c.Send("INCR", fmt.Sprint("counter:many:", i))
			if i%100 == 99 {
				_ = c.Flush()
			}
		}
		_ = c.Flush()
	}()
	for range n {
		_, err := c.Receive()
		succeed(t, err)
	}
	t.Logf("%d counters created in %v", n, time.Since(begin).Round(time.Millisecond))
}

// Under torture, the repair has a time limit.
func TestAServerThatWasEmptiedIsRepairedWhileCountersAreUsed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	keys := 3_000
	if torture() {
		keys = 100_000
	}
	q := startQuorum(t, 3, persistAll, 0)
	q.relaxedTimeouts = true
	proxies := q.countingProxies(t, 2)
	createCounters(t, proxies[0].Addr(), keys)
	l := &counterLoad{clients: 8, keys: 20, seed: 4}
	l.run(proxies)
	begin := time.Now()
	_, err := q.servers[1].Do("FLUSHALL")
	succeed(t, err)
	eventuallyWithin(t, 4*testTimeout, "it is repaired", func() bool { return identified(q.servers[1]) })
	took := time.Since(begin)
	l.end()
	t.Logf("repaired after %v; %v", took.Round(time.Millisecond), l)
	if n := len(keysWith(t, q.servers[1], counterRegister+"counter:many:")); n != keys {
		t.Errorf("it has %d counters, want %d", n, keys)
	}
	if torture() && took > time.Minute {
		t.Errorf("it took %v", took)
	}
	l.check(t, proxies[1].Addr())
	if l.log.Counts().Answered == 0 {
		t.Error("no counter was used meanwhile")
	}
}
