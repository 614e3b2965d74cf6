package integration

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
)

// expectCounted sends a write through a connection. When it is acknowledged, all servers must have a higher counter.
func (p *replicatedPool) expectCounted(w *wire, want string, args ...string) {
	p.t.Helper()
	var before int64
	for _, s := range p.allServers() {
		before = max(before, s.counter())
	}
	expect(p.t, args[0], w.do(args...), want)
	for _, s := range p.allServers() {
		if after := s.counter(); after <= before {
			p.t.Fatalf("%s takes the counter at %s from %d to %d", args[0], s.Addr(), before, after)
		}
	}
}

func TestWriteCounterReachesBothAppendOnlyFiles(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	p := startWithCounter(t, oneProxy, nil)
	w := dial(t, p.Addr())
	p.expectCounted(w, "+OK\r\n", "SET", "k", "1")
	p.expectCounted(w, ":2\r\n", "EVAL", "return redis.call('INCR', KEYS[1])", "1", "k")
	p.expectCounted(w, ":1\r\n", "RPUSH", "jobs", "job")
	p.expectCounted(w, "*2\r\n$4\r\njobs\r\n$3\r\njob\r\n", "BLPOP", "jobs", "0")
	w.do("MULTI")
	w.do("INCR", "k")
	p.expectCounted(w, "*1\r\n:3\r\n", "EXEC")
	w.do("SELECT", "3")
	p.expectCounted(w, "+OK\r\n", "SET", "k", "1")
	expect(t, "DBSIZE in database 3", w.do("DBSIZE"), ":1\r\n")

	want := p.nodes[0].servers[0].counter()
	p.killProxies()
	p.crashServers()
	p.startServers()
	for _, s := range p.allServers() {
		expectEqual(t, "the counter in the file of "+s.Addr(), s.counter(), want)
	}
}

func TestWriteCounterIsRaisedOnAFullServer(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	p := startWithCounter(t, oneProxy, nil)
	p.set("a", "1")
	p.set("b", "1")
	for _, s := range p.allServers() {
		execute(t, s.Server, "CONFIG", "SET", "maxmemory", "1")
	}
	w := dial(t, p.Addr())
	expectBeginning(t, "SET", w.do("SET", "c", "1"), "-OOM ")
	p.expectCounted(w, ":1\r\n", "DEL", "a")
	p.expectCounted(w, ":1\r\n", "EXPIRE", "b", "1000")
}

func TestWriteCounterSurvivesFlushes(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	for _, command := range []string{"FLUSHALL", "FLUSHDB", "SCRIPT FLUSH"} {
		t.Run(command, func(t *testing.T) {
			p := startWithCounter(t, oneProxy, nil)
			w, primary := dial(t, p.Addr()), p.roles(p.nodes[0]).primary
			p.expectCounted(w, "+OK\r\n", "SET", "k", "1")
			if command == "SCRIPT FLUSH" {
				expect(t, command, w.do("SCRIPT", "FLUSH"), "+OK\r\n")
				p.expectCounted(w, "+OK\r\n", "SET", "k", "2")
				execute(t, primary.Server, "SCRIPT", "FLUSH") // unknown to the proxy
			} else {
				p.expectCounted(w, "+OK\r\n", command)
				expect(t, "DBSIZE", w.do("DBSIZE"), ":0\r\n")
			}
			p.expectCounted(w, "+OK\r\n", "SET", "k", "3")
			p.expectCounterDecides()
		})
	}
}

func TestWriteCounterOrdersCopiesAfterEvictions(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	p := startWithCounter(t, oneProxy, []string{"maxmemory", "8mb", "maxmemory-policy", "allkeys-lru"})
	w, value := dial(t, p.Addr()), strings.Repeat("v", 16<<10)
	primary, _ := p.pair(p.nodes[0])
	for i := 0; primary.reportsThat("evicted_keys:0"); i++ {
		expect(t, "SET", w.do("SET", fmt.Sprint("k", i), value), "+OK\r\n")
	}
	execute(t, primary.Server, "DEL", state.CounterKey) // LRU rarely picks a key that is used so often
	expect(t, "SET", w.do("SET", "k", value), "+OK\r\n")
	p.expectCounterDecides()
}

// The counter begins again at 1, so the primary's older file has the higher one. It proves nothing until the controller renews it.
func TestWriteCounterThatWasJustEvictedOverwritesNoCopy(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := startWithCounter(t, oneProxy, nil)
	primary, replica := p.pair(p.nodes[0])
	p.set("k", "old")
	truncate := primary.markFile()
	execute(t, primary.Server, "DEL", state.CounterKey)
	p.set("k", "new")
	p.crashServers()
	truncate()
	p.startServers()
	p.await("the replica leads, or status says that it is kept", func() bool {
		return p.roles(p.nodes[0]).primary == replica || strings.Contains(p.statusText(), "may have writes that the primary has lost")
	})
	expectEqual(t, "the replica's value", execute(t, replica.Server, "GET", "k"), any("new"))
}

// startWithAccount starts a pool whose account has all permissions, followed by more rules.
func startWithAccount(t *testing.T, rules string) *replicatedPool {
	t.Helper()
	options := append([]string{"user", "app on >secret ~* &* +@all " + rules}, appendOnly...)
	return newReplicated(t, []int{2}, options...).start(currentProgram(t), oneProxy, "auth: {username: app, password: secret}")
}

func (p *replicatedPool) changeAccount(rule string) {
	p.t.Helper()
	for _, s := range p.allServers() {
		execute(p.t, s.Server, "ACL", "SETUSER", "app", rule)
	}
}

