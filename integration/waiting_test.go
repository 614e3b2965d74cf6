package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
	"ringmain/internal/testkit/tier"
)

// waitsFor gives the pool on_node_down: wait.
func waitsFor(d time.Duration) option {
	return func(c *config.Config) {
		mainPool(c).OnNodeDown = "wait"
		mainPool(c).Timeouts.Wait = config.Duration(d)
	}
}

// soleFile is the beginning of the configuration of a sole proxy.
const soleFile = "listeners: ['127.0.0.1:0']\nloops: 2\ntopology: {sole_proxy: true}\n"

// blockingKind is a command that waits at a key, the command that ends the wait, and a part of the reply. K stands for the key.
type blockingKind struct{ prepare, wait, feed, want string }

var blockingKinds = []blockingKind{
	{"", "BLPOP K 0", "RPUSH K job", "job"},
	{"", "BRPOP K {K}other 3600", "RPUSH K job", "job"},
	{"", "BLMOVE K {K}active LEFT RIGHT 0", "RPUSH K job", "job"},
	{"", "BRPOPLPUSH K {K}active 3600", "RPUSH K job", "job"},
	{"", "BLMPOP 3600 1 K LEFT", "RPUSH K job", "job"},
	{"", "BZPOPMIN K 0", "ZADD K 1 job", "job"},
	{"", "BZPOPMAX K 3600", "ZADD K 1 job", "job"},
	{"", "BZMPOP 0 1 K MIN", "ZADD K 1 job", "job"},
	{"XADD K * f old", "XREAD BLOCK 0 STREAMS K $", "XADD K * f job", "job"},
	{"XGROUP CREATE K g $ MKSTREAM", "XREADGROUP GROUP g c BLOCK 3600000 STREAMS K >", "XADD K * f job", "job"},
}

// withKey returns the arguments of a command of a blockingKind.
func withKey(command, key string) []string {
	args := strings.Fields(command)
	for i, arg := range args {
		if arg == "K" || strings.HasPrefix(arg, "{K}") {
			args[i] = strings.Replace(arg, "K", key, 1)
		}
	}
	return args
}

// worker is a client in a blocking command, with a PING behind it.
type worker struct {
	*wire
	kind blockingKind
	key  string
}

// startWorkers starts copies of each blockingKind, with keys of their own, in both protocols and some with CLIENT TRACKING.
func startWorkers(t *testing.T, addr string, copies int) (workers []worker) {
	t.Helper()
	for i := range copies * len(blockingKinds) {
		w := worker{dial(t, addr), blockingKinds[i/copies], fmt.Sprint("queue", i)}
		if i%2 == 1 {
			w.do("HELLO", "3")
		}
		if i%4 == 3 {
			expect(t, "CLIENT TRACKING", w.do("CLIENT", "TRACKING", "ON"), "+OK\r\n")
		}
		if w.kind.prepare != "" {
			w.do(withKey(w.kind.prepare, w.key)...)
		}
		workers = append(workers, w)
	}
	return workers
}

func (w worker) block() { w.send(array(withKey(w.kind.wait, w.key)...) + array("PING")) }

// reply returns the next reply that is not a push.
func (w worker) reply() string {
	for {
		if got := w.next(); got[0] != '>' {
			return got
		}
	}
}

// feedWorkers checks that each worker gets its job, and then the reply to its PING.
func feedWorkers(t *testing.T, addr string, workers []worker) {
	t.Helper()
	producer := dial(t, addr)
	for _, w := range workers {
		eventually(t, "the job is accepted", func() bool { return producer.do(withKey(w.kind.feed, w.key)...)[0] != '-' })
		if got := w.reply(); !strings.Contains(got, w.kind.want) || strings.Contains(got, "old") {
			t.Errorf("%s returns %q", w.kind.wait, got)
		}
		expect(t, "the PING after "+w.kind.wait, w.reply(), "+PONG\r\n")
	}
}

// awaitBlocked waits until the proxy counts n blocked clients.
func awaitBlocked(t *testing.T, addr string, n int) {
	t.Helper()
	w := dial(t, addr)
	eventually(t, "the clients are blocked", func() bool {
		return strings.Contains(w.do("INFO", "clients"), fmt.Sprintf("blocked_clients:%d\r", n))
	})
}

// crash kills the only server of a proxy, and waits until the proxy has noticed.
func crash(t *testing.T, proxy *ringmain, server *redistest.Server) {
	t.Helper()
	server.Kill()
	w := dial(t, proxy.addr)
	eventually(t, "the server is down", func() bool {
		state, _ := nodeState(w.do("INFO", "servers"), "a")
		return state == "down"
	})
}

