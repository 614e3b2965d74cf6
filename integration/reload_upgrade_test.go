//go:build linux

package integration

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// persistentClient sends pipelines without a pause. When an upgrade ends its connection, it connects again.
type persistentClient struct {
	steadyClient
	address     string
	password    *atomic.Pointer[string]
	pipelines   int
	connections int
}

// run returns nil when end is true. In an upgrade, the old process may answer only the first commands of a pipeline. It
// must not execute the others, so the client always knows the values of its keys.
func (c *persistentClient) run(end *atomic.Bool) error {
	for n := 1; !end.Load(); n++ {
		tier.Think()
		if c.conn == nil {
			c.connections++
			if err := c.connect(); err != nil {
				return err
			}
		}
		switch err := c.round(n); {
		case errors.Is(err, io.EOF):
			_ = c.conn.Close()
			c.conn = nil
		case err != nil:
			return fmt.Errorf("client %d, pipeline %d: %w", c.id, n, err)
		default:
			c.pipelines++
		}
	}
	return nil
}

func (c *persistentClient) connect() error {
	conn, err := net.DialTimeout("tcp", c.address, testTimeout)
	if err != nil {
		return err
	}
	c.conn = &wire{stream: conn.(*net.TCPConn)}
	for {
		password := c.password.Load()
		if err := c.conn.write([]byte(array("AUTH", "worker", *password))); err != nil {
			return err
		}
		switch reply, err := c.conn.receive(); {
		case reply == "+OK\r\n":
			return nil
		case err != nil || password == c.password.Load():
			return fmt.Errorf("client %d: AUTH returned %q, %v", c.id, reply, err)
		}
	}
}

// persistentLoad runs persistentClients, all as the user worker.
type persistentLoad struct {
	clients  []*persistentClient
	password atomic.Pointer[string] // of the user
	end      atomic.Bool
	stop     func() // more calls do nothing
}

func startPersistentLoad(t *testing.T, address, password string, clients int) *persistentLoad {
	t.Helper()
	l := &persistentLoad{}
	l.password.Store(&password)
	var work sync.WaitGroup
	for id := range clients {
		c := &persistentClient{steadyClient: steadyClient{id: id}, address: address, password: &l.password}
		l.clients = append(l.clients, c)
		work.Go(func() {
			if err := c.run(&l.end); err != nil {
				t.Error(err)
			}
		})
	}
	l.stop = sync.OnceFunc(func() {
		l.end.Store(true)
		work.Wait()
		for _, c := range l.clients {
			if c.conn != nil {
				_ = c.conn.Close()
			}
		}
	})
	t.Cleanup(l.stop)
	return l
}

// counts returns how many pipelines were answered, and how many connections the clients needed. The clients must have
// stopped.
func (l *persistentLoad) counts() (pipelines, connections int) {
	for _, c := range l.clients {
		pipelines, connections = pipelines+c.pipelines, connections+c.connections
	}
	return pipelines, connections
}

// operate runs a command of Ringmain with the configuration of the process.
func (u *upgradable) operate(t *testing.T, args ...string) error {
	t.Helper()
	path, err := binary()
	succeed(t, err)
	out, err := exec.Command(path, append(args, "--config", filepath.Join(u.Dir(), "config.yaml"))...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%v: %w\n%s", args, err, out)
	}
	return nil
}

// write replaces the configuration file.
func (u *upgradable) write(t *testing.T, text string) {
	t.Helper()
	succeed(t, os.WriteFile(filepath.Join(u.Dir(), "config.yaml"), []byte(text), 0o600))
}

// metric returns the value of a metric without labels.
func (u *upgradable) metric(t *testing.T, name string) float64 {
	t.Helper()
	m := regexp.MustCompile("(?m)^" + name + " (.*)$").FindStringSubmatch(u.get(t, "/metrics"))
	if m == nil {
		t.Fatalf("%s is missing", name)
	}
	value, err := strconv.ParseFloat(m[1], 64)
	succeed(t, err)
	return value
}

