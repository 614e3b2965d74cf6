package integration

import (
	"context"
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/difftest"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy/multi"
)

// anyPorts begins a file whose proxy uses no fixed port.
const anyPorts = "listeners: [{address: '127.0.0.1:0'}]\nadmin: {address: ''}\n"

// transact sends commands, which "; " separates, between MULTI and EXEC. It returns all replies.
func transact(t *testing.T, w *wire, commands string) string {
	t.Helper()
	return converse(t, w, "MULTI; "+commands+"; EXEC")
}

// converse sends commands, which "; " separates, in a pipeline. It returns all replies.
func converse(t *testing.T, w *wire, commands string) string {
	t.Helper()
	list := strings.Split(commands, "; ")
	for _, text := range list {
		args, err := difftest.Words(text, nil)
		succeed(t, err)
		w.command(args...)
	}
	return strings.Join(w.replies(len(list)), "")
}

// guardedScript computes the name of a key, so it gets a guard.
const guardedScript = "return redis.call('GET', KEYS[1]..'')"

var guardedDigest = fmt.Sprintf("%x", sha1.Sum([]byte(guardedScript)))

// The conversations that a pool with one node must answer byte for byte like Redis. At most one key matches at a time, so neither order nor
// chance matters. Accounts with a key_prefix can have those on keys.
var (
	oneNodeOnKeys = []string{
		"MULTI; DBSIZE; KEYS *; RANDOMKEY; SCAN 0 COUNT 1000; EXEC",
		"MULTI; SET k 1; DBSIZE; KEYS *; RANDOMKEY; SCAN 0 COUNT 1000; PING; INCR k; DEL k; DBSIZE; EXEC",
		"MULTI; SCAN x; SCAN 0 COUNT 0; KEYS __ringmain:*; ECHO end; EXEC",
		"WATCH k; MULTI; SET k 1; DBSIZE; EXEC; WATCH k; DEL k; MULTI; DBSIZE; EXEC",
		"SELECT 1; MULTI; SET k 1; DBSIZE; RANDOMKEY; KEYS *; DEL k; EXEC; SELECT 0",
		"MULTI; DBSIZE; DISCARD; MULTI; KEYS; INFO; DBSIZE; EXEC",
		"MULTI; PUBSUB CHANNELS; PUBSUB NUMSUB news none; PUBSUB NUMSUB; PUBSUB SHARDCHANNELS; PUBSUB SHARDNUMSUB news; EXEC",
	}
	oneNodeOnServer = []string{
		"MULTI; SET a 1; FLUSHDB; SET b 1; KEYS *; FLUSHALL ASYNC; DBSIZE; FLUSHALL NEVER; EXEC",
		"SET a 1; SELECT 1; SET b 1; MULTI; FLUSHDB; DBSIZE; EXEC; SELECT 0; MULTI; KEYS *; FLUSHALL; EXEC",
		"MULTI; PUBSUB NUMPAT; MEMORY PURGE; SCRIPT KILL; FUNCTION KILL; EXEC",
		`SET k v; MULTI; SCRIPT LOAD "` + guardedScript + `"; EVALSHA ` + guardedDigest + " 1 k; SCRIPT EXISTS " + guardedDigest + " none; EXEC",
		`MULTI; SCRIPT FLUSH; SCRIPT EXISTS ` + guardedDigest + `; SCRIPT LOAD "` + guardedScript + `"; EVALSHA ` + guardedDigest + " 1 k; EXEC",
		"EVALSHA " + guardedDigest + " 1 k; MULTI; SCRIPT FLUSH; DEL k; EXEC; EVALSHA " + guardedDigest + " 1 k",
		`MULTI; FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() return 7 end)"; FCALL f 0; FUNCTION DELETE l; FUNCTION FLUSH; EXEC`,
	}
)

// compareWithOneRedis holds the conversations with the proxy and with a reference server, in both protocols. connect returns a new client of
// the proxy.
func compareWithOneRedis(t *testing.T, connect func() *wire, conversations ...[]string) {
	t.Helper()
	reference := startRedis(t, 1)[0]
	for _, subscriber := range []*wire{connect(), connect(), dial(t, reference.Addr()), dial(t, reference.Addr())} {
		converse(t, subscriber, "SUBSCRIBE news; PSUBSCRIBE n*")
	}
	w, r := connect(), dial(t, reference.Addr())
	eventually(t, "both subscribers count", func() bool { return strings.HasSuffix(w.do("PUBSUB", "NUMSUB", "news"), ":2\r\n") })
	for _, protocol := range []string{"2", "3"} {
		w.do("HELLO", protocol)
		r.do("HELLO", protocol)
		for _, commands := range slices.Concat(conversations...) {
			expect(t, "RESP"+protocol+": "+commands, converse(t, w, commands), converse(t, r, commands))
		}
	}
}

