package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// subscribeAt returns a new client that has subscribed to a name.
func subscribeAt(t *testing.T, addr, command, name string) *wire {
	t.Helper()
	w := dial(t, addr)
	if reply := w.do(command, name); !strings.HasPrefix(reply, "*3\r\n") {
		t.Fatalf("%s %s: %q", command, name, reply)
	}
	return w
}

// numSub returns the reply to PUBSUB NUMSUB for one channel.
func numSub(channel string, n int) string {
	return fmt.Sprintf("*2\r\n$%d\r\n%s\r\n:%d\r\n", len(channel), channel, n)
}

func TestSubscriberCountsOfSeveralProxiesMatchOneRedis(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Run("plain", func(t *testing.T) { compareSubscriberCounts(t, startRedis(t, 3), loops(1)) })
	t.Run("cluster", func(t *testing.T) { compareSubscriberCounts(t, startNodes(t, 3, 0).nodes, inCluster) })
}

// compareSubscriberCounts lets clients come and go at two proxies and at one Redis. Right after each confirmation, these
// proxies and a third one must answer like the Redis.
func compareSubscriberCounts(t *testing.T, list []*redistest.Server, pool option) {
	reference := redistest.Start(t)
	var proxies []*ringmain
	var askers []*wire
	for i := range 3 {
		proxies = append(proxies, start(t, servers(list...), pool, loops(1+i)))
		askers = append(askers, dial(t, proxies[i].Addr()))
	}
	askers[1].do("HELLO", "3")
	original := dial(t, reference.Addr())
	compare := func(when string, names ...string) {
		t.Helper()
		for _, question := range [][]string{{"NUMSUB"}, {"SHARDNUMSUB"}, {"NUMPAT"}, {"CHANNELS"}, {"SHARDCHANNELS"}} {
			if strings.HasSuffix(question[0], "NUMSUB") {
				question = append(append(question, names...), "c", "nobody", "c")
			}
			question = append([]string{"PUBSUB"}, question...)
			want := original.do(question...)
			for i, w := range askers {
				expect(t, fmt.Sprintf("%s, %s at proxy %d", when, question[1], i), w.do(question...), want)
			}
		}
	}
	var leave []func()
	// Valkey 9.1 returns absurd numbers for a channel that has had eight subscribers.
	for i, command := range strings.Fields(repeat(7, "SUBSCRIBE ") + repeat(5, "SSUBSCRIBE ") + repeat(2, "PSUBSCRIBE ")) {
		pair := []*wire{subscribeAt(t, proxies[i%2].Addr(), command, "c"), subscribeAt(t, reference.Addr(), command, "c")}
		compare(fmt.Sprint("after ", command, " number ", i))
		end := []string{strings.Replace(command, "SUB", "UNSUB", 1), "RESET"}[i%3/2]
		leave = append(leave, func() {
			expect(t, end, pair[0].do(end), pair[1].do(end))
			compare(fmt.Sprint("after ", end, " number ", i))
		})
	}
	compare("with many channels", strings.Fields(repeat(100, "other c "))...)
	for _, f := range leave {
		f()
	}
	for _, s := range list {
		expect(t, "channels that are left on a server", dial(t, s.Addr()).do("PUBSUB", "CHANNELS"), "*0\r\n")
	}
}

func TestNumSubCountsDirectSubscribersAndSurvivesServersAndProxies(t *testing.T) {
	list := startRedis(t, 3)
	other := startProcess(t, servers(list...), loops(1))
	w := dial(t, start(t, servers(list...)).Addr())
	becomes := func(what string, n int) {
		t.Helper()
		eventually(t, fmt.Sprint(what, ": ", n, " subscribers"), func() bool { return w.do("PUBSUB", "NUMSUB", "c") == numSub("c", n) })
	}
	var clients []*wire
	for range 5 {
		clients = append(clients, subscribeAt(t, other.Addr(), "SUBSCRIBE", "c"))
	}
	for i, s := range list {
		subscribeAt(t, s.Addr(), "SUBSCRIBE", "c")
		expect(t, "with direct subscribers", w.do("PUBSUB", "NUMSUB", "c"), numSub("c", 6+i))
	}
	succeed(t, clients[0].Close())
	becomes("a client has disconnected", 7)
	list[0].Kill()
	becomes("a server is down, with its direct subscriber", 6)
	succeed(t, list[0].Restart())
	list[1].Kill()
	list[2].Kill()
	becomes("only the restarted server is up", 4)
	other.Kill()
	becomes("the proxy was killed", 0)
}

func TestNumSubOfAnAccountCountsItsOwnClientsAtAllProxies(t *testing.T) {
	list := startRedis(t, 2)
	text := fmt.Sprintf(`listeners: [{address: "127.0.0.1:0"}]
loops: 1
users:
  - {name: a, password: secret, access: write, key_prefix: "a:"}
  - {name: b, password: secret, access: write, key_prefix: "b:"}
pools: {main: {nodes: [%q, %q]}}
`, list[0].Addr(), list[1].Addr())
	first, second := startFrom(t, text), startFrom(t, text)
	as := func(r *ringmain, user string) *wire {
		w := dial(t, r.Addr())
		expect(t, "AUTH", w.do("AUTH", user, "secret"), "+OK\r\n")
		return w
	}
	for _, user := range []string{"a", "a", "a", "b"} {
		as(first, user).do("SUBSCRIBE", "c")
	}
	expect(t, "NUMSUB of a", as(second, "a").do("PUBSUB", "NUMSUB", "c"), numSub("c", 3))
	expect(t, "NUMSUB of b", as(second, "b").do("PUBSUB", "NUMSUB", "c"), numSub("c", 1))
	expect(t, "CHANNELS", as(second, "a").do("PUBSUB", "CHANNELS"), array("c"))
}

func TestClientsSubscribeAlthoughServersRefuseTallies(t *testing.T) {
	list := startRedis(t, 3)
	account := restrictedAccount(t, list, "~* &app:* +@all")
	first, second := start(t, servers(list...), account, loops(1)), start(t, servers(list...), account, loops(1))
	for _, r := range []*ringmain{first, first, second} {
		subscribeAt(t, r.Addr(), "SUBSCRIBE", "app:c")
	}
	expect(t, "NUMSUB", dial(t, first.Addr()).do("PUBSUB", "NUMSUB", "app:c"), numSub("app:c", 3))
	if !first.log.contains("permit &__ringmain:* in its ACL") {
		t.Errorf("no advice in the log:\n%s", first.log)
	}
}