// Clients notice nothing of reloads and upgrades, except that upgrades end connections and that moved keys are missing.
// Afterwards, the process uses no more files and goroutines than at its start, and little more memory.
func TestClientsWorkDuringReloadsAndUpgrades(t *testing.T) {
	tier.Long(t)
	clients, reloads, upgrades, duration := 20, 10, 2, time.Duration(0)
	if torture() {
		clients, reloads, upgrades, duration = 200, 100, 10, 10*time.Minute
	}
	redis := startRedis(t, 5)
	collectExactly(t)
	u := startUpgradable(t, fmt.Sprintf("pools: {main: {nodes: %s}}\n", listNodes(redis[:2])))
	now := newReloadedConfig(u.Addr(), fmt.Sprintf("{address: '%s', token_file: token}", u.admin), redis)
	apply := func() {
		t.Helper()
		u.write(t, now.String())
		succeed(t, u.operate(t, "clean", "main", "--yes"))
		succeed(t, u.operate(t, "reload"))
	}
	apply()
	files, goroutines := u.uses(t)
	memory := statusKiB(t, u.pid, "VmRSS")
	load := startPersistentLoad(t, u.Addr(), now.passwords[0], clients)
	rng := rand.New(rand.NewPCG(2, tier.FirstSeed(t)))
	step, upgraded := 0, 0
	for began := time.Now(); (step < reloads || time.Since(began) < duration) && !t.Failed(); step++ {
		if step%7 == 6 {
			for _, text := range now.invalid() {
				u.write(t, text)
				if u.operate(t, "reload") == nil {
					t.Errorf("accepted:\n%s", text)
				}
			}
			u.write(t, now.String())
		}
		now = now.changed(t, rng, redis, step+1)
		apply()
		load.password.Store(&now.passwords[0])
		// The upgrades are spread evenly over the first half of the reloads, so that the last process does the other half.
		if due := 2 * float64(step+1) / float64(reloads); upgraded < upgrades && due*float64(upgrades) >= float64(upgraded+1) {
			upgraded++
			u.upgrade(t)
		}
	}
	for _, hash := range []string{"murmur", "crc32a", "murmur", "crc32a"} { // the later versions get the server numbers of the earlier ones
		now.settings = "    hash: " + hash + "\n"
		apply()
	}
	load.stop()
	pipelines, connections := load.counts()
	t.Logf("%d reloads, %d upgrades, %d pipelines, %d connections", step, upgraded, pipelines, connections)
	if upgraded < upgrades || pipelines < clients {
		t.Errorf("only %d upgrades and %d pipelines", upgraded, pipelines)
	}
	spare := 8 * len(redis) // there may be more servers than at the start
	u.expectUsesAtMost(t, files+spare, goroutines+spare)
	expectMemoryBack(t, u.pid, memory)
	w := dial(t, u.Addr())
	expect(t, "AUTH", w.do("AUTH", "worker", now.passwords[0]), "+OK\r\n")
	u.expectReloadsLeakNothing(t, w, now.String(), redis[0])
}

// uses returns the number of open files and goroutines. The metric process_open_fds is cached, so it can be from before a reload.
func (u *upgradable) uses(t *testing.T) (files, goroutines int) {
	t.Helper()
	return descriptors(t, u.pid), int(u.metric(t, "go_goroutines"))
}

// expectUsesAtMost waits until the process uses no more files and goroutines than these.
func (u *upgradable) expectUsesAtMost(t *testing.T, files, goroutines int) {
	t.Helper()
	var f, g int
	if !happens(testTimeout, func() bool { f, g = u.uses(t); return f <= files && g <= goroutines }) {
		t.Fatalf("the process uses %d files and %d goroutines, want at most %d and %d", f, g, files, goroutines)
	}
}

// expectReloadsLeakNothing makes the process replace, add and remove pools again and again. Afterwards, it must use no more
// files, goroutines and heap than after the first few of these reloads. text is its configuration, and must end with the pool
// main. The other pools use databases of the server. w is a client of the process.
func (u *upgradable) expectReloadsLeakNothing(t *testing.T, w *wire, text string, server *redistest.Server) {
	t.Helper()
	const pools = 12
	u.expectNoGrowth(t, w, 4, 16, 1<<20, func(step int) string {
		more, routes := "", "routes: [{pool: main}"
		for i := range pools {
			name := fmt.Sprint("replaced", i)
			if i%2 == 1 {
				name = fmt.Sprint("added", i, "-", step%2)
			}
			more += fmt.Sprintf("  %s: {database: %d, hash: %s, nodes: ['%s']}\n", name, 1+i, []string{"md5", "murmur"}[step%2], server.Addr())
			routes += fmt.Sprintf(", {prefix: '%s:', pool: %s}", name, name)
		}
		return text + more + routes + "]\n"
	}, func() bool { // both loops have connected to each pool
		list := fmt.Sprint(mustDo(t, server, "CLIENT", "LIST"))
		return strings.Count(list, " db=")-strings.Count(list, " db=0 ") >= 2*pools
	})
}

