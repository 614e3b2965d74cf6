package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// awaitBlocked waits until a number of clients are blocked on a server.
func (s *nodeServer) awaitBlocked(clients int) {
	s.t.Helper()
	eventually(s.t, "the clients are blocked", func() bool {
		return strings.Contains(execute(s.t, s.Server, "INFO", "clients").(string), fmt.Sprintf("blocked_clients:%d\r\n", clients))
	})
}

// bystanders are clients with a state on the primary, which they expect on the next one.
type bystanders struct {
	t                                    *testing.T
	popper, mover, reader, member        *wire
	subscriber, tracker, watcher, writer *wire
	script                               string // the hash of a loaded one
	// patience is the time until which the subscriber must stay connected.
	patience time.Time
}

func newBystanders(t *testing.T, proxy *deployed, primary *nodeServer) *bystanders {
	t.Helper()
	b := &bystanders{t: t}
	for _, w := range []**wire{&b.popper, &b.mover, &b.reader, &b.member, &b.subscriber, &b.tracker, &b.watcher, &b.writer} {
		*w = dial(t, proxy.Addr())
	}
	expect(t, "FLUSHALL", b.writer.do("FLUSHALL"), "+OK\r\n")
	expect(t, "XGROUP", b.writer.do("XGROUP", "CREATE", "tasks", "group", "$", "MKSTREAM"), "+OK\r\n")
	b.script = strings.Fields(b.writer.do("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])"))[1]
	library := "#!lua name=library\nredis.register_function('seven', function() return 7 end)"
	expect(t, "FUNCTION LOAD", b.writer.do("FUNCTION", "LOAD", "REPLACE", library), "$7\r\nlibrary\r\n")
	b.subscriber.do("SUBSCRIBE", "news")
	b.subscriber.do("PSUBSCRIBE", "sport*")
	b.subscriber.do("SSUBSCRIBE", "shard")
	b.tracker.do("HELLO", "3")
	expect(t, "CLIENT TRACKING", b.tracker.do("CLIENT", "TRACKING", "ON"), "+OK\r\n")
	expect(t, "GET", b.tracker.do("GET", "cached"), "_\r\n")
	expect(t, "WATCH", b.watcher.do("WATCH", "watched"), "+OK\r\n")
	b.pop()
	b.reader.command("XREAD", "BLOCK", "0", "STREAMS", "events", "$")
	primary.awaitBlocked(4)
	expect(t, "INCR", b.writer.do("INCR", "count"), ":1\r\n")
	b.patience = time.Now().Add(5 * time.Second) // as long as Ringmain waits for a new primary
	return b
}

// pop sends the blocking commands that take something.
func (b *bystanders) pop() {
	b.popper.command("BLPOP", "jobs", "0")
	b.mover.command("BLMOVE", "from", "to", "LEFT", "LEFT", "0")
	b.member.command("XREADGROUP", "GROUP", "group", "me", "BLOCK", "0", "STREAMS", "tasks", ">")
}

// reconnectWorkers expects that a crash has disconnected the clients of pop without a reply, and starts them again.
func (b *bystanders) reconnectWorkers(proxy *deployed) {
	b.t.Helper()
	for _, w := range []**wire{&b.popper, &b.mover, &b.member} {
		expect(b.t, "all that a worker gets after a crash", (*w).rest(), "")
		*w = dial(b.t, proxy.Addr())
	}
	b.pop()
}

func (b *bystanders) close() {
	for _, w := range []*wire{b.popper, b.mover, b.reader, b.member, b.subscriber, b.tracker, b.watcher, b.writer} {
		_ = w.Close()
	}
}

