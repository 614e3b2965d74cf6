package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/tier"
)

// Servers are empty when they join, and the first to join is the first to leave. So no server has
// an old value when it gets a key back, and a stale value is always the proxy's fault.
func TestServersComeAndGoInDNSUnderLoadWithoutAWrongReply(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	r := newDNSTest(t, 4)
	list := []int{0, 1}
	r.start(list...)
	l := ledger.New(ledger.Options{Addr: r.proxy.addr, Actors: 8, Pairs: 60, Seed: 1})
	defer l.Close()
	succeed(t, l.Fill(testTimeout))
	rounds := 6
	if torture() {
		rounds = 60
	}
	progress := func() {
		before := l.Reads.Load()
		eventually(t, "the load goes on", func() bool { return l.Reads.Load() > before+500 })
	}
	l.Begin()
	for n := range rounds {
		list = append(list, (n+2)%4)
		r.setRecords(list...)
		r.awaitServers(list...)
		progress()
		gone := list[0]
		list = list[1:]
		r.setRecords(list...)
		r.awaitServers(list...)
		r.awaitDisconnect(gone)
		progress()
		if _, err := r.servers[gone].Do("FLUSHALL"); err != nil {
			t.Fatal(err)
		}
	}
	l.End()
	checkLedger(t, l)
	if l.Forgotten.Load() == 0 || l.Hits.Load()*4 < l.Reads.Load() {
		t.Errorf("too few reads found a value: %v", l)
	}
	if strings.Contains(r.proxy.log.String(), "has no known address") {
		t.Error("servers that have left are still checked")
	}
	succeed(t, l.Fill(testTimeout))
	r.expectFoundByAnotherProxy(l)
	for i, s := range r.servers {
		n, err := s.Client().DBSize(t.Context()).Result()
		succeed(t, err)
		if slices.Contains(list, i) != (n > 0) {
			t.Errorf("server %d has %d keys, the servers are %v", i, n, list)
		}
	}
}

// expectFoundByAnotherProxy starts a proxy that knows only the current servers, and checks that it finds all keys of a
// load. This shows that the places of keys do not depend on earlier servers.
func (r *dnsTest) expectFoundByAnotherProxy(l *ledger.Load) {
	r.Helper()
	w := dial(r.T, startFrom(r.T, r.configuration("")).addr)
	for key := range l.Keys() {
		if got := w.do("GET", key); !strings.HasPrefix(got, "$") || got == "$-1\r\n" {
			r.Fatalf("another proxy does not find %s: %q", key, got)
		}
	}
}

func TestPoolStartsBeforeItsNameResolvesAndKeepsItsServersIfLookupsFail(t *testing.T) {
	tier.Long(t)
	r := newDNSTest(t, 2)
	r.proxy = startFrom(t, r.configuration(""))
	w := dial(t, r.proxy.addr)
	for _, args := range [][]string{{"SET", "k", "v"}, {"DBSIZE"}, {"PUBLISH", "c", "m"}} {
		if got := w.do(args...); !strings.HasPrefix(got, `-CLUSTERDOWN node "`+dnsName+":"+r.port+`" of pool "main" `) ||
			!strings.Contains(got, "has no known address") || strings.HasPrefix(got, "-CLUSTERDOWN no node") {
			t.Errorf("%v: %q", args, got)
		}
	}
	eventually(t, "INFO tells why", func() bool {
		_, reason := nodeState(w.do("INFO", "servers"), dnsName+":"+r.port)
		return strings.HasPrefix(reason, "has no known address: ") && strings.Contains(reason, "no such host")
	})
	r.setRecords(0, 1)
	r.awaitServers(0, 1)
	for n := range 20 {
		expect(t, "SET", w.do("SET", fmt.Sprint("k", n), "v"), "+OK\r\n")
	}
	for _, wrong := range []func(){
		func() { r.dns.SetFailing(dnsName) }, func() { r.dns.Forget(dnsName) }, func() { r.dns.Set(dnsName) },
	} {
		wrong()
		before := r.dns.Asked(dnsName)
		eventually(t, "the name is looked up twice more", func() bool { return r.dns.Asked(dnsName) >= before+2 })
		for n := range 20 {
			expect(t, "GET", w.do("GET", fmt.Sprint("k", n)), "$1\r\nv\r\n")
		}
	}
	if n := strings.Count(r.proxy.log.String(), "looking a name up fails"); n != 2 {
		t.Errorf("%d log lines about failed lookups, want one at the start and one later\n%s", n, r.proxy.log)
	}
	r.setRecords(1)
	r.awaitServers(1)
	r.awaitDisconnect(0)
}

func TestFailedServerTriggersALookup(t *testing.T) {
	r := newDNSTest(t, 2)
	r.setRecords(0, 1)
	r.proxy = startFrom(t, strings.Replace(r.configuration(""), "interval: 1s", "interval: 1h", 1))
	r.awaitServers(0, 1)
	r.setRecords(1)
	r.servers[0].Kill()
	r.awaitServers(1)
}