func TestWriteCounterBeginsOnceTheAccountMayRaiseIt(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := startWithAccount(t, "-multi")
	p.statusIs(3, "no write counter", "`MULTI`", "ringmain check --acl")
	expect(t, "SET", dial(t, p.Addr()).do("SET", "k", "1"), "+OK\r\n")
	for _, s := range p.allServers() {
		expectEqual(t, "the record trusts a counter", s.trustsCounter(), false)
	}
	p.changeAccount("+multi")
	p.awaitCounting()
	p.statusIs(0, allIsWell)
}

func TestWriteCounterThatBecomesForbiddenHoldsWritesUntilTheRecordSaysSo(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	for _, rule := range []string{"-incr", "-exec", "-@scripting"} {
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			p := startWithAccount(t, "")
			p.awaitCounting()
			primary, _ := p.pair(p.nodes[0])
			p.changeAccount(rule)
			eventually(t, "a write is acknowledged without the counter", func() bool {
				before := primary.counter()
				_, err := p.Do("SET", "k", "1")
				return err == nil && primary.counter() <= before
			})
			if primary.trustsCounter() {
				t.Fatal("a write was not counted, but the record still trusts the counter")
			}
			p.statusIs(3, "no write counter", "`INCR`", "ringmain check --acl")
			p.awaitInSync()
		})
	}
}

func TestWriteCounterIsHiddenFromClients(t *testing.T) {
	tier.Needs(t, tier.Newer)
	withBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := startWithCounter(t, proxies, []string{"notify-keyspace-events", "KEA"})
		addr := p.last().Addr()
		w := dial(t, addr)
		expect(t, "RANDOMKEY without keys", w.do("RANDOMKEY"), "$-1\r\n")
		expect(t, "DBSIZE without keys", w.do("DBSIZE"), ":0\r\n")
		expectBeginning(t, "GET", w.do("GET", state.CounterKey), "-ERR keys that begin with __ringmain: are reserved")

		watchers := map[string]*wire{}
		for _, command := range []string{"MONITOR", "PSUBSCRIBE __keyspace@*", "PSUBSCRIBE __keyevent@*", "SUBSCRIBE __keyevent@0__:incrby"} {
			watchers[command] = dial(t, addr)
			watchers[command].do(strings.Fields(command)...)
		}
		tracker := dial(t, addr)
		tracker.do("HELLO", "3")
		expect(t, "CLIENT TRACKING", tracker.do("CLIENT", "TRACKING", "ON", "BCAST"), "+OK\r\n")
		watchers["CLIENT TRACKING"] = tracker
		p.expectCounted(w, "+OK\r\n", "SET", "k", "1")
		p.expectCounted(w, ":1\r\n", "INCR", "sentinel") // each watcher sees this after the raise for SET
		p.expectCounted(w, ":1\r\n", "DEL", "sentinel")
		for command, watcher := range watchers {
			for message := ""; !strings.Contains(message, "sentinel"); {
				if message = watcher.next(); strings.Contains(message, "__ringmain") {
					t.Errorf("%s shows %q", command, message)
				}
			}
		}

		expect(t, "KEYS", w.do("KEYS", "*"), "*1\r\n$1\r\nk\r\n")
		expect(t, "SCAN", w.do("SCAN", "0", "COUNT", "100"), "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n")
		expect(t, "DBSIZE", w.do("DBSIZE"), ":1\r\n")
		for range 30 {
			expect(t, "RANDOMKEY", w.do("RANDOMKEY"), "$1\r\nk\r\n")
		}
		if info := w.do("INFO", "keyspace"); !strings.Contains(info, "db0:keys=1,") {
			t.Errorf("INFO keyspace: %q", info)
		}
	})
}

func TestWriteCounterRestsWhileClientsOnlyReadAndWait(t *testing.T) {
	tier.Needs(t, tier.Newer)
	withBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := startWithCounter(t, proxies, nil)
		primary, _ := p.pair(p.nodes[0])
		before := primary.counter()
		var workers sync.WaitGroup
		for i := range 4 {
			conn, err := p.proxies[i%len(p.proxies)].Dial()
			succeed(t, err)
			defer conn.Close()
			workers.Go(func() {
				for range 15 { // for longer than the controller takes to check the counter
					for _, args := range [][]any{{"BLPOP", "jobs", "0.1"}, {"BLMOVE", "jobs", "taken", "LEFT", "LEFT", "0.05"}, {"GET", "k"}} {
						if reply, err := conn.Do(args...); reply != nil || err != nil {
							t.Errorf("%s: %v, %v", args[0], reply, err)
							return
						}
					}
				}
			})
		}
		workers.Wait()
		expectEqual(t, "the counter", primary.counter(), before)
	})
}

func TestWriteCounterExistsOnlyInNodesWithReplicas(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := newReplicated(t, []int{1}, appendOnly...).start(currentProgram(t), oneProxy)
	n := p.nodes[0]
	storePlain(t, p.Addr())
	file, err := os.ReadFile(n.servers[0].appendOnlyFile())
	succeed(t, err)
	expectEqual(t, "the file has a counter", strings.Contains(string(file), state.CounterKey), false)
	p.expectNoCounter()

	paired := &replicatedNode{name: n.name, servers: []*nodeServer{n.servers[0], p.newServer()}}
	p.reloadNodes(paired)
	p.awaitCounting()
	p.reloadNodes(n)
	eventually(t, "the counter is deleted", func() bool {
		return replies(n.servers[0].Server, 0, "EXISTS", state.CounterKey, state.FormatKey)
	})
	expectFrom(t, p.Server, plainKeys, "DBSIZE")
}
