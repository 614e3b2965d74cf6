package integration

import (
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// servedWithin returns the time limit until the keys of a server that has moved are served again.
func servedWithin() time.Duration {
	if tier.IsTorture() {
		return 5 * time.Second
	}
	return testTimeout
}

func TestPrimaryThatMovedBehindItsAddressIsWrittenToAgain(t *testing.T) {
	for name, n := range map[string]int{"one loop": 1, "two loops": 2} {
		t.Run(name, func(t *testing.T) {
			list := startRedis(t, 2)
			awaitReplication(t, list[1], list[0])
			e := newEndpoint(t, list[0], list[1])
			r := start(t, servers(e), loops(n))
			w, idle := startWriter(t, r.Addr()), dial(t, r.Addr())
			expect(t, "SET", idle.do("SET", "before", "v"), "+OK\r\n")
			e.failover()
			moved := time.Now()
			eventuallyWithin(t, servedWithin(), "writes reach the new primary", func() bool {
				return idle.do("SET", "after", "v") == "+OK\r\n" && holds(t, e.second, 0, "after")
			})
			t.Logf("served again after %v", time.Since(moved))
			w.stop()
			if w.errors["-UNCERTAIN"] > 1 {
				t.Errorf("%d writes are uncertain", w.errors["-UNCERTAIN"])
			}
			after := 0
			for _, a := range w.acknowledged {
				if a.sent.After(moved) {
					after++
					if !holds(t, e.second, 0, a.key) {
						t.Errorf("%s was sent %v after the failover, acknowledged, and is lost", a.key, a.sent.Sub(moved))
					}
				}
			}
			t.Logf("%d writes acknowledged after the failover, errors: %v", after, w.errors)
		})
	}
}

// The former server does not know about its replacement, and still serves its connections.
func TestAddressThatLeadsToAnotherPrimaryIsFollowed(t *testing.T) {
	list := startRedis(t, 2)
	e := newEndpoint(t, list[0], list[1])
	r := start(t, servers(e))
	w, subscriber := dial(t, r.Addr()), dial(t, r.Addr())
	expect(t, "SET", w.do("SET", "k", "old"), "+OK\r\n")
	expect(t, "SUBSCRIBE", subscriber.do("SUBSCRIBE", "news"), "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n")
	mustDo(t, e.second, "SET", "k", "new")
	e.SetTarget(e.second.Addr())
	moved := time.Now()
	eventuallyWithin(t, servedWithin(), "the new server is read", func() bool { return w.do("GET", "k") == "$3\r\nnew\r\n" })
	t.Logf("followed after %v", time.Since(moved))
	eventually(t, "the subscriber has moved too", func() bool { return mustDo(t, e.second, "PUBLISH", "news", "x") == int64(1) })
	expect(t, "message", subscriber.next(), "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$1\r\nx\r\n")
}

// The network delays a write to a server. Meanwhile, the address leads to another server, and then to the first one
// again. When the write arrives there, it must not be executed.
func TestWriteHeldBackIsNotExecutedAfterItsAddressHasMovedBack(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	s := newHeldWriteTest(t, nil)
	other := redistest.Start(t)
	w := s.client("2")
	l := s.holdWrite(w, func() { s.relay.SetTarget(other.Addr()) })
	eventuallyWithin(t, servedWithin(), "the other server is written to", func() bool {
		return w.do("SET", "k", "v2") == "+OK\r\n" && mustDo(t, other, "GET", "k") == "v2"
	})
	s.relay.SetTarget(s.redis.Addr())
	eventuallyWithin(t, servedWithin(), "the first server is written to again", func() bool {
		return w.do("SET", "k", "v3") == "+OK\r\n" && mustDo(t, s.redis, "GET", "k") == "v3"
	})
	deliver(t, l)
	if v := mustDo(t, s.redis, "GET", "k"); v != "v3" {
		t.Errorf("k is %v", v)
	}
}

// The former primary hangs, as it does when its machine is lost.
func TestPrimaryThatHangsIsReplacedBehindItsAddress(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 2)
	awaitReplication(t, list[1], list[0])
	e := newEndpoint(t, list[0], list[1])
	timeout := min(hangTimeout, servedWithin()/10)
	w := dial(t, start(t, servers(e), requestTimeout(timeout)).Addr())
	expect(t, "SET", w.do("SET", "before", "v"), "+OK\r\n")
	eventually(t, "the replica has it", func() bool { return holds(t, e.second, 0, "before") })
	if err := e.first.Stop(); err != nil {
		t.Fatal(err)
	}
	mustDo(t, e.second, "REPLICAOF", "NO", "ONE")
	e.SetTarget(e.second.Addr())
	moved := time.Now()
	eventuallyWithin(t, servedWithin(), "writes reach the new primary", func() bool { return w.do("SET", "after", "v") == "+OK\r\n" })
	t.Logf("served again after %v", time.Since(moved))
	expect(t, "GET", w.do("GET", "before"), "$1\r\nv\r\n")
}