// expectServed is called after the failover, when the replica is in sync again.
func (b *bystanders) expectServed() {
	t := b.t
	t.Helper()
	expect(t, "WAIT for a write to the former primary", b.writer.do("WAIT", "1", "30000"), ":1\r\n")
	expect(t, "EVALSHA", b.writer.do("EVALSHA", b.script, "1", "count"), ":2\r\n")
	expect(t, "FCALL", b.writer.do("FCALL", "seven", "1", "count"), ":7\r\n")

	b.writer.do("RPUSH", "jobs", "job")
	expect(t, "BLPOP", b.popper.next(), array("jobs", "job"))
	b.writer.do("RPUSH", "from", "job")
	expect(t, "BLMOVE", b.mover.next(), "$3\r\njob\r\n")
	for stream, w := range map[string]*wire{"events": b.reader, "tasks": b.member} {
		b.writer.do("XADD", stream, "*", "field", "value")
		if reply := w.next(); !strings.HasSuffix(reply, array("field", "value")) {
			t.Errorf("the reader of the stream %s gets %q", stream, reply)
		}
	}

	const invalidate = ">2\r\n$10\r\ninvalidate\r\n"
	expect(t, "the tracking client", b.tracker.next(), invalidate+"_\r\n")
	for reply := b.tracker.do("GET", "cached"); reply != "_\r\n"; reply = b.tracker.next() {
		expect(t, "the tracking client", reply, invalidate+"_\r\n")
	}
	b.writer.do("MSET", "cached", "new", "watched", "new")
	expect(t, "the tracking client", b.tracker.next(), invalidate+array("cached"))

	b.watcher.send(array("MULTI") + array("SET", "watched", "mine") + array("EXEC"))
	expectBeginning(t, "EXEC", b.watcher.replies(3)[2], watchLost)
	b.expectMessages()
}

func (b *bystanders) expectMessages() {
	b.t.Helper()
	for _, c := range []struct{ command, channel, want string }{
		{"PUBLISH", "news", array("message", "news", "text")},
		{"PUBLISH", "sports", array("pmessage", "sport*", "sports", "text")},
		{"SPUBLISH", "shard", array("smessage", "shard", "text")},
	} {
		b.writer.do(c.command, c.channel, "text")
		got, err := b.subscriber.receive()
		if err != nil && time.Now().After(b.patience) {
			b.t.Logf("the subscriber is disconnected after a slow failover: %v", err)
			return
		}
		expect(b.t, "the subscriber of "+c.channel, got, c.want)
	}
}

func TestClientsGoOnAcrossAFailover(t *testing.T) {
	tier.Needs(t, tier.Turn, tier.Shipped, tier.Starved)
	alwaysWithBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2})
		for _, fault := range []nodeFault{primaryKilled, primarySwitched, primaryRestarted} {
			p.undergo(p.nodes[0], nodeFault{fault.name, func(f faultScene) bool {
				clients := newBystanders(t, p.last(), f.primary)
				defer clients.close()
				if proxies == fourProxies && !tier.IsTorture() { // a proxy that stalls can subscribe later than another one publishes
					clients.patience = time.Time{}
				}
				if !fault.do(f) {
					return false
				}
				p.awaitInSync()
				if fault.name != primarySwitched.name {
					clients.reconnectWorkers(p.last())
				}
				clients.expectServed()
				return true
			}})
			if t.Failed() {
				t.Fatal("this was when " + fault.name)
			}
		}
	})
}

// The primary executes a write, a pop and a read, and dies before its replica has them.
func TestNobodySeesAWriteThatAFailoverLoses(t *testing.T) {
	tier.Needs(t, tier.Newer)
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2})
		p.undergo(p.nodes[0], nodeFault{"the primary dies with pending commands", func(f faultScene) bool {
			writer := dial(t, p.Addr())
			reader := dial(t, p.last().Addr())
			expect(t, "SET", writer.do("SET", "text", "old"), "+OK\r\n")
			succeed(t, f.network.Hold(f.replica.Server, f.primary.Server))
			execute(t, f.primary.Server, "CONFIG", "RESETSTAT")
			writer.command("APPEND", "text", "er")
			eventually(t, "the write is executed", func() bool { return calls(t, f.primary.Server, "append") > 0 })
			reader.command("STRLEN", "text")
			eventually(t, "the read is executed", func() bool { return calls(t, f.primary.Server, "strlen") > 0 })
			crashed := f.primary.crashIfReplaceable()
			succeed(t, f.network.Heal())
			if !crashed {
				return false
			}
			expect(t, "the read, which is sent again", reader.next(), ":3\r\n")
			expect(t, "the write, whose client is disconnected", writer.rest(), "")
			expect(t, "GET", reader.do("GET", "text"), "$3\r\nold\r\n")
			return true
		}})
	})
}

