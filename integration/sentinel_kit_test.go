package integration

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
	"ringmain/internal/testkit/tier"
)

// sentinelTest has two primaries with a replica each, three sentinels that monitor them, and Ringmain.
type sentinelTest struct {
	*testing.T
	masters, replicas [2]*redistest.Server
	sentinels         []*redistest.Server
	proxy             *ringmain
	// keys has some keys of each primary.
	keys [2][]string
}

// noSyncDelay lets a primary start replication at once, without waiting for more replicas.
var noSyncDelay = []string{"repl-diskless-sync-delay", "0"}

// sentinelPool returns a configuration with two nodes that sentinels locate: a is the primary called one, b is two.
func sentinelPool(sentinels []string) string {
	return "listeners: [{address: '127.0.0.1:0'}]\nloops: 2\npools:\n  main:\n    discovery: sentinel\n" +
		"    sentinel: {addresses: ['" + strings.Join(sentinels, "', '") + "']}\n" +
		"    nodes: [{name: a, master: one}, {name: b, master: two}]\n"
}

func newSentinelTest(t *testing.T) *sentinelTest {
	g := &sentinelTest{T: t}
	for i := range g.masters {
		g.masters[i] = redistest.Start(t, noSyncDelay...)
		g.replicas[i] = redistest.Start(t, append(noSyncDelay, "replicaof", fmt.Sprintf("127.0.0.1 %d", g.masters[i].Port()))...)
	}
	g.sentinels = sentineltest.Start(t, 3, map[string]*redistest.Server{"one": g.masters[0], "two": g.masters[1]})
	for _, s := range g.sentinels {
		for _, master := range []string{"one", "two"} {
			eventually(t, "a sentinel knows all", func() bool { return knowsAll(s, master) })
		}
	}
	var addresses []string
	for _, s := range g.sentinels {
		addresses = append(addresses, s.Addr())
	}
	g.proxy = startFrom(t, sentinelPool(addresses))
	w := dial(t, g.proxy.addr)
	for n := 0; len(g.keys[0]) < 4 || len(g.keys[1]) < 4; n++ {
		key := fmt.Sprint("count:", n)
		expect(t, "SET", w.do("SET", key, "0"), "+OK\r\n")
		for i, m := range g.masters {
			if holds(t, m, 0, key) {
				g.keys[i] = append(g.keys[i], key)
			}
		}
	}
	return g
}

// knowsAll reports whether a sentinel knows the other sentinels and a connected replica.
func knowsAll(s *redistest.Server, master string) bool {
	if ok, err := s.Do("SENTINEL", "CKQUORUM", master); err != nil || !strings.Contains(fmt.Sprint(ok), "OK 3 usable") {
		return false
	}
	replicas, err := s.Do("SENTINEL", "REPLICAS", master)
	return err == nil && strings.Contains(fmt.Sprint(replicas), "master-link-status ok")
}

// addressOf returns the address of a node in INFO.
func (g *sentinelTest) addressOf(node string) string { return nodeField(g.T, g.proxy, node, "address") }

// nodeField returns a field of a node in INFO.
func nodeField(t *testing.T, proxy *ringmain, node, field string) string {
	t.Helper()
	w := dial(t, proxy.addr)
	defer w.Close()
	for line := range strings.Lines(w.do("INFO", "servers")) {
		if _, rest, ok := strings.Cut(line, ":name="+node+","); ok {
			_, rest, _ = strings.Cut(","+rest, ","+field+"=")
			value, _, _ := strings.Cut(rest, ",")
			return strings.TrimSpace(value)
		}
	}
	t.Fatalf("INFO has no node %s", node)
	return ""
}

// incrementLoad runs clients that increment a key each, at most a thousand times a second.
type incrementLoad struct {
	g        *sentinelTest
	stop     chan struct{}
	ended    sync.WaitGroup
	counters []*counter
	// acknowledged counts the increments on the first node.
	acknowledged atomic.Int64
	clock        atomic.Pointer[clock]
}

// clock measures how long it takes until an increment on the first node is acknowledged. since is the beginning.
// Increments that were sent before the clock was set are ignored.
type clock struct {
	since time.Time
	took  atomic.Int64 // nanoseconds; 0: no increment yet
}

// counter is a key and the results of its client.
type counter struct {
	key                     string
	onFirst                 bool   // the key belongs to the first node, which fails
	acknowledged, uncertain int    // numbers of increments
	unexpected              string // an error that clients must not get
}

