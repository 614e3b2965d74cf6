package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// clusterLoad starts a proxy in front of a cluster, and returns a load for it. The load has already written all its
// keys. Its clients start when Begin is called.
func clusterLoad(t *testing.T, c *redisCluster, seed uint64, options ...option) (*ledger.Load, *ringmain) {
	t.Helper()
	proxy := start(t, servers(c.nodes[:1]...), append([]option{inCluster}, options...)...)
	l := ledger.New(ledger.Options{Addr: proxy.Addr(), Actors: 8, Pairs: 60, Seed: seed})
	t.Cleanup(l.Close)
	succeed(t, l.Fill(testTimeout))
	return l, proxy
}

// unharmed checks that clients noticed nothing: no error, no wrong reply and no missing value.
func unharmed(t *testing.T, l *ledger.Load) {
	t.Helper()
	succeed(t, l.Read(testTimeout))
	checkLedger(t, l)
	if refused, uncertain, forgotten := l.Refused.Load(), l.Uncertain.Load(), l.Forgotten.Load(); refused+uncertain+forgotten > 0 {
		t.Errorf("%d commands were refused, %d were uncertain, and %d values were missing", refused, uncertain, forgotten)
	}
}

// usualTimeouts gives the servers the default timeouts, instead of the long ones of tests.
func usualTimeouts(c *config.Config) { mainPool(c).Timeouts = config.DefaultPool().Timeouts }

// Moving a hash slot takes several milliseconds, so this test only moves a few. Under torture, it moves as many as operators
// do, and uses the default timeouts.
func TestClientsNoticeNothingWhileAClusterChanges(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startNodes(t, 3, 1)
	options, slots := []option{loops(2)}, 100
	if torture() {
		options, slots = append(options, usualTimeouts), 1500
	}
	l, _ := clusterLoad(t, c, 1, options...)
	stage := func(name string, change func()) {
		began := time.Now()
		l.Begin()
		change()
		l.End()
		t.Logf("%s: %v", name, time.Since(began))
		unharmed(t, l)
	}
	stage("hash slots move", func() {
		for i := range 3 {
			c.reshard(t, i, (i+1)%3, slots)
		}
	})
	var replica int
	stage("a replica of each primary takes over", func() {
		for i := range 3 {
			replica = c.replicaOf(t, i)
			c.takeOver(t, replica)
		}
	})
	c.settled(t)
	stage("a node joins and leaves", func() {
		added := startNode(t)
		member := c.nodes[0].Addr()
		c.manage(t, "--cluster", "add-node", added.Addr(), member)
		c.nodes = append(c.nodes, added)
		c.settled(t)
		id := c.id(t, len(c.nodes)-1)
		if torture() {
			c.manage(t, "--cluster", "rebalance", member, "--cluster-use-empty-masters")
			c.manage(t, "--cluster", "rebalance", member, "--cluster-weight", id+"=0")
		} else {
			c.reshard(t, replica, len(c.nodes)-1, 200)
			c.reshard(t, len(c.nodes)-1, replica, 200)
		}
		c.manage(t, "--cluster", "del-node", member, id)
	})
}

// promoted waits until a node is a primary.
func (c *redisCluster) promoted(t *testing.T, node int) {
	t.Helper()
	eventually(t, "the replica is a primary", func() bool { return isPrimary(c.nodes[node]) })
}

// takeOver makes a replica the primary.
func (c *redisCluster) takeOver(t *testing.T, replica int) {
	t.Helper()
	var asked time.Time
	eventually(t, "the replica is a primary", func() bool {
		if time.Since(asked) > 6*time.Second { // Redis gives up after 5 seconds, for example on a busy machine
			mustDo(t, c.nodes[replica], "CLUSTER", "FAILOVER")
			asked = time.Now()
		}
		return isPrimary(c.nodes[replica])
	})
}

// replicaOf returns the number of the first replica of a node, which must be a primary.
func (c *redisCluster) replicaOf(t *testing.T, primary int) int {
	t.Helper()
	id := c.id(t, primary)
	for i, n := range c.nodes {
		if text, err := n.Do("CLUSTER", "NODES"); err == nil && strings.Contains(fmt.Sprint(text), "myself,slave "+id) {
			return i
		}
	}
	t.Fatalf("node %d has no replica", primary)
	return 0
}

// failures returns how many commands were refused or uncertain until now.
func failures(l *ledger.Load) int64 { return l.Refused.Load() + l.Uncertain.Load() }