func TestBlockedClientsFollowTheirKeysInAMove(t *testing.T) {
	starts := map[string]func(*testing.T, string, []string, ...string) *managedPool{"sole": startSole, "fleet": startManagedFleet}
	for name, startPool := range starts {
		t.Run(name, func(t *testing.T) {
			if name == "fleet" {
				tier.Long(t)
			}
			list := startRedis(t, 4)
			var nodes []string
			for i, s := range list {
				nodes = append(nodes, nodeAt(nodeName(i), s, 1))
			}
			p := startPool(t, durablePool, nodes[:3])
			workers := startWorkers(t, p.Addr(), 4)
			for _, w := range workers {
				w.block()
			}
			allBlocked := func() bool { return blockedOn(t, list) == len(workers) }
			eventually(t, "the workers are blocked", allBlocked)
			p.change(nodes)
			eventually(t, "they are blocked again", allBlocked)
			if blockedOn(t, list[3:]) == 0 {
				t.Fatal("no queue has moved")
			}
			p.change(nodes[1:])
			feedWorkers(t, p.Addr(), workers)
		})
	}
}

func TestBlockedClientsGoOnWhenTheirServerIsDrainedAndReturns(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Foreign)
	list := startRedis(t, 3)
	p := startSole(t, cachePool, []string{nodeAt("a", list[0], 1), nodeAt("b", list[1], 1), nodeAt("c", list[2], 1)})
	workers := startWorkers(t, p.Addr(), 2)
	for _, w := range workers {
		w.block()
	}
	eventually(t, "the workers are blocked", func() bool { return blockedOn(t, list) == len(workers) })
	p.prints("", "drain", "a")
	eventually(t, "they are blocked on the others", func() bool { return blockedOn(t, list[1:]) == len(workers) })
	p.prints("", "undrain", "a")
	feedWorkers(t, p.Addr(), workers)
}

func TestBlockingCommandsWaitForAServerThatIsDown(t *testing.T) {
	server := startRedis(t, 1, "appendonly", "yes", "appendfsync", "always")[0]
	proxy := start(t, servers(server), healthChecks(50*time.Millisecond))
	workers := startWorkers(t, proxy.addr, 2)
	crash(t, proxy, server)
	for _, w := range workers {
		w.block()
	}

	short, unblocked, leaving, admin := dial(t, proxy.addr), dial(t, proxy.addr), dial(t, proxy.addr), dial(t, proxy.addr)
	expect(t, "a timeout during the outage", short.do("BLMOVE", "a", "b", "LEFT", "LEFT", "0.05"), "*-1\r\n")
	short.do("HELLO", "3")
	expect(t, "the same in RESP3", short.do("XREAD", "BLOCK", "50", "STREAMS", "s", "$"), "_\r\n")
	id := strings.Trim(unblocked.do("CLIENT", "ID"), ":\r\n")
	for reason, want := range map[string]string{"TIMEOUT": "*-1\r\n", "ERROR": "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"} {
		unblocked.command("BLPOP", "list", "0")
		awaitBlocked(t, proxy.addr, len(workers)+1)
		expect(t, "CLIENT UNBLOCK", admin.do("CLIENT", "UNBLOCK", id, reason), ":1\r\n")
		expect(t, "BLPOP", unblocked.next(), want)
	}
	leaving.command("BLPOP", "list", "0")
	awaitBlocked(t, proxy.addr, len(workers)+1)
	leaving.Close()
	awaitBlocked(t, proxy.addr, len(workers))

	succeed(t, server.Restart())
	feedWorkers(t, proxy.addr, workers)
	expectReplies(t, admin, [2]string{"RPUSH list x", ":1"}, [2]string{"LLEN list", ":1"})
}

func TestCrashClosesOnlyTheBlockedClientsThatMayHaveLostAnElement(t *testing.T) {
	tier.Needs(t, tier.Race)
	server := startRedis(t, 1)[0]
	proxy := start(t, servers(server), healthChecks(50*time.Millisecond))
	popping, reading, late := dial(t, proxy.addr), dial(t, proxy.addr), dial(t, proxy.addr)
	popping.send(array("PING") + array("BLPOP", "list", "0"))
	reading.command("XREAD", "BLOCK", "0", "STREAMS", "stream", "$")
	eventually(t, "the clients are blocked", func() bool { return blockedOn(t, []*redistest.Server{server}) == 2 })
	crash(t, proxy, server)
	expect(t, "all that the client of BLPOP gets", popping.rest(), "+PONG\r\n")
	late.command("XREAD", "BLOCK", "0", "STREAMS", "stream", "$")
	awaitBlocked(t, proxy.addr, 2)

	succeed(t, server.Restart())
	execute(t, server, "XADD", "stream", "*", "f", "first") // before the proxy uses the server again
	for _, w := range []*wire{reading, late} {
		if got := w.next(); !strings.Contains(got, "first") {
			t.Errorf("XREAD returns %q", got)
		}
	}
}