// expectNoGrowth reloads the configurations text(0), text(1) and so on: first a few, and then more. After those, the process must use
// no more files and goroutines than after the first few, and not grow by spareHeap bytes twice. Before it measures, it waits for settled,
// because a reload does not wait for new connections. w is a client of the process.
func (u *upgradable) expectNoGrowth(t *testing.T, w *wire, few, more int, spareHeap float64, text func(step int) string, settled func() bool) {
	t.Helper()
	const spare = 8
	step := 0
	reloadTimes := func(n int) {
		for range n {
			u.write(t, text(step))
			succeed(t, u.operate(t, "reload"))
			step++
		}
		eventually(t, "the process has connected to its servers", settled)
	}
	reloadTimes(few)
	heap := u.liveHeap(t, w)
	files, goroutines := u.uses(t)
	for range 2 { // the first measurement can be too low, while a leak grows again
		reloadTimes(more)
		u.expectUsesAtMost(t, files+spare, goroutines+spare)
		after := u.liveHeap(t, w)
		t.Logf("live heap: %.0f KiB after %d reloads, %.0f KiB after %d", heap/1024, step-more, after/1024, step)
		if after <= heap+spareHeap {
			return
		}
		heap = after
	}
	t.Error("reloads leak memory")
}

func TestReloadsOfEveryKindLeakNothing(t *testing.T) {
	tier.Torture(t, "takes minutes")
	redis := startRedis(t, 6)
	collectExactly(t)
	u := startUpgradable(t, "pools: {main: {embedded: 1}}\n")
	w := dial(t, u.Addr())
	use := func() (ok bool) { // only reads, so that no reload finds old copies
		ok = true
		for _, prefix := range []string{"hot:", "cache:", "added:"} {
			ok = w.do("MGET", prefix+"1", prefix+"2", prefix+"3") == "*3\r\n$-1\r\n$-1\r\n$-1\r\n" && w.do("GET", prefix+"1") == "$-1\r\n" && ok
		}
		return ok
	}
	u.expectNoGrowth(t, w, 50, 5000, 2<<20, func(step int) string {
		if step > 0 {
			eventually(t, "AUTH and reads work", func() bool { return w.do("AUTH", "secret") == "+OK\r\n" && use() })
		}
		return u.everyKindOfChange(step, redis)
	}, use)
}

// everyKindOfChange returns a configuration for six servers that differs in one respect from that of the step before. Every 20 steps,
// it has the same shape again, but other names, so that nothing may be kept by name.
func (u *upgradable) everyKindOfChange(step int, redis []*redistest.Server) string {
	const (
		nodes = iota
		hash
		routes
		pools
		rerouting
		weights
		nearCache
		listeners
		accounts
		quorums
		kinds
	)
	version := func(kind int) int { return (step + kinds - kind) / kinds }
	// sometimes returns text in every other version of a kind, with the version in place of #.
	sometimes := func(kind int, text string) string {
		return strings.ReplaceAll(strings.Repeat(text, version(kind)%2), "#", strconv.Itoa(version(kind)))
	}
	node := func(i int, more string) string { return fmt.Sprintf("{address: '%s'%s}", redis[i].Addr(), more) }
	patterns := min(version(quorums), 200) // Ringmain refuses to move locks much more often within an hour
	return fmt.Sprintf("listeners: ['%s'%s]\n", u.Addr(), sometimes(listeners, ", 'unix:"+u.Dir()+"/#.sock'")) +
		fmt.Sprintf("admin: {address: '%s', token_file: token}\nloops: 2\ntopology: {sole_proxy: true}\n", u.admin) +
		"users: [{name: default, password: secret, access: admin}" + sometimes(accounts, ", {name: u#, password: p#, access: read, key_prefix: 'u#:'}") + "]\n" +
		"pools:\n" +
		"  main: {nodes: [" + node(0, "") + sometimes(nodes, ", "+node(1, ", name: n#")) + "]" + sometimes(hash, ", hash: md5") + sometimes(nearCache, ", near_cache: {keys: ['hot:*']}") + "}\n" +
		"  cache: {nodes: [" + node(2, "") + ", " + node(3, "") + ", " + node(4, sometimes(weights, ", weight: 2")) + "]" + sometimes(rerouting, ", on_node_down: reroute") + "}\n" +
		sometimes(pools, "  added#: {nodes: ["+node(5, "")+"]}\n") +
		"routes: [{pool: main}, {prefix: 'cache:', pool: cache}" + sometimes(routes, ", {prefix: 'r#:', pool: cache}") + sometimes(pools, ", {prefix: 'added:', pool: added#}") + "]\n" +
		fmt.Sprintf("quorums: {q%d: {embedded: 3, node_timeout: 400ms}}\n", patterns/2) +
		fmt.Sprintf("locks: [{keys: 'lock%d:*', quorum: q%d%s}]\n", patterns, patterns/2, sometimes(quorums, ", default_ttl: 9s")) +
		fmt.Sprintf("counters: [{keys: 'counter%d:*', quorum: q%d%s}]\n", patterns, patterns/2, sometimes(quorums, ", max_batch: 9"))
}