func TestAReplicaTakesOverWhenAPrimaryOfAClusterCrashes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startNodes(t, 3, 1)
	c.failOverSoon(t)
	l, proxy := clusterLoad(t, c, 2, usualTimeouts)
	for _, crashed := range []int{0, 1} { // the first is also the only configured one
		replica := c.replicaOf(t, crashed)
		l.Begin()
		c.nodes[crashed].Kill()
		c.promoted(t, replica)
		promoted := time.Now()
		eventually(t, "all keys are served", func() bool { return refusals(t, proxy.Addr()) == 0 })
		took := time.Since(promoted)
		t.Logf("all keys were served %v after the promotion", took)
		if torture() && took > 2*time.Second {
			t.Error("this takes too long")
		}
		// Commands that have waited for the new primary may still fail, but only for half a second. Later commands must
		// not fail, unless the cluster itself has another outage.
		served, outages := time.Now(), c.outages()
		before, failed, last := failures(l), failures(l), served
		eventually(t, "the clients continue", func() bool {
			if now := failures(l); now > failed {
				failed, last = now, time.Now()
			}
			return refusals(t, proxy.Addr()) == 0 && time.Since(served) > time.Second
		})
		t.Logf("then %d commands failed, the last one after %v; outages of nodes: %d", failed-before, last.Sub(served), c.outages()-outages)
		if tier.IsTorture() && last.Sub(served) > 500*time.Millisecond && c.outages() == outages {
			t.Error("this is too late")
		}
		l.End()
		succeed(t, c.nodes[crashed].Restart())
		c.settled(t)
	}
	t.Log(l)
}

func TestBlockedClientsFollowTheirHashSlot(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	c := startNodes(t, 3, 0)
	proxy := start(t, servers(c.nodes[0]), inCluster)
	pushing, waiting := dial(t, proxy.Addr()), dial(t, proxy.Addr())
	for i := range 4 {
		key := fmt.Sprint("list", i)
		waiting.command("BLPOP", key, "0")
		eventually(t, "the client is blocked", func() bool { return blockedOn(t, c.nodes) == 1 })
		c.moveSlotOf(t, key)
		expect(t, "RPUSH", pushing.do("RPUSH", key, "x"), ":1\r\n")
		expect(t, "BLPOP", waiting.next(), fmt.Sprintf("*2\r\n$5\r\n%s\r\n$1\r\nx\r\n", key))
	}
}

// TestCommandsFollowTheirKeysDuringALongMigration uses keys with the same hash slot: {k}a and {k}b exist from the start,
// and {k}a moves.
func TestCommandsFollowTheirKeysDuringALongMigration(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 3, 0)
	proxy := start(t, servers(c.nodes[0]), inCluster, requestTimeout(hangTimeout))
	client, waiting := dial(t, proxy.Addr()), dial(t, proxy.Addr())
	check := func(want string, args ...string) {
		t.Helper()
		expect(t, strings.Join(args, " "), client.do(args...), want)
	}
	check("+OK\r\n", "MSET", "{k}a", "1", "{k}b", "1")
	m := c.beginMigration(t, "{k}a")
	m.move(t, "{k}a")

	waiting.command("BLPOP", "{k}list", "0")
	eventually(t, "the client is blocked", func() bool { return blockedOn(t, c.nodes) == 1 })
	check(":1\r\n", "RPUSH", "{k}list", "x")
	expect(t, "BLPOP", waiting.next(), "*2\r\n$7\r\n{k}list\r\n$1\r\nx\r\n")

	// increase increments one key in a transaction, while the client watches the same key or another one.
	increase := func(want string, watched, changed string) {
		t.Helper()
		check("+OK\r\n", "WATCH", watched)
		check("+OK\r\n", "MULTI")
		check("+QUEUED\r\n", "INCR", changed)
		check(want, "EXEC")
	}
	increase("*1\r\n:2\r\n", "{k}a", "{k}a")
	increase("*1\r\n:1\r\n", "{k}new", "{k}new")
	increase("*1\r\n:2\r\n", "{k}b", "{k}b")
	increase("*-1\r\n", "{k}a", "{k}b") // no node has both

	// Another client changes the watched key, so the transaction is not executed.
	check("+OK\r\n", "WATCH", "{k}a")
	expect(t, "INCR", dial(t, proxy.Addr()).do("INCR", "{k}a"), ":3\r\n")
	check("+OK\r\n", "MULTI")
	check("+QUEUED\r\n", "INCR", "{k}a")
	check("*-1\r\n", "EXEC")

	// The migration ends while a key is watched. Since nobody has changed the key, the transaction is executed.
	check("+OK\r\n", "WATCH", "{k}a")
	m.move(t, "{k}b")
	m.finish(t)
	check("$1\r\n2\r\n", "GET", "{k}b")
	check("+OK\r\n", "MULTI")
	check("+QUEUED\r\n", "INCR", "{k}b")
	check("*1\r\n:3\r\n", "EXEC")
	increase("*1\r\n:4\r\n", "{k}a", "{k}a")
}

