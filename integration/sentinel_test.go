package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
	"ringmain/internal/testkit/tier"
)

func TestAPrimaryThatIsKilledIsReplacedUnderLoadAndNotWrittenToWhenItIsBack(t *testing.T) {
	t.Parallel() // sentinels are slow
	g := newSentinelTest(t)
	switched := g.watchSwitch()
	l := g.begin()
	l.awaitProgress()
	g.masters[0].Kill()
	l.awaitFailover(switched)
	// Without sentinels, the former primary does not learn that it was replaced, and nobody tells the proxy that this
	// server is no longer the primary.
	g.killSentinels()
	if err := g.masters[0].Restart(); err != nil {
		t.Fatal(err)
	}
	l.awaitProgress()
	g.expectNoConnection(g.masters[0])
	if n, err := g.masters[0].Client().DBSize(t.Context()).Result(); err != nil || n != 0 {
		t.Errorf("the former primary has %d keys, %v", n, err)
	}
	l.finish(g.replicas[0], g.masters[1])
}

// expectNoConnection checks that Ringmain has no connection to a server.
func (g *sentinelTest) expectNoConnection(s *redistest.Server) {
	g.Helper()
	list, err := s.Client().ClientList(g.Context()).Result()
	if err != nil || strings.Contains(list, "name=ringmain-") {
		g.Errorf("Ringmain is still connected, %v:\n%s", err, list)
	}
}

func TestAPrimaryThatHungIsNotWrittenToWhenItGoesOn(t *testing.T) {
	tier.Long(t)
	t.Parallel() // sentinels are slow
	g := newSentinelTest(t)
	switched := g.watchSwitch()
	l := g.begin()
	l.awaitProgress()
	if err := g.masters[0].Stop(); err != nil {
		t.Fatal(err)
	}
	l.awaitFailover(switched)
	w := dial(t, g.proxy.addr)
	after := "{" + g.keys[0][0] + "}after"
	expect(t, "SET", w.do("SET", after, "1"), "+OK\r\n")
	g.killSentinels()
	if err := g.masters[0].Continue(); err != nil {
		t.Fatal(err)
	}
	// The server still considers itself a primary, and executes the commands that were sent before. Then it
	// notices that the connections were closed.
	eventually(t, "the old connections have ended", func() bool {
		list, err := g.masters[0].Client().ClientList(t.Context()).Result()
		return err == nil && !strings.Contains(list, "name=ringmain-")
	})
	was := incrCalls(t, g.masters[0])
	l.awaitProgress()
	g.expectNoConnection(g.masters[0])
	if now := incrCalls(t, g.masters[0]); now != was {
		t.Errorf("the former primary had executed %q, now %q", was, now)
	}
	if holds(t, g.masters[0], 0, after) {
		t.Error("it has what was written after the switch")
	}
	l.finish(g.replicas[0], g.masters[1])
}

// incrCalls returns the statistics of INCR on a server.
func incrCalls(t *testing.T, s *redistest.Server) string {
	t.Helper()
	stats, err := s.Client().Info(t.Context(), "commandstats").Result()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(stats) {
		if strings.HasPrefix(line, "cmdstat_incr:") {
			return line
		}
	}
	return ""
}

func TestAPlannedFailoverIsFollowedUnderLoad(t *testing.T) {
	tier.Long(t)
	t.Parallel() // sentinels are slow
	times := 1
	if torture() {
		times = 6 // so that each server is replaced several times
	}
	g := newSentinelTest(t)
	l := g.begin()
	l.awaitProgress()
	for range times {
		switched := g.watchSwitch()
		eventually(t, "a failover begins", func() bool {
			_, err := g.sentinels[0].Do("SENTINEL", "FAILOVER", "one")
			return err == nil
		})
		l.awaitFailover(switched)
		l.awaitProgress()
		eventually(t, "the former primary is a replica in step", func() bool {
			info, err := g.masters[0].Client().Info(t.Context(), "replication").Result()
			return err == nil && strings.Contains(info, "role:slave") && strings.Contains(info, "master_link_status:up")
		})
		g.masters[0], g.replicas[0] = g.replicas[0], g.masters[0]
	}
	l.finish(g.masters[0], g.masters[1])
}

// At first, all sentinels and one of the two primaries are down. Then a sentinel returns, and later the primary. After
// each step, Ringmain serves the keys that it can serve.
func TestAPoolComesUpWithoutSentinelsAndWithSomeOfThem(t *testing.T) {
	tier.Needs(t, tier.Race)
	list := startRedis(t, 2)
	sentinels := sentineltest.Start(t, 3, map[string]*redistest.Server{"one": list[0], "two": list[1]})
	var addresses []string
	for _, s := range sentinels {
		addresses = append(addresses, s.Addr())
		s.Kill()
	}
	list[1].Kill()
	proxy := startFrom(t, sentinelPool(addresses))
	w := dial(t, proxy.addr)
	for n := range 20 {
		if got := w.do("SET", fmt.Sprint("k", n), "v"); !strings.HasPrefix(got, "-CLUSTERDOWN node ") || !strings.Contains(got, "has no known primary: no sentinel ") {
			t.Fatalf("SET: %q", got)
		}
	}
	eventually(t, "INFO tells why", func() bool {
		return nodeField(t, proxy, "a", "state") == "down" && nodeField(t, proxy, "a", "reason") == "has no known primary: no sentinel answers"
	})
	if err := sentinels[1].Restart(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the primary that is there is served", func() bool {
		served := 0
		for n := range 20 {
			if w.do("SET", fmt.Sprint("k", n), "v") == "+OK\r\n" {
				served++
			}
		}
		return served > 0 && served < 20
	})
	if err := list[1].Restart(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "all is served", func() bool {
		for n := range 20 {
			if w.do("SET", fmt.Sprint("k", n), "v") != "+OK\r\n" {
				return false
			}
		}
		return true
	})
}