func TestBlockedClientOutlastsTheDemotionOfItsServer(t *testing.T) {
	tier.Needs(t, tier.Race)
	list := startRedis(t, 2)
	proxy := start(t, servers(list[0]))
	w := dial(t, proxy.addr)
	w.command("BLPOP", "list", "0")
	eventually(t, "the client is blocked", func() bool { return blockedOn(t, list) == 1 })
	execute(t, list[0], "REPLICAOF", "127.0.0.1", list[1].Port())
	eventually(t, "the replica has refused the command", func() bool {
		return strings.Contains(execute(t, list[0], "INFO", "errorstats").(string), "READONLY")
	})
	execute(t, list[0], "REPLICAOF", "NO", "ONE")
	execute(t, list[0], "RPUSH", "list", "job")
	expect(t, "BLPOP", w.next(), array("list", "job"))
}

func TestCommandsWaitForTheirServer(t *testing.T) {
	list := startRedis(t, 2, "appendonly", "yes", "appendfsync", "always")
	proxy := start(t, servers(list...), healthChecks(50*time.Millisecond), waitsFor(time.Hour))
	here, there := keyOnServer(t, proxy, list[0]), keyOnServer(t, proxy, list[1])
	own := "{" + here + "}"
	crash(t, proxy, list[0])
	pipelines := map[string]string{
		"GET " + here + "\r\nGET " + there:                          "$1\r\nv\r\n$1\r\nv\r\n",
		"INCR " + own + "a\r\nINCR " + own + "a":                    ":1\r\n:2\r\n",
		"MGET " + here + " " + there:                                array("v", "v"),
		"MSET " + own + "b 1 {" + there + "}b 2":                    "+OK\r\n",
		"MULTI\r\nINCR " + own + "c\r\nEXEC":                        "+OK\r\n+QUEUED\r\n*1\r\n:1\r\n",
		"WATCH " + here + "\r\nMULTI\r\nINCR " + own + "d\r\nEXEC":  "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n",
		"EVAL \"return redis.call('INCR',KEYS[1])\" 1 " + own + "e": ":1\r\n",
		"KEYS " + here:       array(here),
		"SELECT 1\r\nDBSIZE": "+OK\r\n:0\r\n",
		strings.TrimSpace(array(append([]string{"EXISTS", here}, many()...)...)): ":1\r\n",
	}
	clients := map[string]*wire{}
	for pipeline := range pipelines {
		clients[pipeline] = dial(t, proxy.addr)
		clients[pipeline].send(pipeline + "\r\nQUIT\r\n")
	}
	leaving, other := dial(t, proxy.addr), dial(t, proxy.addr)
	leaving.do("CLIENT", "SETNAME", "leaving")
	leaving.command("SET", own+"left", "1")
	leaving.Close()
	eventually(t, "the client has left", func() bool { return !strings.Contains(other.do("CLIENT", "LIST"), "leaving") })
	expect(t, "a key of the other server", other.do("GET", there), "$1\r\nv\r\n")

	succeed(t, list[0].Restart())
	for pipeline, want := range pipelines {
		expect(t, clip(pipeline), clients[pipeline].rest(), want+"+OK\r\n")
	}
	expect(t, "the key of the client that has left", other.do("EXISTS", own+"left"), ":0\r\n")
}

// many returns so many missing keys that a request with them is processed in slices.
func many() (keys []string) {
	for i := range 20_000 {
		keys = append(keys, fmt.Sprint("missing", i))
	}
	return keys
}

func TestClientIsDisconnectedWhenItHasWaitedForTooLong(t *testing.T) {
	server := startRedis(t, 1)[0]
	proxy := start(t, servers(server), healthChecks(50*time.Millisecond), waitsFor(50*time.Millisecond))
	crash(t, proxy, server)
	w := dial(t, proxy.addr)
	w.send("PING\r\nSET k v\r\nPING\r\n")
	expect(t, "all that the client gets", w.rest(), "+PONG\r\n")
	if !proxy.log.contains("client disconnected", "timeouts.wait") {
		t.Error("the log does not say why")
	}
}