func TestSubscribersGetEachMessageOfAClusterOnce(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 3, 0)
	c.linked(t)
	for _, n := range c.nodes {
		_, err := n.Do("CONFIG", "SET", "notify-keyspace-events", "K$")
		succeed(t, err)
	}
	proxy := start(t, servers(c.nodes[0]), inCluster, loops(2))
	subscriber, publisher := dial(t, proxy.Addr()), dial(t, proxy.Addr())
	subscriber.do("SUBSCRIBE", "news")
	subscriber.do("PSUBSCRIBE", "__keyspace*:k*")
	for i := range 10 {
		message := fmt.Sprint(i)
		expect(t, "PUBLISH", publisher.do("PUBLISH", "news", message), ":1\r\n")
		expect(t, "the message", subscriber.next(), "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$1\r\n"+message+"\r\n")
		expect(t, "SET", publisher.do("SET", "k"+message, "v"), "+OK\r\n") // on one of the nodes
		if got := subscriber.next(); !strings.Contains(got, "__keyspace@0__:k"+message) {
			t.Fatalf("instead of the notification, the client gets %q", got)
		}
	}
}

// clusterScan is a scan of all keys. It counts how often SCAN returns each of them.
type clusterScan struct {
	client *wire
	cursor string // for the next call; "0" begins a new scan
	found  map[string]int
}

// next calls SCAN once.
func (s *clusterScan) next(t *testing.T) {
	t.Helper()
	var keys []string
	s.cursor, keys = pageOf(t, s.client.do("SCAN", s.cursor, "COUNT", "5"))
	for _, key := range keys {
		s.found[key]++
	}
}

// visitedFirst returns the node that SCAN visits first: the one whose address comes first when they are sorted as texts.
func (c *redisCluster) visitedFirst() int {
	first := 0
	for i, n := range c.nodes {
		if n.Addr() < c.nodes[first].Addr() {
			first = i
		}
	}
	return first
}

// When SCAN has visited the first node, all keys that it has not returned yet move to this node. SCAN must still return
// them.
func TestSCANReturnsKeysThatMoveToVisitedNodes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startNodes(t, 3, 0)
	client := dial(t, start(t, servers(c.nodes[0]), inCluster).Addr())
	const count = 60
	for i := range count {
		expect(t, "SET", client.do("SET", fmt.Sprint("key", i), "v"), "+OK\r\n")
	}
	scan := &clusterScan{client: client, cursor: "0", found: map[string]int{}}
	for scan.next(t); scan.cursor != "0"; {
		scan.next(t)
	}
	if len(scan.found) != count {
		t.Errorf("%d keys are found while nothing moves", len(scan.found))
	}
	for key, n := range scan.found {
		if n > 1 {
			t.Errorf("%s is returned %d times although nothing moves", key, n)
		}
	}
	clear(scan.found)
	for len(scan.found) < count/2 { // more keys than the first node has
		scan.next(t)
	}
	for i := range count {
		if key := fmt.Sprint("key", i); scan.found[key] == 0 {
			c.moveTo(t, key, c.visitedFirst())
		}
	}
	for scan.cursor != "0" {
		scan.next(t)
	}
	if len(scan.found) != count {
		t.Errorf("%d of %d keys are found", len(scan.found), count)
	}
}

// The clients use CLIENT TRACKING. The event loops learn of a move at different times, so a new client may also get the
// invalidation for the previous move.
func TestCachedValuesAreDroppedWhenTheirHashSlotMoves(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 3, 0)
	proxy := start(t, servers(c.nodes[0]), inCluster, loops(2))
	for i, mode := range [][]string{nil, {"OPTIN"}, {"OPTOUT"}, {"BCAST"}, {"BCAST", "PREFIX", "key"}, {"NOLOOP"}} {
		key := fmt.Sprint("key", i)
		client, other := dial(t, proxy.Addr()), dial(t, proxy.Addr())
		client.do("HELLO", "3")
		check := func(want string, args ...string) {
			t.Helper()
			reply := client.do(args...)
			for strings.HasPrefix(reply, ">") {
				reply = client.next()
			}
			expect(t, strings.Join(args, " "), reply, want)
		}
		check("+OK\r\n", append([]string{"CLIENT", "TRACKING", "ON"}, mode...)...)
		if len(mode) > 0 && mode[0] == "OPTIN" {
			check("+OK\r\n", "CLIENT", "CACHING", "YES")
		}
		check("_\r\n", "GET", key)
		c.beginMigration(t, key).finish(t) // the former owner will never report a change of the missing key
		expect(t, "SET", other.do("SET", key, "1"), "+OK\r\n")
		if got := client.next(); got != ">2\r\n$10\r\ninvalidate\r\n_\r\n" && !strings.Contains(got, key) {
			t.Fatalf("mode %v: after the move, the client gets %q", mode, got)
		}
	}
}