// startWithFakeSentinel starts Ringmain with two sentinels. The first one announces a primary for the name one, which
// the test can change. The second one knows nothing.
func startWithFakeSentinel(t *testing.T, first string, other *redistest.Server) (*sentineltest.Fake, *ringmain) {
	t.Helper()
	f := sentineltest.NewFake(t)
	f.SetPrimary("one", first, 1, false)
	f.SetPrimary("two", other.Addr(), 1, false)
	return f, startFrom(t, sentinelPool([]string{f.Address, sentineltest.NewFake(t).Address}))
}

// keyOnServer writes keys through the proxy until the server s has stored one, and returns that key. It writes up to
// 1,000 keys.
func keyOnServer(t *testing.T, proxy *ringmain, s *redistest.Server) string {
	t.Helper()
	w := dial(t, proxy.addr)
	for n := range 1000 {
		if key := fmt.Sprint("key:", n); w.do("SET", key, "v") == "+OK\r\n" && holds(t, s, 0, key) {
			return key
		}
	}
	t.Fatal("found no key on that server")
	return ""
}

// A sentinel announces server 1 as the new primary while it is still a replica of server 0. Ringmain must refuse writes
// until server 1 is promoted, and then write only to server 1, even if a sentinel that is out of date names server 0
// again.
func TestServerAnnouncedAsPrimaryIsUsedOnceItIsOne(t *testing.T) {
	list := startRedis(t, 3, noSyncDelay...)
	f, proxy := startWithFakeSentinel(t, list[0].Addr(), list[2])
	key := keyOnServer(t, proxy, list[0])
	if _, err := list[1].Do("REPLICAOF", "127.0.0.1", list[0].Port()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the replica has the key", func() bool { return holds(t, list[1], 0, key) })
	f.SetPrimary("one", list[1].Addr(), 2, true)
	w := dial(t, proxy.addr)
	eventually(t, "the replica is refused", func() bool {
		got := w.do("SET", key, "early")
		return strings.HasPrefix(got, "-CLUSTERDOWN ") && strings.Contains(got, list[1].Addr()) && strings.Contains(got, "is a replica, where a primary is expected")
	})
	if _, err := list[1].Do("REPLICAOF", "NO", "ONE"); err != nil {
		t.Fatal(err)
	}
	eventually(t, "it is used", func() bool { return w.do("SET", key, "w") == "+OK\r\n" })
	if got, err := list[0].Do("GET", key); got != "v" && got != "early" {
		t.Errorf("the former primary has %v, %v", got, err)
	}
	f.SetPrimary("one", list[0].Addr(), 1, true) // out of date: epoch 1 is older than epoch 2
	asked := f.Asked()
	eventually(t, "Ringmain has asked the sentinel twice for each of the two primaries", func() bool { return f.Asked() >= asked+4 })
	for range 100 {
		expect(t, "SET", w.do("SET", key, "x"), "+OK\r\n")
	}
	if got, err := list[0].Do("GET", key); got != "v" && got != "early" {
		t.Errorf("the former primary has %v, %v", got, err)
	}
}

// A sentinel announces another primary. A client that is blocked on the former one goes on there, a client with tracking
// is told to forget all keys, and subscriptions move to the new primary.
func TestBlockedSubscribedAndTrackingClientsMoveWithThePrimary(t *testing.T) {
	tier.Needs(t, tier.Race)
	list := startRedis(t, 3)
	f, proxy := startWithFakeSentinel(t, list[0].Addr(), list[2])
	key := keyOnServer(t, proxy, list[0])

	listener := dial(t, proxy.addr)
	listener.do("SUBSCRIBE", "news")
	waiter := dial(t, proxy.addr)
	waiter.command("BLPOP", "{"+key+"}list", "0")
	eventually(t, "a client waits", func() bool { return blockedOn(t, list[:1]) == 1 })
	tracker := dial(t, proxy.addr)
	tracker.do("HELLO", "3")
	expect(t, "CLIENT TRACKING", tracker.do("CLIENT", "TRACKING", "ON"), "+OK\r\n")
	expect(t, "GET", tracker.do("GET", key), "$1\r\nv\r\n")

	f.SetPrimary("one", list[1].Addr(), 2, true)
	execute(t, list[1], "RPUSH", "{"+key+"}list", "job")
	expect(t, "the client that waits", waiter.next(), array("{"+key+"}list", "job"))
	expect(t, "the client that tracks", tracker.next(), ">2\r\n$10\r\ninvalidate\r\n_\r\n")
	eventually(t, "the subscriptions have moved", func() bool {
		n, err := list[1].Client().PubSubNumSub(t.Context(), "news").Result()
		return err == nil && n["news"] == 1
	})
	if _, err := list[1].Do("PUBLISH", "news", "hi"); err != nil {
		t.Fatal(err)
	}
	expect(t, "the client that listens", listener.next(), "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$2\r\nhi\r\n")
	w := dial(t, proxy.addr)
	expect(t, "SET", w.do("SET", key, "w"), "+OK\r\n")
	if !holds(t, list[1], 0, key) {
		t.Error("the new primary does not have what was written")
	}
}