func TestReadUnderWayIsSentAgainButAWriteClosesTheConnection(t *testing.T) {
	list := startRedis(t, 2, "appendonly", "yes", "appendfsync", "always")
	proxy := start(t, servers(list...), requestTimeout(time.Minute), probeTimeout(time.Minute), waitsFor(time.Hour))
	here, there := keyOnServer(t, proxy, list[0]), keyOnServer(t, proxy, list[1])
	succeed(t, list[0].Stop())
	reader, writer := dial(t, proxy.addr), dial(t, proxy.addr)
	reader.do("GET", there) // so that the proxy expects small replies, and sends whole pipelines
	reader.send("GET " + here + "\r\nINCR {" + there + "}r\r\nMGET " + there + " " + here + "\r\nQUIT\r\n")
	writer.send("PING\r\nAPPEND " + here + " x\r\nINCR {" + there + "}w\r\n")
	eventually(t, "the pipelines are under way", func() bool { return execute(t, list[1], "EXISTS", "{"+there+"}r", "{"+there+"}w") == int64(2) })
	list[0].Kill()
	expect(t, "all that the writer gets", writer.rest(), "+PONG\r\n")
	succeed(t, list[0].Restart())
	expect(t, "the reader", reader.rest(), "$1\r\nv\r\n:1\r\n"+array("v", "v")+"+OK\r\n")
	if !proxy.log.contains("client disconnected", "UNCERTAIN") {
		t.Error("the log does not say why")
	}
}

func TestReloadChangesBetweenFailAndWait(t *testing.T) {
	tier.Needs(t, tier.Race)
	server := startRedis(t, 1, "appendonly", "yes", "appendfsync", "always")[0]
	file := func(rule string) string {
		return fmt.Sprintf(soleFile+"pools: {main: {managed: true, on_node_down: %s, "+
			"health: {interval: 50ms, hold: 50ms}, nodes: [{name: a, address: %q}]}}", rule, server.Addr())
	}
	r := startReloadable(t, file("fail"))
	reload := func(rule string) {
		r.text = file(rule)
		r.apply(false)
	}
	w := dial(t, r.addr)
	eventually(t, "the pool is served", func() bool { return w.do("SET", "k", "v") == "+OK\r\n" })
	server.Kill()
	eventually(t, "commands fail", func() bool { return strings.HasPrefix(w.do("GET", "k"), "-CLUSTERDOWN ") })
	reload("wait")
	w.command("GET", "k")
	succeed(t, server.Restart())
	expect(t, "GET", w.next(), "$1\r\nv\r\n")
	server.Kill()
	w.command("GET", "k")
	reload("fail")
	if got := w.next(); !strings.HasPrefix(got, "-CLUSTERDOWN ") {
		t.Errorf("GET returns %q", got)
	}
}

func TestBlockedClientsKeepTheirTurnIfTheirKeysStay(t *testing.T) {
	t.Run("reload", func(t *testing.T) {
		list := startRedis(t, 2)
		first := fmt.Sprintf("{name: a, address: %q}", list[0].Addr())
		r := startReloadable(t, soleFile+"pools: {main: {nodes: ["+first+"]}}")
		expectTurnsKept(t, r.addr, list, func() {
			r.text = fmt.Sprintf(soleFile+"pools: {main: {nodes: [%s, {name: b, address: %q}]}}", first, list[1].Addr())
			r.apply(false)
		})
	})
	inBothModes(t, func(t *testing.T, mode string) {
		list := startRedis(t, 3)
		nodes := []string{nodeAt("a", list[0], 1), nodeAt("c", list[2], 1)}
		p := startSole(t, mode, nodes)
		expectTurnsKept(t, p.Addr(), list, func() { p.change(append(nodes, nodeAt("b", list[1], 1))) })
	})
	t.Run("move", func(t *testing.T) {
		list := startRedis(t, 3)
		p := startSole(t, durablePool, []string{nodeAt("a", list[0], 1), nodeAt("b", list[1], 1), nodeAt("c", list[2], 1)})
		p.prints("", "drain", "b")
		expectTurnsKept(t, p.Addr(), list, func() { p.prints("", "undrain", "b") })
	})
}