// awaitShardSubscriptions waits until a primary has a subscription to each of the channels.
func (c *redisCluster) awaitShardSubscriptions(t *testing.T, channels []string) {
	t.Helper()
	for _, name := range channels {
		eventually(t, "a primary has the subscription to "+name, func() bool {
			return slices.ContainsFunc(c.nodes, func(n *redistest.Server) bool {
				list, err := n.Do("PUBSUB", "SHARDCHANNELS", name)
				return err == nil && len(list.([]any)) == 1 && isPrimary(n)
			})
		})
	}
}

// Messages are published while hash slots move, and after a replica of each primary has taken over.
func TestShardSubscriptionsFollowTheirHashSlots(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startNodes(t, 3, 1)
	proxy := start(t, servers(c.nodes[0]), inCluster, loops(2))
	subscriber, publisher := dial(t, proxy.Addr()), dial(t, proxy.Addr())
	channels := []string{"a", "b", "c", "d"}
	subscriber.command(append([]string{"SSUBSCRIBE"}, channels...)...)
	for i, name := range channels {
		expect(t, "SSUBSCRIBE", subscriber.next(), fmt.Sprintf("*3\r\n$10\r\nssubscribe\r\n$1\r\n%s\r\n:%d\r\n", name, i+1))
	}
	number := 0
	// arrives publishes a message on each channel, and expects that the subscriber gets it.
	arrives := func() {
		t.Helper()
		for _, name := range channels {
			number++
			// After a failover, the subscription can still be on the former primary. The message arrives there, too, but
			// SPUBLISH does not count it.
			if n := publisher.do("SPUBLISH", name, fmt.Sprint(100+number)); n != ":1\r\n" && n != ":0\r\n" {
				t.Errorf("SPUBLISH returned %q", n)
			}
			expect(t, "the message", subscriber.next(), fmt.Sprintf("*3\r\n$8\r\nsmessage\r\n$1\r\n%s\r\n$3\r\n%d\r\n", name, 100+number))
		}
	}
	arrives()
	expect(t, "PUBSUB", publisher.do("PUBSUB", "SHARDNUMSUB", "a", "x"), "*4\r\n$1\r\na\r\n:1\r\n$1\r\nx\r\n:0\r\n")
	for _, name := range channels[:2] {
		m := c.beginMigration(t, name)
		arrives()
		m.finish(t)
		c.awaitShardSubscriptions(t, channels) // messages are lost until then
		arrives()
	}
	c.settled(t)
	for i := range 3 {
		replica := c.replicaOf(t, i)
		c.takeOver(t, replica)
	}
	c.settled(t) // a former primary may not know yet that it is a replica
	c.awaitShardSubscriptions(t, channels)
	arrives()
}

func TestShardMessagesOfAClusterCanBePublishedInATransaction(t *testing.T) {
	t.Parallel()
	proxy := start(t, servers(startNodes(t, 3, 0).nodes[0]), inCluster, loops(2))
	subscriber, publisher := dial(t, proxy.Addr()), dial(t, proxy.Addr())
	expect(t, "SSUBSCRIBE", subscriber.do("SSUBSCRIBE", "a"), "*3\r\n$10\r\nssubscribe\r\n$1\r\na\r\n:1\r\n")
	expect(t, "MULTI", publisher.do("MULTI"), "+OK\r\n")
	expect(t, "SET", publisher.do("SET", "key", "x"), "+QUEUED\r\n")
	expect(t, "SPUBLISH", publisher.do("SPUBLISH", "a", "x"), "+QUEUED\r\n")
	expect(t, "EXEC", publisher.do("EXEC"), "*2\r\n+OK\r\n:1\r\n")
	expect(t, "the message", subscriber.next(), "*3\r\n$8\r\nsmessage\r\n$1\r\na\r\n$1\r\nx\r\n")
	expect(t, "SUNSUBSCRIBE", subscriber.do("SUNSUBSCRIBE", "a"), "*3\r\n$12\r\nsunsubscribe\r\n$1\r\na\r\n:0\r\n")
	expect(t, "SPUBLISH", publisher.do("SPUBLISH", "a", "x"), ":0\r\n")
}