// collectExactly makes the processes that start from now on pause for each garbage collection. A concurrent collection keeps all that
// is allocated while it runs, which is several MiB on a busy machine.
func collectExactly(t *testing.T) { t.Setenv("GODEBUG", "gcstoptheworld=1") }

// liveHeap returns the lowest size of the heap that one of the next garbage collections leaves, in bytes. The process must have
// started after collectExactly. The client w makes the garbage that causes the collections. A request for metrics needs more than
// 2 MiB, which would count if a collection ran meanwhile.
func (u *upgradable) liveHeap(t *testing.T, w *wire) float64 {
	t.Helper()
	lowest := math.Inf(1)
	for range 8 {
		for range 50 { // about two collections
			w.do("INFO")
		}
		lowest = min(lowest, u.metric(t, "go_memstats_next_gc_bytes")/2) // the next collection begins when the heap has doubled
	}
	return lowest
}

// An upgrade must not return keys to a pool that reroutes and still has their old values.
func TestUpgradeDoesNotReturnKeysToOldValues(t *testing.T) {
	list := startRedis(t, 3)
	const route = ", {prefix: 'p:', pool: other}"
	u := startUpgradable(t, acceptOtherLists+fmt.Sprintf("topology: {sole_proxy: true}\npools:\n  main: {on_node_down: reroute, nodes: %s}\n  other: {nodes: ['%s']}\n"+
		"routes: [{pool: main}, {prefix: 'q:', pool: other}]\n", listNodes(list[:2]), list[2].Addr()))
	c := dial(t, u.Addr())
	expect(t, "SET", c.do("SET", "p:1", "old"), "+OK\r\n")
	u.change(t, "pool: other}]", "pool: other}"+route+"]")
	succeed(t, u.operate(t, "reload"))
	expect(t, "SET", c.do("SET", "p:1", "new"), "+OK\r\n")
	u.change(t, route, "")
	u.failToUpgrade(t, "pool main: clients would see copies of keys whose values may be old")
	expect(t, "GET", c.do("GET", "p:1"), bulk("new"))
	succeed(t, u.operate(t, "clean", "main", "--yes"))
	succeed(t, u.operate(t, "reload"))
	expect(t, "GET", c.do("GET", "p:1"), "$-1\r\n")
}

func TestUpgradeWaitsForLocksThatAReloadHasMoved(t *testing.T) {
	tier.Needs(t, tier.Race)
	u := startUpgradable(t, fmt.Sprintf("pools: {main: {nodes: ['%s']}}\nquorums: {toy: {embedded: 3, node_timeout: 400ms}}\nlocks: [{keys: 'lock:*', quorum: toy}]\n", startRedis(t, 1)[0].Addr()))
	c := dial(t, u.Addr())
	eventually(t, "the servers vote", func() bool { return c.do("SET", "lock:1", "token", "NX", "PX", "20000") == "+OK\r\n" })
	u.change(t, "'lock:*'", "'other:*'")
	succeed(t, u.operate(t, "reload"))
	u.failToUpgrade(t, "a reload has moved locks")
}