// expectTurnsKept blocks clients, and calls change, which must move keys from the first server to the second. The clients that stay
// on the first must keep their connections to it.
func expectTurnsKept(t *testing.T, addr string, list []*redistest.Server, change func()) {
	t.Helper()
	const queues = 40
	for i := range queues {
		dial(t, addr).command("BLPOP", fmt.Sprint("queue", i), "0")
	}
	eventually(t, "the clients are blocked", func() bool { return blockedOn(t, list) == queues })
	before := blockedIDs(t, list[0])
	change()
	eventually(t, "some have moved", func() bool { return blockedOn(t, list[1:2]) > 0 && blockedOn(t, list) == queues })
	after := blockedIDs(t, list[0])
	if len(after) == 0 || slices.ContainsFunc(after, func(id string) bool { return !slices.Contains(before, id) }) {
		t.Errorf("the blocked connections were %v, and are %v", before, after)
	}
}

// blockedIDs returns the ids of the blocked connections of a server.
func blockedIDs(t *testing.T, s *redistest.Server) (ids []string) {
	for line := range strings.Lines(execute(t, s, "CLIENT", "LIST").(string)) {
		if strings.Contains(line, " flags=b ") {
			ids = append(ids, strings.Fields(line)[0])
		}
	}
	return ids
}

// expectWaiting sends commands on a key while its server is down, calls restore, and checks their replies. The key has the value v.
func expectWaiting(t *testing.T, addr, key string, restore func()) {
	t.Helper()
	own := "{" + key + "}"
	reader, writer, popper := dial(t, addr), dial(t, addr), dial(t, addr)
	reader.command("GET", key)
	writer.command("EVAL", "return redis.call('RPUSH', KEYS[1], 'job')", "1", own+"list")
	popper.command("BLPOP", own+"list", "0")
	awaitBlocked(t, addr, 1)
	restore()
	expect(t, "GET", reader.next(), "$1\r\nv\r\n")
	expect(t, "EVAL", writer.next(), ":1\r\n")
	expect(t, "BLPOP", popper.next(), array(own+"list", "job"))
}

func TestCommandsWaitWhileTheirServerLoadsItsData(t *testing.T) {
	tier.Long(t)
	server := startRedis(t, 1, "key-load-delay", "500", "loading-process-events-interval-bytes", "1024")[0]
	proxy := start(t, servers(server), healthChecks(50*time.Millisecond), waitsFor(time.Hour))
	unchecked := start(t, servers(server), waitsFor(time.Hour), func(c *config.Config) { mainPool(c).Health.Fall = 1000 })
	storePlain(t, proxy.addr)
	key := keyOnServer(t, proxy, server)
	execute(t, server, "SAVE")
	crash(t, proxy, server)
	expectWaiting(t, proxy.addr, key, func() { succeed(t, server.Restart()) })

	// The server can be back before the health checks have marked it as down.
	server.Kill()
	w := dial(t, unchecked.addr)
	eventually(t, "the connection is lost", func() bool {
		return strings.Contains(w.do("RINGMAIN", "EXPLAIN", "GET", key), "so the command waits for")
	})
	expectWaiting(t, unchecked.addr, key, func() { succeed(t, server.Restart()) })
}

func TestCommandsWaitForTheNextPrimary(t *testing.T) {
	list := startRedis(t, 3)
	sentinel := sentineltest.NewFake(t)
	sentinel.SetPrimary("one", list[0].Addr(), 1, false)
	sentinel.SetPrimary("two", list[2].Addr(), 1, false)
	cfg := parse(t, sentinelPool([]string{sentinel.Address}))
	waitsFor(time.Hour)(cfg)
	proxy := serve(t, cfg)
	key := keyOnServer(t, proxy, list[0])
	execute(t, list[1], "SET", key, "v")
	crash(t, proxy, list[0])
	expectWaiting(t, proxy.addr, key, func() { sentinel.SetPrimary("one", list[1].Addr(), 2, true) })
}

func TestCommandsWaitForANodeOfARedisCluster(t *testing.T) {
	tier.Long(t)
	c := startNodes(t, 3, 0)
	proxy := start(t, servers(c.nodes[0]), inCluster, healthChecks(50*time.Millisecond), waitsFor(time.Hour))
	node := c.nodes[1]
	const key = "key"
	c.moveTo(t, key, 1)
	eventually(t, "the key is written", func() bool { return dial(t, proxy.addr).do("SET", key, "v") == "+OK\r\n" })
	execute(t, node, "SAVE")
	node.Kill()
	w := dial(t, proxy.addr)
	eventually(t, "the node is down", func() bool { return strings.Contains(w.do("INFO", "servers"), "state=down") })
	expectWaiting(t, proxy.addr, key, func() { succeed(t, node.Restart()) })
}