func TestTransactionsOnOneNodeHaveCommandsForTheWholePool(t *testing.T) {
	t.Parallel()
	r := start(t, servers(startRedis(t, 1)...), loops(2))
	compareWithOneRedis(t, func() *wire { return dial(t, r.Addr()) }, oneNodeOnKeys, oneNodeOnServer, []string{
		"SET k v; SWAPDB 0 1; DBSIZE; MULTI; SWAPDB 0 1; GET k; DEL k; EXEC; SWAPDB 0 x",
	})
	w := dial(t, r.Addr())
	got := transact(t, w, "SET k v; INFO; INFO server; LASTSAVE; MEMORY DOCTOR; BGSAVE SCHEDULE")
	for _, want := range []string{"\r\n*6\r\n+OK\r\n", "\r\nconnected_clients:", "\r\ndb0:keys=1,", "\r\nringmain_version:", "Sam", "+Background saving"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
	expectBeginning(t, "BGREWRITEAOF", w.do("BGREWRITEAOF"), "+Background append only file rewriting")
}

// expectOwnKeysHidden compares a managed pool of one node with Redis, and checks that its server keeps the pool's records.
func expectOwnKeysHidden(t *testing.T, addr string, server addresser) {
	t.Helper()
	ownKeys := func() (n int) {
		direct := dial(t, server.Addr())
		for _, database := range []string{"0", "15"} {
			n += strings.Count(converse(t, direct, "SELECT "+database+"; KEYS *"), "__ringmain:")
		}
		return n
	}
	eventually(t, "the pool has stored its marker", func() bool { return ownKeys() > 0 })
	before := ownKeys()
	compareWithOneRedis(t, func() *wire { return dial(t, addr) }, oneNodeOnKeys, oneNodeOnServer)
	if after := ownKeys(); after < before {
		t.Errorf("%d of %d own keys are left", after, before)
	}
	w := dial(t, addr)
	got := transact(t, w, "SET k v; INFO keyspace; MEMORY STATS") + w.do("MEMORY", "STATS")
	if !strings.Contains(got, "\r\ndb0:keys=1,") || strings.Count(got, "keys.count\r\n:1\r\n") != 2 {
		t.Errorf("the counts of one key: %q", got)
	}
	expect(t, "SWAPDB", w.do("SWAPDB", "0", "1"), refused("swapdb")+"it would displace the records of a managed pool\r\n")
}

func TestTransactionsOnOneNodeSpareThePoolsOwnKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		list := startRedis(t, 1)
		expectOwnKeysHidden(t, startSole(t, mode, nodesAt(list...)).Addr(), list[0])
	})
	t.Run("with a replica", func(t *testing.T) {
		t.Parallel()
		withBothTopologies(t, func(t *testing.T, proxies proxyCount) {
			p := startReplicated(t, proxies, []int{2})
			primary, _ := p.pair(p.nodes[0])
			expectOwnKeysHidden(t, p.last().Addr(), primary)
		})
	})
}

func TestTransactionsOnOneNodeShowAnAccountOnlyItsKeys(t *testing.T) {
	t.Parallel()
	server := startRedis(t, 1)[0]
	mustDo(t, server, "MSET", "other", "v", "shoe", "v")
	r := startFrom(t, anyPorts+fmt.Sprintf("users: [{name: shop, password: secret-of-shop, access: admin, key_prefix: 'sho?:'}]\npools: {main: {nodes: ['%s']}}\n", server.Addr()))
	connect := func() *wire {
		w := dial(t, r.Addr())
		expect(t, "AUTH", w.do("AUTH", "shop", "secret-of-shop"), "+OK\r\n")
		return w
	}
	mustDo(t, server, "SET", "shop:k", "matches the prefix as a pattern")
	compareWithOneRedis(t, connect, oneNodeOnKeys)
	w := connect()
	for _, command := range []string{"FLUSHDB", "SWAPDB 0 1", "MEMORY STATS", "FT.SEARCH index *"} {
		expectBeginning(t, command, transact(t, w, command), "+OK\r\n-NOPERM ")
		expectBeginning(t, command, converse(t, w, command), "-NOPERM ")
	}
	if got := transact(t, w, "INFO"); !strings.Contains(got, "connected_clients:") || strings.Contains(got, "db0:") {
		t.Errorf("INFO: %q", got)
	}
}