// begin starts a client for every key.
func (g *sentinelTest) begin() *incrementLoad {
	l := &incrementLoad{g: g, stop: make(chan struct{})}
	for node, keys := range g.keys {
		for _, key := range keys {
			c := &counter{key: key, onFirst: node == 0}
			l.counters = append(l.counters, c)
			l.ended.Go(func() { c.run(l) })
		}
	}
	return l
}

func (c *counter) run(l *incrementLoad) {
	conn, err := redistest.Dial(l.g.proxy.addr, 0)
	if err != nil {
		c.unexpected = err.Error()
		return
	}
	defer func() { _ = conn.Close() }()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-l.stop:
			return
		case <-tick.C:
		}
		running := l.clock.Load()
		switch _, err := conn.Do("INCR", c.key); {
		case err == nil:
			c.acknowledged++
			if c.onFirst {
				l.acknowledged.Add(1)
				if running != nil {
					running.took.CompareAndSwap(0, int64(time.Since(running.since)))
				}
			}
		case strings.HasPrefix(err.Error(), "UNCERTAIN "):
			c.uncertain++
		case strings.HasPrefix(err.Error(), "CLUSTERDOWN "), strings.HasPrefix(err.Error(), "READONLY "):
		default:
			c.unexpected = err.Error()
			return
		}
	}
}

// awaitProgress waits until many more increments on the first node have been acknowledged.
func (l *incrementLoad) awaitProgress() {
	l.g.Helper()
	enough := l.acknowledged.Load() + 500
	eventually(l.g.T, "increments are acknowledged", func() bool { return l.acknowledged.Load() >= enough })
}

// finish stops the clients and checks that nothing was executed twice. servers are the current primaries of the two
// nodes. A failover may lose acknowledged increments, because replication is asynchronous.
func (l *incrementLoad) finish(servers ...*redistest.Server) {
	l.g.Helper()
	close(l.stop)
	l.ended.Wait()
	for _, c := range l.counters {
		if c.unexpected != "" {
			l.g.Errorf("%s: %s", c.key, c.unexpected)
		}
		on := servers[1]
		if c.onFirst {
			on = servers[0]
		}
		stored, err := on.Client().Get(l.g.Context(), c.key).Int()
		if err != nil || stored > c.acknowledged+c.uncertain {
			l.g.Errorf("%s is %d, %v after %d acknowledged increments and %d uncertain ones", c.key, stored, err, c.acknowledged, c.uncertain)
		}
		if !c.onFirst && (c.uncertain > 0 || stored != c.acknowledged) {
			l.g.Errorf("%s, whose server did not fail, is %d after %d acknowledged increments and %d uncertain ones", c.key, stored, c.acknowledged, c.uncertain)
		}
	}
}

// watchSwitch returns a channel that gets the time when a sentinel announces a new primary for the name one.
func (g *sentinelTest) watchSwitch() <-chan time.Time {
	g.Helper()
	seen := make(chan time.Time, len(g.sentinels))
	var ended sync.WaitGroup
	g.Cleanup(ended.Wait) // runs after the connections are closed
	for _, s := range g.sentinels {
		c, err := redistest.Dial(s.Addr(), testTimeout)
		if err != nil {
			g.Fatal(err)
		}
		if _, err := c.Do("SUBSCRIBE", "+switch-master"); err != nil {
			g.Fatal(err)
		}
		g.Cleanup(func() { _ = c.Close() })
		ended.Go(func() {
			for {
				message, err := c.Receive()
				if err != nil {
					return
				}
				if strings.Contains(fmt.Sprint(message), " one ") {
					seen <- time.Now()
					return
				}
			}
		})
	}
	return seen
}

// awaitFailover waits until the sentinels have promoted the replica of the first node, and clients write to it.
func (l *incrementLoad) awaitFailover(switched <-chan time.Time) {
	g := l.g
	g.Helper()
	running := &clock{}
	select {
	case running.since = <-switched:
		l.clock.Store(running)
	case <-time.After(testTimeout):
		g.Fatal("the sentinels do not promote the replica")
	}
	eventually(g.T, "writes resume", func() bool { return running.took.Load() != 0 })
	took := time.Duration(running.took.Load())
	g.Logf("the first write was acknowledged %v after the switch", took)
	if tier.IsTorture() && took > 10*time.Second {
		g.Errorf("it took %v", took)
	}
	eventually(g.T, "INFO has the new address", func() bool { return g.addressOf("a") == g.replicas[0].Addr() })
}

// killSentinels stops all sentinels, so that there are no more announcements.
func (g *sentinelTest) killSentinels() {
	for _, s := range g.sentinels {
		s.Kill()
	}
}
