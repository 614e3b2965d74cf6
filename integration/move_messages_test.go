package integration

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
)

// lastMessage ends the messages of a test.
const lastMessage = "the end"

// hearUntilTheEnd subscribes, and passes all messages to hear on another goroutine. The result waits for lastMessage on the channel
// end, and returns an error if the connection is lost first. subscriptions have one name each.
func hearUntilTheEnd(t *testing.T, addr string, protocol int, subscriptions []string, hear func(resp.Published)) (wait func() error) {
	w := dial(t, addr)
	w.do("HELLO", fmt.Sprint(protocol))
	for _, line := range append(subscriptions, "SUBSCRIBE end") {
		w.do(strings.Fields(line)...)
	}
	ended := make(chan error, 1)
	go func() {
		for {
			raw, err := w.receive()
			if errors.Is(err, os.ErrDeadlineExceeded) {
				continue
			}
			if err != nil {
				ended <- err
				return
			}
			m, _ := resp.ReadPublished([]byte("*" + raw[1:]))
			if string(m.Payload) == lastMessage {
				ended <- nil
				return
			}
			hear(m)
		}
	}()
	return func() error { return <-ended }
}

// messageRound returns a pipeline that publishes a number in all ways, each on its own channel.
func messageRound(publisher, number int) (pipeline string, replies, messages int) {
	text := fmt.Sprint(number)
	for i := range 4 {
		name := func(way string) string { return fmt.Sprint(way, publisher, "-", i) }
		pipeline += array("PUBLISH", name("plain"), text) + array("SPUBLISH", name("shard"), text) +
			array("EVAL", "return redis.call('PUBLISH', ARGV[1], ARGV[2])", "1", name("key"), name("script"), text) +
			array("MULTI") + array("INCR", name("key")) + array("PUBLISH", name("multi"), text) + array("EXEC")
	}
	return pipeline, 4 * 7, 4 * 4
}

// expectAllMessages publishes through each address while changes runs. The subscribers of each must get all messages once and in order.
func expectAllMessages(t *testing.T, addresses []string, changes func()) {
	var subscriptions []string
	for publisher := range addresses {
		for i := range 4 {
			subscriptions = append(subscriptions, fmt.Sprint("SUBSCRIBE plain", publisher, "-", i), fmt.Sprint("SSUBSCRIBE shard", publisher, "-", i))
		}
	}
	subscriptions = append(subscriptions, "PSUBSCRIBE script*", "PSUBSCRIBE multi*")
	var sent, heard atomic.Int64
	var waits []func() error
	for i := range 2 * len(addresses) {
		next, wrong := map[string]int{}, false
		waits = append(waits, hearUntilTheEnd(t, addresses[i/2], 2+i%2, subscriptions, func(m resp.Published) {
			if want := fmt.Sprint(next[string(m.Channel)]); string(m.Payload) != want && !wrong {
				wrong = true
				t.Errorf("subscriber %d gets message %s on %s, want %s", i, m.Payload, m.Channel, want)
			}
			next[string(m.Channel)]++
			heard.Add(1)
		}))
	}
	var stop atomic.Bool
	var publishing sync.WaitGroup
	for i, addr := range addresses {
		w := dial(t, addr)
		publishing.Go(func() {
			for number := 0; !stop.Load(); number++ {
				tier.Think()
				pipeline, replies, messages := messageRound(i, number)
				w.send(pipeline)
				if got := strings.Join(w.replies(replies), ""); strings.Contains(got, "\n-") || got[0] == '-' {
					t.Errorf("publisher %d gets %q", i, got)
					return
				}
				sent.Add(int64(messages))
			}
		})
	}
	func() {
		defer publishing.Wait()
		defer stop.Store(true)
		changes()
	}()
	eventually(t, "all messages have arrived", func() bool { return t.Failed() || heard.Load() == sent.Load()*int64(len(waits)) })
	dial(t, addresses[0]).do("PUBLISH", "end", lastMessage)
	for i, wait := range waits {
		if err := wait(); err != nil {
			t.Errorf("subscriber %d has lost its connection: %v", i, err)
		}
	}
}