func TestANodeWithTooFewCopiesRefusesWritesAndWAITCountsNone(t *testing.T) {
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2})
		_, replica := p.pair(p.nodes[0])
		w := dial(t, p.last().Addr())
		expect(t, "SET", w.do("SET", "k", "both"), "+OK\r\n")
		expect(t, "WAIT", w.do("WAIT", "1", "30000"), ":1\r\n")
		replica.crash()
		expect(t, "SET with min_copies: 1", w.do("SET", "k", "one"), "+OK\r\n")
		expect(t, "WAIT without the replica", w.do("WAIT", "1", "50"), ":0\r\n")

		p.change(linesOf(p.nodes...), "min_copies: 2")
		p.await("writes are refused", func() bool { _, err := p.last().Do("DEL", "none"); return isRefusal(err, "NOREPLICAS") })
		expectBeginning(t, "SET", w.do("SET", "k", "refused"), "-NOREPLICAS ")
		expectBeginning(t, "EVAL", w.do("EVAL", "return redis.call('DEL', KEYS[1])", "1", "k"), "-NOREPLICAS ")
		w.send(array("MULTI") + array("DEL", "k") + array("EXEC"))
		expectBeginning(t, "EXEC", w.replies(3)[2], "-")
		expect(t, "GET", w.do("GET", "k"), "$3\r\none\r\n")

		replica.restartEmpty()
		p.awaitInSync()
		p.undergo(p.nodes[0], nodeFault{"the primary is killed", func(f faultScene) bool {
			if !f.primary.crashIfReplaceable() {
				return false
			}
			expect(t, "GET after a failover", w.do("GET", "k"), "$3\r\none\r\n")
			expectBeginning(t, "SET after a failover", w.do("SET", "k", "refused"), "-NOREPLICAS ")
			f.primary.restartEmpty()
			return true
		}})
		p.awaitInSync()
	})
}

func isRefusal(err error, code string) bool {
	reply, ok := err.(redistest.Error)
	return ok && strings.HasPrefix(string(reply), code+" ")
}

// readsWhatItWrites writes through the first proxy, and reads through the last one. It returns how many reads each server has answered.
func (p *replicatedPool) readsWhatItWrites(n *replicatedNode, times int) (answered map[*nodeServer]int) {
	t := p.t
	t.Helper()
	answered = map[*nodeServer]int{}
	for _, s := range n.servers {
		answered[s] = -calls(t, s.Server, "strlen")
	}
	writer := dial(t, p.Addr())
	reader := dial(t, p.last().Addr())
	defer writer.Close()
	defer reader.Close()
	for range times {
		length := writer.do("APPEND", "text", "x")
		expect(t, "STRLEN", reader.do("STRLEN", "text"), length)
	}
	for _, s := range n.servers {
		answered[s] += calls(t, s.Server, "strlen")
	}
	return answered
}

func TestReadsFromReplicasInSyncAreCurrentAndPreferTheZone(t *testing.T) {
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		const reads = 50
		p := startReplicated(t, proxies, []int{3}, "reads: replica")
		n := p.nodes[0]
		p.await("both replicas answer reads, and the primary none", func() bool {
			primary, replica := p.pair(n)
			answered := p.readsWhatItWrites(n, reads)
			return answered[primary] == 0 && 0 < answered[replica] && answered[replica] < reads
		})

		primary, near := p.pair(n)
		for _, d := range p.proxies {
			d.head = "zone: here\n" + d.head
		}
		p.change(linesOf(n), "reads: any", "zones: [{name: here, servers: ['"+near.Addr()+"']}]")
		nearAnswers := func() bool { return p.readsWhatItWrites(n, reads)[near] == reads }
		p.await("the replica in the zone answers all reads", nearAnswers)

		succeed(t, p.network.Hold(near.Server, primary.Server))
		if answered := p.readsWhatItWrites(n, reads); answered[near] > 0 {
			t.Errorf("a replica that lags has answered %d reads", answered[near])
		}
		succeed(t, p.network.Heal())
		p.await("it answers again when it is in sync", nearAnswers)
		p.undergo(n, primaryKilled)
		p.await("it answers after a failover", nearAnswers)
	})
}