func TestTransactionsOnOneNodeStayInThePoolsDatabase(t *testing.T) {
	t.Parallel()
	server := startRedis(t, 1)[0]
	mustDo(t, server, "SET", "other", "v")
	w := dial(t, start(t, servers(server), func(c *config.Config) { mainPool(c).Database = 3 }).Addr())
	expect(t, "the transaction", transact(t, w, "SET k v; DBSIZE; FLUSHALL; DBSIZE"), "+OK\r\n"+repeat(4, "+QUEUED\r\n")+"*4\r\n+OK\r\n:1\r\n+OK\r\n:0\r\n")
	expectBeginning(t, "SWAPDB", w.do("SWAPDB", "0", "3"), refused("swapdb")+"the pool has a `database` setting")
	expect(t, "the key in another database", dial(t, server.Addr()).do("GET", "other"), "$1\r\nv\r\n")
}

func TestTransactionOnOneEmbeddedServerHasInfo(t *testing.T) {
	t.Parallel()
	w := dial(t, startFrom(t, anyPorts+"pools: {main: {embedded: 1, near_cache: {keys: ['*']}}}\n").Addr())
	w.do("SET", "k", "v")
	if got := transact(t, w, "INFO keyspace; DBSIZE"); !strings.Contains(got, "\r\ndb0:keys=1,") || !strings.HasSuffix(got, "\r\n:1\r\n") {
		t.Errorf("%q", got)
	}
	expect(t, "a cached key", w.do("GET", "k")+w.do("GET", "k"), repeat(2, "$1\r\nv\r\n"))
	transact(t, w, "FLUSHDB")
	expect(t, "after the flush", w.do("GET", "k"), "$-1\r\n")
	expectBeginning(t, "SWAPDB", w.do("SWAPDB", "0", "1"), refused("swapdb")+"servers do not report it to near caches")
}

func TestCommandForTheDefaultPoolAbortsATransactionInAnotherPool(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 2)
	for _, split := range []bool{false, true} {
		w := dial(t, startFrom(t, anyPorts+fmt.Sprintf("pools:\n  main: {nodes: ['%s'], split_transactions: %[3]v}\n  other: {nodes: ['%[2]s'], split_transactions: %[3]v}\n"+
			"routes: [{pool: main}, {prefix: 'other:', pool: other}]\n", list[0].Addr(), list[1].Addr(), split)).Addr())
		w.do("SET", "other:kept", "v")
		transactions := []string{"FLUSHDB; DEL other:kept", "DEL other:kept; FLUSHDB"}
		if split {
			transactions = append(transactions, "SET k v; DEL other:kept; FLUSHDB")
		}
		for _, commands := range transactions {
			if got := transact(t, w, commands); !strings.HasSuffix(got, "+QUEUED\r\n-"+multi.ErrOtherPool+"\r\n") {
				t.Errorf("%s: %q", commands, got)
			}
		}
		expect(t, "in the default pool alone", transact(t, w, "SET k v; FLUSHDB"), "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n")
		expect(t, "the other pool's key", w.do("EXISTS", "other:kept"), ":1\r\n")
	}
}

func TestTransactionForAWholePoolIsDiscardedOnceThePoolHasGrown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(list[0]))
	storePlain(t, p.Addr())
	var open []*wire
	for _, commands := range []string{"MULTI; FLUSHALL", "MULTI; GET k; FLUSHALL", "WATCH a; MULTI; FLUSHALL", "WATCH b; MULTI; FLUSHALL", "WATCH c; MULTI; FLUSHALL"} {
		open = append(open, dial(t, p.Addr()))
		if got := converse(t, open[len(open)-1], commands); !strings.HasSuffix(got, "+QUEUED\r\n") {
			t.Fatalf("%s: %q", commands, got)
		}
	}
	p.beginMove(nodesAt(list...))
	w := dial(t, p.Addr())
	expect(t, "while keys are copied", transact(t, w, "DBSIZE"), fmt.Sprintf("+OK\r\n+QUEUED\r\n*1\r\n:%d\r\n", plainKeys))
	p.finishMove()
	for i, w := range open {
		if got := w.do("EXEC"); got != "-"+multi.ErrPoolChanged+"\r\n" && (i < 2 || got != "*-1\r\n") { // a watched key may have moved
			t.Errorf("transaction %d: %q", i, got)
		}
	}
	expectPlain(t, p.Addr(), list...)
	expectBeginning(t, "with two nodes", transact(t, w, "DBSIZE"), "+OK\r\n"+refused("dbsize")+"not within MULTI, because it also concerns other servers")
}