// poolOfNodes returns a configuration with three event loops. settings are those of the pool, and names selects its servers by letter.
func poolOfNodes(list []*redistest.Server, settings, names string) string {
	var nodes []string
	for _, letter := range names {
		nodes = append(nodes, fmt.Sprintf("{name: %c, address: '%s'}", letter, list[letter-'a'].Addr()))
	}
	return "listeners: ['127.0.0.1:0']\nadmin: {address: '127.0.0.1:0'}\nloops: 3\ntopology: {sole_proxy: true}\n" +
		fmt.Sprintf("pools: {main: {%s, timeouts: {connect: 10s, request: 10s}, nodes: [%s]}}\n", settings, strings.Join(nodes, ", "))
}

func TestSubscribersGetAllMessagesWhileServersChange(t *testing.T) {
	tier.Long(t)
	moves := ", moves: {" + patientPause + "}"
	for name, settings := range map[string]string{"durable": durablePool + moves, "cache": cachePool + moves, "plain": "hash_tag: '{}'"} {
		t.Run(name, func(t *testing.T) {
			list := startRedis(t, 4)
			r := startReloadable(t, poolOfNodes(list, settings, "a"))
			expectAllMessages(t, []string{r.addr, r.addr}, func() {
				for _, names := range []string{"ab", "abc", "cb", "d"} {
					r.force(poolOfNodes(list, settings, names))
				}
				r.force(poolOfNodes(list, settings+", distribution: modula", "d"))
			})
		})
	}
}

func TestSubscribersGetAllMessagesWhileAServerIsDrainedAndRestarted(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Foreign)
	inBothModes(t, func(t *testing.T, mode string) {
		list := startRedis(t, 3)
		nodes := []string{nodeAt("a", list[0], 1), nodeAt("b", list[1], 1), nodeAt("c", list[2], 1)}
		p := startSole(t, mode, nodes)
		expectAllMessages(t, p.addresses(), func() {
			p.prints("drained", "drain", "b")
			list[1].Kill()
			succeed(t, list[1].Restart())
			p.submit("undrain", "b")
			p.await("messages are published on the server again", func() bool {
				return strings.Contains(execute(t, list[1], "INFO", "commandstats").(string), "cmdstat_publish")
			})
		})
	})
}

func TestSubscribersOfAFleetGetAllMessagesWhileServersChange(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	list := startRedis(t, 2)
	p := startManagedFleet(t, durablePool, nodesAt(list[0]))
	expectAllMessages(t, p.addresses()[2:], func() {
		p.change(nodesAt(list...))
		p.change(nodesAt(list[0]))
	})
}

func TestSubscriberOfAManagedPoolLosesItsConnectionWithThatOfTheProxy(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(list...))
	listener, other := dial(t, p.Addr()), dial(t, p.Addr())
	listener.do("SUBSCRIBE", "news")
	execute(t, list[1], "CLIENT", "KILL", "TYPE", "pubsub")
	if got, err := listener.receive(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the subscriber gets %q, %v", got, err)
	}
	expect(t, "a client without subscriptions", other.do("PING"), "+PONG\r\n")
}