func TestFleetCanMixFailAndWait(t *testing.T) {
	tier.Long(t)
	list := startRedis(t, 3, "appendonly", "yes", "appendfsync", "always")
	nodes := []string{nodeAt("a", list[0], 1), nodeAt("b", list[1], 1), nodeAt("c", list[2], 1)}
	p := startManagedFleet(t, durablePool, nodes)
	waiting, failing := p.proxies[1], dial(t, p.Addr())
	waiting.settings = p.lines([]string{"on_node_down: wait", unhurried})
	waiting.edit(nodes)
	waiting.prints("reloaded", "reload")
	key := keyOnServer(t, &ringmain{addr: p.Addr()}, list[0])
	list[0].Kill()
	eventually(t, "one proxy returns errors", func() bool { return strings.HasPrefix(failing.do("GET", key), "-CLUSTERDOWN ") })
	w := dial(t, waiting.Addr())
	eventually(t, "the other one has noticed", func() bool {
		return strings.Contains(w.do("RINGMAIN", "EXPLAIN", "GET", key), "so the command waits for")
	})
	expectWaiting(t, waiting.Addr(), key, func() { succeed(t, list[0].Restart()) })
}

func TestNoKindOfCommandReportsAnOutageInAPoolThatWaits(t *testing.T) {
	server := startRedis(t, 1)[0]
	proxy := start(t, servers(server), healthChecks(50*time.Millisecond), waitsFor(200*time.Millisecond))
	crash(t, proxy, server)
	pipelines := []string{
		"SELECT 1", "CONFIG GET maxmemory", "SUBSCRIBE c", "PSUBSCRIBE c*", "SSUBSCRIBE c", "PUBLISH c m", "PUBSUB CHANNELS", "PUBSUB NUMSUB c",
		"SCAN 0", "RANDOMKEY", "DBSIZE", "FLUSHALL", "INFO", "TIME", "WAIT 0 0", "WATCH k", "SCRIPT LOAD return", "SCRIPT EXISTS a",
		"SCRIPT FLUSH", "EVAL return 0", "FCALL f 1 k", "FUNCTION LIST", "FUNCTION FLUSH", "MODULE.COMMAND k", "OBJECT ENCODING k",
		"MULTI\r\nSET k v\r\nEXEC", "MULTI\r\nMODULE.COMMAND k\r\nEXEC", "MULTI\r\nPUBLISH c m\r\nEXEC", "MULTI\r\nSELECT 1\r\nEXEC",
		"MULTI\r\nFCALL f 1 k\r\nEXEC", "HELLO 3\r\nCLIENT TRACKING ON\r\nGET k", "CLIENT REPLY SKIP\r\nSET k v",
	}
	var clients []*wire
	for _, pipeline := range pipelines {
		w := dial(t, proxy.addr)
		w.send(pipeline + "\r\nQUIT\r\n")
		clients = append(clients, w)
	}
	for i, w := range clients {
		if got := w.rest(); strings.Contains(got, "CLUSTERDOWN") || strings.Contains(got, "UNCERTAIN") {
			t.Errorf("%q returns %q", pipelines[i], got)
		}
	}
}

func TestWaitingCommandsStayWithinTheMemoryLimit(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	server := startRedis(t, 1)[0]
	small := func(c *config.Config) {
		c.Limits.Memory = 64 << 20
		c.Limits.Request = 16 << 20
		c.Limits.ClientOutput = 16 << 20
		c.Limits.NodeQueue = 16 << 20
	}
	proxy := start(t, servers(server), healthChecks(50*time.Millisecond), waitsFor(time.Hour), small)
	crash(t, proxy, server)
	modest := dial(t, proxy.addr)
	modest.command("SET", "k", "v")
	request := []byte(array("SET", "large", repeat(512<<10, "x")))
	writers := make([]*wire, 256) // together, they send twice the limit
	for i := range writers {
		writers[i] = dial(t, proxy.addr)
		succeed(t, writers[i].write(request))
	}
	expect(t, "PING", dial(t, proxy.addr).do("PING"), "+PONG\r\n")
	succeed(t, server.Restart())
	expect(t, "the small command", modest.next(), "+OK\r\n")
	for _, w := range writers {
		expect(t, "a large command", w.next(), "+OK\r\n")
	}
	if proxy.log.contains("client cut off") {
		t.Error("a client is cut off, although its request could stay unread")
	}
}