// countInTransactions keeps sending a transaction with a key and DBSIZE, which must count the keys of storePlain and that one. The
// result ends this, and waits for it.
func countInTransactions(t *testing.T, addr string, inFleet bool) (stop func()) {
	w, request := dial(t, addr), array("MULTI")+array("SET", "busy", "v")+array("DBSIZE")+array("DEL", "busy")+array("EXEC")
	want := fmt.Sprintf("+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n+OK\r\n:%d\r\n:1\r\n", plainKeys+1)
	ctx, cancel := context.WithCancel(t.Context())
	var sender sync.WaitGroup
	sender.Go(func() {
		for ctx.Err() == nil {
			got, err := "", w.write([]byte(request))
			for i := 0; i < 5 && err == nil; i++ {
				var reply string
				reply, err = w.receive()
				got += reply
			}
			// A fleet adds the new node before it removes the old one. And on a busy machine, a permit can expire.
			hasTwo := strings.Contains(got, multi.ErrPoolChanged) || strings.Contains(got, "also concerns other servers")
			if got != want && !(inFleet && (hasTwo || strings.Contains(got, "-CLUSTERDOWN "))) {
				t.Errorf("during the move: %q, %v", got, err)
				return
			}
			tier.Think()
		}
	})
	stop = func() {
		cancel()
		sender.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestTransactionForAWholePoolFollowsItsOnlyNodeToAnotherServer(t *testing.T) {
	tier.Variant(t, "further moves")
	t.Parallel()
	for name, startPool := range map[string]func(*testing.T, string, []string, ...string) *managedPool{"sole": startSole, "fleet": startManagedFleet} {
		t.Run(name, func(t *testing.T) {
			list := startRedis(t, 2)
			p := startPool(t, durablePool, []string{nodeAt("a", list[0], 1)})
			storePlain(t, p.Addr())
			w := dial(t, p.Addr())
			converse(t, w, "MULTI; DBSIZE; SET new v; DBSIZE")
			stop := countInTransactions(t, p.proxies[len(p.proxies)-1].Addr(), len(p.proxies) > 1)
			p.change([]string{nodeAt("b", list[1], 1)})
			stop()
			eventually(t, "the proxy has only the new node", func() bool { return strings.Contains(dial(t, p.Addr()).do("INFO", "pools"), ",servers=1,") })
			expect(t, "EXEC", w.do("EXEC"), fmt.Sprintf("*3\r\n:%d\r\n+OK\r\n:%d\r\n", plainKeys, plainKeys+1))
			expect(t, "the key on the new server", dial(t, list[1].Addr()).do("EXISTS", "new"), ":1\r\n")
		})
	}
}

func TestFlushInATransactionDuringAMoveLeavesNoCopy(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(list[0]))
	storePlain(t, p.Addr())
	p.beginMove(nodesAt(list...))
	w := dial(t, p.Addr())
	expect(t, "the flush", transact(t, w, "FLUSHALL"), "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n")
	p.finishMove()
	expect(t, "KEYS after the move", w.do("KEYS", "*"), "*0\r\n")
}

func TestScanContinuesInsideAndOutsideTransactions(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		p := startSole(t, mode, nodesAt(startRedis(t, 1)...))
		storePlain(t, p.Addr())
		w, seen := dial(t, p.Addr()), map[string]bool{}
		for page, cursor := 0, "0"; page == 0 || cursor != "0"; page++ {
			var text string
			if request := "SCAN " + cursor + " COUNT 100"; page%2 == 0 {
				text = strings.TrimPrefix(transact(t, w, request), "+OK\r\n+QUEUED\r\n*1\r\n")
			} else {
				text = converse(t, w, request)
			}
			reply, err := difftest.NewReader(strings.NewReader(text)).Read()
			if err != nil || len(reply.Elems) != 2 || page > plainKeys {
				t.Fatalf("page %d: %q, %v", page, clip(text), err)
			}
			cursor = reply.Elems[0].Text
			for _, key := range reply.Elems[1].Elems {
				seen[key.Text] = true
			}
		}
		expectEqual(t, "the keys", len(seen), plainKeys)
	})
}

func TestCommandsThatOneNodeRefusesWithinMULTIGiveTheTrueReason(t *testing.T) {
	t.Parallel()
	w := dial(t, start(t, servers(startRedis(t, 1)...), func(c *config.Config) { mainPool(c).AllowConfigSet = true }).Addr())
	for commands, reason := range map[string]string{
		"SELECT 1": "state of the connection", "SUBSCRIBE c": "state of the connection", "CLIENT TRACKING ON": "state of the connection",
		"CLIENT LIST": "clients of the proxy", "CLIENT UNBLOCK 1": "clients of the proxy", "CONFIG RESETSTAT": "clients of the proxy",
		"CONFIG SET maxmemory-samples 7": "reads the settings", "RINGMAIN.UNLOCK k token": "`locks`", "SAVE": "block a shared server",
		"SORT l BY *": "reserved for the proxy",
	} {
		if got := transact(t, w, commands); !strings.Contains(got, reason) || !strings.HasSuffix(got, "-"+multi.ErrAbort+"\r\n") {
			t.Errorf("%s: %q, want %q in it", commands, got, reason)
		}
	}
}