// expectEachExpiryOnce writes keys that expire within milliseconds or seconds while change runs. Each must be announced once, and
// subscribers must not hear of anything that clients have not done.
func expectEachExpiryOnce(t *testing.T, writeAt, listenAt string, change func()) {
	w := dial(t, writeAt)
	const ballast = 3000 // so that the servers rarely come across the keys that have expired
	for i := range ballast {
		w.command("SET", fmt.Sprint("long", i), "x", "EX", "3600")
	}
	w.replies(ballast)
	var mu sync.Mutex
	counts := map[string]int{} // by event and key
	wait := hearUntilTheEnd(t, listenAt, 2, []string{"PSUBSCRIBE __keyevent@0__:*"}, func(m resp.Published) {
		mu.Lock()
		defer mu.Unlock()
		counts[strings.TrimPrefix(string(m.Channel), "__keyevent@0__:")+" "+string(m.Payload)]++
	})
	var stop atomic.Bool
	var writing sync.WaitGroup
	keys := 0
	writing.Go(func() {
		for ; !stop.Load(); keys++ { // without a pause, so that keys expire at every step of the move
			w.do("SET", fmt.Sprint("timer", keys), "x", "PX", fmt.Sprint(1+keys*7%[]int{20, 200, 1500}[keys%3]))
		}
	})
	func() {
		defer writing.Wait()
		defer stop.Store(true)
		change()
	}()
	exists := []string{"EXISTS"}
	for i := range keys {
		exists = append(exists, fmt.Sprint("timer", i))
	}
	eventually(t, "all keys have expired", func() bool { return w.do(exists...) == ":0\r\n" })
	eventually(t, "all events have arrived", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(counts) >= 3*keys
	})
	w.do("PUBLISH", "end", lastMessage)
	succeed(t, wait())
	for i := range keys {
		for _, event := range []string{"set", "expire", "expired"} {
			name := fmt.Sprint(event, " timer", i)
			if counts[name] != 1 {
				t.Fatalf("%q arrives %d times", name, counts[name])
			}
			delete(counts, name)
		}
	}
	if len(counts) > 0 {
		t.Errorf("no client has caused %.300s", fmt.Sprint(counts))
	}
}

func TestEachExpiryIsAnnouncedOnceAcrossMoves(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	list := startRedis(t, 3, "notify-keyspace-events", "EA")
	settings := durablePool + ", moves: {rate: 0, " + patientPause + "}"
	r := startReloadable(t, poolOfNodes(list, settings, "a"))
	expectEachExpiryOnce(t, r.addr, r.addr, func() {
		for _, names := range []string{"ab", "abc", "cb", "ca", "b"} {
			r.text = poolOfNodes(list, settings, names)
			r.apply(false)
		}
	})
}

func TestEachExpiryIsAnnouncedOnceIfAMoveIsCancelled(t *testing.T) {
	tier.Variant(t, "further moves")
	list := startRedis(t, 2, "notify-keyspace-events", "EA")
	p := startSole(t, durablePool, nodesAt(list[0]))
	expectEachExpiryOnce(t, p.Addr(), p.Addr(), func() {
		p.beginMove(nodesAt(list...))
		p.must("move", "main", "--rate", "200")
		eventually(t, "copies have expired", func() bool {
			return serverinfo.Info(execute(t, list[1], "INFO", "stats").(string)).Number("expired_keys") >= 20
		})
		p.must("move", "main", "--cancel")
	})
}

func TestEachExpiryIsAnnouncedOnceInAFleet(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	list := startRedis(t, 2, "notify-keyspace-events", "EA")
	p := startManagedFleet(t, durablePool, nodesAt(list[0]), "moves: {rate: 0, "+patientPause+"}")
	expectEachExpiryOnce(t, p.proxies[1].Addr(), p.proxies[3].Addr(), func() {
		p.change(nodesAt(list...), "moves: {rate: 0, "+patientPause+"}")
	})
}

// expectFieldEvents writes hashes. A subscriber must get one notification of each kind about each of them, and no others.
func expectFieldEvents(t *testing.T, addr string, before func()) {
	const hashes, kinds = 30, 4
	var heard atomic.Int64
	wait := hearUntilTheEnd(t, addr, 3, []string{"PSUBSCRIBE __subkey*"}, func(m resp.Published) {
		if heard.Add(1); !strings.Contains(string(m.Channel)+string(m.Payload), "written") {
			t.Errorf("no client has caused %.80q on %.80q", m.Payload, m.Channel)
		}
	})
	before()
	w := dial(t, addr)
	for i := range hashes {
		w.do("HSET", fmt.Sprint("written|", i), "field", "x")
	}
	eventually(t, "all events have arrived", func() bool { return heard.Load() >= hashes*kinds })
	w.do("PUBLISH", "end", lastMessage)
	if err := wait(); err != nil || heard.Load() != hashes*kinds {
		t.Errorf("%d events, want %d: %v", heard.Load(), hashes*kinds, err)
	}
}