func TestAPIAndMetricsListTheCurrentServers(t *testing.T) {
	tier.Needs(t, tier.Race)
	r := newDNSTest(t, 3)
	r.setRecords(0, 1)
	r.proxy = startFrom(t, r.configuration("\nadmin: {address: '127.0.0.1:0'}\n"))
	shows := func(servers ...int) bool {
		_, pools := r.proxy.get(t, "/api/pools")
		_, metrics := r.proxy.get(t, "/metrics")
		for i, node := range r.nodes {
			want := slices.Contains(servers, i)
			if strings.Contains(pools, `"`+node+`"`) != want || strings.Contains(metrics, `ringmain_server_up{node="`+node+`",pool="main"} 1`) != want {
				return false
			}
		}
		return strings.Count(metrics, "\nringmain_server_up{") == len(servers)
	}
	r.awaitServers(0, 1)
	eventually(t, "API and metrics show servers 0 and 1 alone", func() bool { return shows(0, 1) })
	r.setRecords(2, 1)
	r.awaitServers(2, 1)
	eventually(t, "API and metrics show servers 2 and 1 alone", func() bool { return shows(2, 1) })
	r.servers[2].Kill()
	w := dial(t, r.proxy.addr)
	eventually(t, "a server that is down is still in the list", func() bool {
		state, _ := nodeState(w.do("INFO", "servers"), r.nodes[2])
		return state == "down"
	})
}

// Clients are blocked, subscribed, tracking and watching a key when server 0 leaves and server 2 joins. Each of them must
// get what its mode needs, such as an invalidation for the client that tracks.
func TestClientsInEveryModeNoticeThatServersHaveChanged(t *testing.T) {
	r := newDNSTest(t, 3)
	r.start(0, 1)
	leaving, staying := r.keyOf(0, "a:"), r.keyOf(1, "b:")

	listener := dial(t, r.proxy.addr)
	listener.do("SUBSCRIBE", "news")
	waiter := dial(t, r.proxy.addr)
	waiter.command("BLPOP", "{"+leaving+"}list", "0")
	eventually(t, "a client waits", func() bool { return blockedOn(t, r.servers[:1]) == 1 })
	watcher, loser := dial(t, r.proxy.addr), dial(t, r.proxy.addr)
	expect(t, "WATCH", loser.do("WATCH", leaving), "+OK\r\n")
	expect(t, "WATCH", watcher.do("WATCH", staying), "+OK\r\n")
	tracker := dial(t, r.proxy.addr)
	tracker.do("HELLO", "3")
	expect(t, "CLIENT TRACKING", tracker.do("CLIENT", "TRACKING", "ON"), "+OK\r\n")
	expect(t, "GET", tracker.do("GET", staying), "$1\r\nv\r\n")

	r.setRecords(1, 2)
	eventually(t, "the client waits on another server", func() bool { return blockedOn(t, r.servers[1:]) == 1 })
	dial(t, r.proxy.addr).do("RPUSH", "{"+leaving+"}list", "job")
	expect(t, "the client that waits", waiter.next(), array("{"+leaving+"}list", "job"))
	expect(t, "the client that tracks", tracker.next(), ">2\r\n$10\r\ninvalidate\r\n_\r\n")
	want := "*-1\r\n" // the new server may have taken this key, too
	if dial(t, r.proxy.addr).do("EXISTS", staying) == ":1\r\n" {
		want = execOfSet
	}
	watcher.do("MULTI")
	watcher.do("SET", staying, "w")
	expect(t, "EXEC", watcher.do("EXEC"), want)
	expect(t, "EXEC on a key that has moved", loser.commit(leaving), "*-1\r\n")
	r.awaitServers(1, 2)
	r.awaitDisconnect(0)

	eventually(t, "the subscription reaches the new server", func() bool {
		n, err := r.servers[2].Client().PubSubNumSub(t.Context(), "news").Result()
		return err == nil && n["news"] == 1
	})
	if _, err := r.servers[2].Do("PUBLISH", "news", "hi"); err != nil {
		t.Fatal(err)
	}
	expect(t, "the message", listener.next(), "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$2\r\nhi\r\n")
	w := dial(t, r.proxy.addr)
	expect(t, "PUBLISH", w.do("PUBLISH", "news", "hi"), ":1\r\n")
}

func TestScanReturnsTheKeysThatStayWhileServersChange(t *testing.T) {
	tier.Long(t)
	r := newDNSTest(t, 3)
	r.start(0, 1)
	scanner, w := dial(t, r.proxy.addr), dial(t, r.proxy.addr)
	for n := range 300 {
		expect(t, "SET", scanner.do("SET", fmt.Sprint("scanned:", n), "v"), "+OK\r\n")
	}
	cursor, found := pageOf(t, scanner.do("SCAN", "0", "COUNT", "10"))
	r.setRecords(1, 2)
	r.awaitServers(1, 2)

	want := map[string]bool{} // the keys of server 1 that still belong to it
	for n := range 300 {
		if key := fmt.Sprint("scanned:", n); holds(t, r.servers[1], 0, key) && w.do("EXISTS", key) == ":1\r\n" {
			want[key] = true
		}
	}
	if len(want) < 20 {
		t.Fatalf("only %d keys have stayed", len(want))
	}
	for cursor != "0" {
		var more []string
		cursor, more = pageOf(t, scanner.do("SCAN", cursor, "COUNT", "10"))
		found = append(found, more...)
	}
	for _, key := range found {
		delete(want, key)
	}
	if len(want) > 0 {
		t.Errorf("the scan missed %v", want)
	}
}

// pageOf splits a reply to SCAN.
func pageOf(t *testing.T, reply string) (cursor string, keys []string) {
	t.Helper()
	parts := strings.Split(reply, "\r\n")
	if len(parts) < 4 || parts[0] != "*2" {
		t.Fatalf("SCAN: %q", reply)
	}
	for i := 5; i < len(parts); i += 2 { // each key comes after its length
		keys = append(keys, parts[i])
	}
	return parts[2], keys
}