func TestNotificationsAboutFieldsComeOnceFromClustersAndMoves(t *testing.T) {
	tier.All(t, "needs newer servers")
	t.Setenv(redistest.Variable, "redis-8.8")
	const events = "STIVh"
	t.Run("cluster", func(t *testing.T) {
		c := startNodes(t, 3, 0)
		for _, n := range c.nodes {
			execute(t, n, "CONFIG", "SET", "notify-keyspace-events", events)
		}
		expectFieldEvents(t, start(t, servers(c.nodes[0]), inCluster).Addr(), func() {})
	})
	t.Run("move", func(t *testing.T) {
		list := startRedis(t, 2, "notify-keyspace-events", events)
		p := startSole(t, durablePool, nodesAt(list[0]))
		large := strings.Repeat("x", 100<<10) // so that the hash is copied with HSET
		execute(t, p.Server, "HSET", "large", "a", large, "b", large)
		expectFieldEvents(t, p.Addr(), func() { p.change(nodesAt(list[1])) })
	})
}

func TestSubscriberOfAPlainPoolLosesItsConnectionWithAMessage(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "client-output-buffer-limit", "pubsub 64kb 0 0")
	// Valkey 9.0 does not count a message that it sends without a copy. Earlier servers lack the setting.
	_, _ = server.Do("CONFIG", "SET", "min-string-size-avoid-copy-reply", 0)
	r := start(t, servers(server))
	listener, idle := dial(t, r.Addr()), dial(t, r.Addr())
	listener.do("SUBSCRIBE", "news")
	idle.do("SUBSCRIBE", "other")
	dial(t, r.Addr()).do("PUBLISH", "news", strings.Repeat("x", 200<<10)) // so the server closes the connection of the proxy
	if got, err := listener.receive(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the subscriber gets %.40q, %v", got, err)
	}
	expect(t, "a subscriber that has missed nothing", idle.do("PING"), array("pong", ""))
}

func TestSubscribersOfAFleetGetAllMessagesWhileItsMembersRestart(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Starved)
	p := startManagedFleet(t, durablePool, nodesAt(startRedis(t, 2)...))
	follower := p.proxies[3]
	expectAllMessages(t, []string{follower.Addr()}, func() {
		first := follower.http.poolState(t).View.Coordinator
		for _, member := range p.proxies[:3] {
			member.restart()
		}
		follower.await("there is another coordinator", func() bool { return follower.http.poolState(t).View.Coordinator != first })
	})
}

func TestPatternOfAPlainPoolOutlivesItsServerUnlessItGetsNotifications(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	listener := dial(t, start(t, servers(server)).Addr())
	listener.do("PSUBSCRIBE", "*")
	execute(t, server, "CLIENT", "KILL", "TYPE", "pubsub")
	eventually(t, "the proxy has subscribed again", func() bool { return execute(t, server, "PUBSUB", "NUMPAT") == int64(1) })
	expect(t, "a subscriber that has missed nothing", listener.do("PING"), array("pong", ""))

	execute(t, server, "CONFIG", "SET", "notify-keyspace-events", "E$")
	execute(t, server, "SET", "k", "v")
	expect(t, "the notification", listener.replies(1)[0], array("pmessage", "*", "__keyevent@0__:set", "k"))
	execute(t, server, "CLIENT", "KILL", "TYPE", "pubsub")
	if got, err := listener.receive(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the subscriber gets %.40q, %v", got, err)
	}
}
