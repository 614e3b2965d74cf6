package integration

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// reroutes configures a pool that reroutes, with default settings and timeouts.
func reroutes(c *config.Config) {
	c.Topology.SoleProxy = true
	p := mainPool(c)
	p.OnNodeDown, p.Timeouts = "reroute", config.DefaultPool().Timeouts
	p.Health.Timeout, p.Health.RerouteAfter = config.DefaultPool().Health.Timeout, config.DefaultPool().Health.RerouteAfter
}

// timedCommand is a command of a commandLoad.
type timedCommand struct {
	at     time.Duration // from the start of the load until the command was sent
	took   time.Duration // until the reply
	owner  int           // the server that owns the key
	failed bool
	missed bool // a read found no value
}

// commandLoad runs clients that read and write keys repeatedly.
type commandLoad struct {
	began time.Time
	stop  chan struct{}
	all   sync.WaitGroup
	lists [][]timedCommand
	errs  []string // the last error of each client
}

// startCommandLoad starts clients. keys has the keys by owner.
func startCommandLoad(t *testing.T, addr string, clients int, keys [][]string) *commandLoad {
	h := &commandLoad{began: time.Now(), stop: make(chan struct{}), lists: make([][]timedCommand, clients), errs: make([]string, clients)}
	for i := range clients {
		c, err := redistest.Dial(addr, 0)
		succeed(t, err)
		t.Cleanup(func() { _ = c.Close() })
		rng := rand.New(rand.NewPCG(uint64(i), 5))
		h.all.Go(func() {
			for {
				tier.Think()
				select {
				case <-h.stop:
					return
				default:
				}
				b := timedCommand{owner: rng.IntN(len(keys)), at: time.Since(h.began)}
				key := keys[b.owner][rng.IntN(len(keys[b.owner]))]
				args := []any{"GET", key}
				if rng.IntN(4) == 0 {
					args = []any{"SET", key, "v"}
				}
				v, err := c.Do(args...)
				b.took = time.Since(h.began) - b.at
				if b.missed = v == nil; err != nil {
					b.failed, b.missed = true, false
					h.errs[i] = err.Error()
				}
				h.lists[i] = append(h.lists[i], b)
				if _, isReply := err.(redistest.Error); err != nil && !isReply {
					return
				}
			}
		})
	}
	return h
}

// end stops the clients and returns all their commands.
func (h *commandLoad) end() []timedCommand {
	close(h.stop)
	h.all.Wait()
	return slices.Concat(h.lists...)
}

// p99 returns the 99th percentile of the latency of commands that were sent in a period. It ignores commands on
// keys of one server, whose number is except. If except is -1, it ignores none.
func p99(commands []timedCommand, except int, from, to time.Duration) time.Duration {
	var took []time.Duration
	for _, b := range commands {
		if b.owner != except && b.at >= from && b.at < to {
			took = append(took, b.took)
		}
	}
	if len(took) == 0 {
		return 0
	}
	slices.Sort(took)
	return took[len(took)*99/100]
}

// lastFailure returns the time of the last error.
func lastFailure(commands []timedCommand) (last time.Duration) {
	for _, b := range commands {
		if b.failed {
			last = max(last, b.at+b.took)
		}
	}
	return last
}

// serverFailure is a way in which a server fails and returns.
type serverFailure struct {
	name  string
	fail  func(*redistest.Server) error
	back  func(*redistest.Server) error
	bound func(config.Pool) time.Duration // time after the failure within which its keys must be served
}

// One of three servers is killed or hangs under 50 clients. The others must serve its keys within a time limit, and
// serve their own keys as before. When the server is back, every key is on its owner again, and only keys of the
// failed server may be lost.
func TestTheKeysOfAServerThatFailsAreServedByTheOthersSoon(t *testing.T) {
	tier.Long(t)
	for _, c := range []serverFailure{
		{"killed", func(s *redistest.Server) error { s.Kill(); return nil }, (*redistest.Server).Restart,
			func(config.Pool) time.Duration { return 2 * time.Second }},
		{"hung", (*redistest.Server).Stop, (*redistest.Server).Continue, func(p config.Pool) time.Duration {
			h := p.Health
			return time.Duration(h.Fall)*time.Duration(h.Interval) + time.Duration(h.Timeout) + time.Duration(p.Timeouts.Request)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if !torture() { // torture measures times
				t.Parallel()
			}
			const failing = 1
			list := startRedis(t, 3)
			var pool config.Pool
			proxy := startProcess(t, servers(list...), loops(2), reroutes, func(cfg *config.Config) {
				if !torture() {
					rerouting(3 * soon)(cfg) // a busy machine must not cause errors
					mainPool(cfg).Timeouts.Connect, mainPool(cfg).Timeouts.Request = patience, patience
					if c.name == "hung" {
						noticingHangs(cfg)
					}
					mainPool(cfg).Timeouts.Reroute = patience
				}
				pool = *mainPool(cfg)
			})
			eventually(t, "all servers serve", answers(t, proxy.Addr(), "+OK\r\n", "MSET", "a", "1", "b", "2", "c", "3", "d", "4", "e", "5", "f", "6"))
			expect(t, "FLUSHALL", dial(t, proxy.Addr()).do("FLUSHALL"), "+OK\r\n")
			keys := keysOf(t, proxy.Addr(), 600, list)
			h := startCommandLoad(t, proxy.Addr(), 50, keys)
			at := h.duringOutage(t, proxy.Addr(), nodeName(failing), keys[failing][0],
				func() error { return c.fail(list[failing]) }, func() error { return c.back(list[failing]) })
			c.check(t, h, at, failing, c.bound(pool))
			expectOwners(t, proxy.Addr(), keys, list)
		})
	}
}

// check ends a load, and checks that the failure of a server has failed no command, and has only cost its own keys. Under torture, it
// also checks the latency of the other keys, and that its keys were served within bound after the failure.
func (c serverFailure) check(t *testing.T, h *commandLoad, at outageTimes, failing int, bound time.Duration) {
	t.Helper()
	commands := h.end()
	before, meanwhile := p99(commands, failing, 0, at.failed), p99(commands, failing, at.failed, at.back)
	t.Logf("%d commands; it was %s, and its keys were served after %v; p99 of the others %v before, %v meanwhile",
		len(commands), c.name, (at.served - at.failed).Round(time.Millisecond), before, meanwhile)
	failures, lost := countFailures(commands, failing)
	if lost > 0 {
		t.Errorf("%d commands for keys of other servers failed or found nothing: %q", lost, h.errs)
	}
	if failures > 0 {
		t.Errorf("%d commands for its keys failed: %q", failures, h.errs)
	}
	hasWaited := func(b timedCommand) bool {
		return b.owner == failing && b.at+b.took > at.failed && b.took >= (at.served-at.failed)/2
	}
	if c.name == "hung" && !slices.ContainsFunc(commands, hasWaited) {
		t.Error("no command has waited, so the test proves nothing")
	}
	if torture() && at.served-at.failed > bound {
		t.Errorf("its keys were served %v after it was %s, at most %v", at.served-at.failed, c.name, bound)
	}
	if torture() && meanwhile > max(2*before, 5*time.Millisecond) {
		t.Errorf("p99 of the others' keys was %v, is %v", before, meanwhile)
	}
}

// outageTimes are the times of an outage, since the start of a commandLoad.
type outageTimes struct {
	failed time.Duration // the server has failed
	served time.Duration // the other servers have taken over its keys
	back   time.Duration // the server is in use again
}

// duringOutage lets a server fail and return while the clients of the load send commands. key is one of the server's keys.
func (h *commandLoad) duringOutage(t *testing.T, proxy, node, key string, fail, back func() error) (at outageTimes) {
	t.Helper()
	<-time.After(10 * soon)
	at.failed = time.Since(h.began)
	succeed(t, fail())
	eventually(t, "its keys are served", answers(t, proxy, "+OK\r\n", "SET", key, "v"))
	at.served = time.Since(h.began)
	<-time.After(10 * soon)
	succeed(t, back())
	eventually(t, "it is back", func() bool { return stateOf(proxy, node) == "up" })
	at.back = time.Since(h.began)
	<-time.After(5 * soon)
	return at
}

// countFailures returns how many commands have failed. lost only counts keys that do not belong to the failing server:
// it is the number of commands on them that have failed or found no value.
func countFailures(commands []timedCommand, failing int) (failures, lost int) {
	for _, c := range commands {
		if c.failed {
			failures++
		}
		if (c.failed || c.missed) && c.owner != failing {
			lost++
		}
	}
	return failures, lost
}

// expectOwners writes all keys, and checks that each server has its own.
func expectOwners(t *testing.T, addr string, keys [][]string, list []*redistest.Server) {
	t.Helper()
	w := dial(t, addr)
	for _, own := range keys {
		for _, key := range own {
			expect(t, "SET "+key, w.do("SET", key, "v"), "+OK\r\n")
		}
	}
	at := holders(t, list)
	for owner, own := range keys {
		for _, key := range own {
			if holder, ok := at[key]; !ok || holder != owner {
				t.Fatalf("%s of server %d is on %d: %v", key, owner, holder, ok)
			}
		}
	}
}

// outageTest has a server that is out while its keys are written. The keys share a hash tag.
type outageTest struct {
	t      *testing.T
	server *redistest.Server
	node   string // the name of server
	proxy  *ringmain
	tag    string
	others [][]string // keys of the other servers
}

// newOutageTest starts three servers. The one that stores the key {x} is chosen for the outage.
func newOutageTest(t *testing.T, options ...option) *outageTest {
	list := startRedis(t, 3, "enable-debug-command", "local")
	usual := []option{rerouting(soon), noticingHangs, loops(2)}
	r := start(t, servers(list...), append(usual, options...)...)
	eventually(t, "a server serves", answers(t, r.Addr(), "+OK\r\n", "SET", "{x}", "v"))
	a := &outageTest{t: t, proxy: r, tag: "{x}"}
	keys := keysOf(t, r.Addr(), 300, list)
	for i, s := range list {
		if holds(t, s, 0, "{x}") {
			a.server, a.node = s, nodeName(i)
		} else {
			a.others = append(a.others, keys[i])
		}
	}
	return a
}

// write writes n keys with the same value. The name of each key consists of the tag, the text and a number. The numbers
// begin with first.
func (a *outageTest) write(text string, first, n int, value string) {
	a.t.Helper()
	w := dial(a.t, a.proxy.Addr())
	defer w.Close()
	go func() {
		for i := range n {
			if w.write([]byte(array("SET", fmt.Sprint(a.tag, text, first+i), value))) != nil {
				return
			}
		}
	}()
	for i := range n {
		if reply, err := w.receive(); err != nil || reply != "+OK\r\n" {
			a.t.Fatalf("SET %d: %q, %v", i, clip(reply), err)
		}
	}
}

// read reads n keys with the same names as for write, and counts how often it gets each reply.
func (a *outageTest) read(text string, first, n int) map[string]int {
	a.t.Helper()
	w := dial(a.t, a.proxy.Addr())
	defer w.Close()
	go func() {
		for i := range n {
			if w.write([]byte(array("GET", fmt.Sprint(a.tag, text, first+i)))) != nil {
				return
			}
		}
	}()
	found := map[string]int{}
	for range n {
		reply, err := w.receive()
		if err != nil {
			a.t.Fatal(err)
		}
		found[reply]++
	}
	return found
}

// pause stops the server, and waits until its keys are rerouted.
func (a *outageTest) pause() {
	a.t.Helper()
	a.awaitState("rerouted", a.server.Stop)
}

// resume lets the server continue, and returns how long it took to be used again.
func (a *outageTest) resume() time.Duration {
	a.t.Helper()
	began := time.Now()
	a.awaitState("up", a.server.Continue)
	return time.Since(began)
}

// awaitState calls act, and waits until the server is in a state.
func (a *outageTest) awaitState(state string, act func() error) {
	a.t.Helper()
	succeed(a.t, act())
	eventually(a.t, "the server is "+state, func() bool { return stateOf(a.proxy.Addr(), a.node) == state })
}

// A server that was out for a short time keeps the keys that were not written during this time.
func TestReturningServerKeepsKeysNotWrittenDuringOutage(t *testing.T) {
	tier.Long(t)
	written, others := 5_000, 0 // others: more keys on the server, which must not make its return slow
	if torture() {
		written, others = 100_000, 1_000_000
	}
	a := newOutageTest(t)
	const atOnce = 10_000 // more would block the server for too long
	for i := 0; i < others; i += atOnce {
		_, err := a.server.Do("DEBUG", "POPULATE", atOnce, fmt.Sprint("other", i), 100)
		succeed(t, err)
	}
	a.write("k", 0, 2*written, "old")
	a.pause()
	a.write("k", 0, written, "new")
	h := startCommandLoad(t, a.proxy.Addr(), 10, a.others)
	<-time.After(10 * soon)
	calm := time.Since(h.began)
	took := a.resume()
	commands := h.end()
	before, meanwhile := p99(commands, -1, 0, calm), p99(commands, -1, calm, calm+took)
	t.Logf("back after %v, with %d keys written meanwhile and %d others; p99 of other servers' keys %v before, %v meanwhile", took, written, others, before, meanwhile)
	if failed := lastFailure(commands); failed > 0 {
		t.Errorf("a command for another server's key failed: %q", h.errs)
	}
	if torture() && meanwhile > max(2*before, 5*time.Millisecond) {
		t.Errorf("p99 of other servers' keys was %v, is %v", before, meanwhile)
	}
	if torture() && took > 5*time.Second {
		t.Errorf("it took %v", took)
	}
	if found := a.read("k", 0, written); found["$-1\r\n"]+found["$3\r\nnew\r\n"] != written {
		t.Errorf("keys that were written meanwhile hold %v", found)
	}
	if found := a.read("k", written, written); found["$3\r\nold\r\n"] != written {
		t.Errorf("keys that were not written meanwhile hold %v", found)
	}
	if !a.proxy.log.contains("server is used again", "without its old values") {
		t.Error("the log does not say that it was cleaned")
	}
}

// The record of the writes that a server has missed is limited. Beyond the limit, the server is emptied when it returns.
func TestReturningServerIsEmptiedAfterTooManyWritesDuringOutage(t *testing.T) {
	tier.Long(t)
	// More than 16 MiB of keys.
	written, text := 900, strings.Repeat("long", 5_000)
	if torture() {
		written, text = 2_000_000, "k"
	}
	a := newOutageTest(t)
	a.write(text, 0, written, "old")
	a.write("rest", 0, 100, "old")
	a.pause()
	before := heap()
	a.write(text, 0, written, "new")
	grown := int64(heap()) - int64(before)
	back := a.resume()
	t.Logf("%d keys written meanwhile: the heap has grown by %d KiB; back after %v", written, grown>>10, back)
	if most := int64(64 << 20); grown > most {
		t.Errorf("the heap has grown by %d bytes", grown)
	}
	if found := a.read(text, 0, written); found["$-1\r\n"] != written {
		t.Errorf("keys that were written meanwhile hold %v", found)
	}
	if found := a.read("rest", 0, 100); found["$-1\r\n"] != 100 {
		t.Errorf("keys that were not written meanwhile hold %v", found)
	}
	if !a.proxy.log.contains("server is used again, and was emptied", "too many keys") {
		t.Error("the log does not say why it was emptied")
	}
	a.write(text, 0, 100, "newest")
	if found := a.read(text, 0, 100); found["$6\r\nnewest\r\n"] != 100 {
		t.Errorf("keys that were written afterwards hold %v", found)
	}
}

// If a client has got OK for a flush, the flush must also apply to a server that was out at this time.
func TestAFlushReachesAServerThatWasAwayWhenItReturns(t *testing.T) {
	t.Parallel()
	for _, flush := range []string{"FLUSHALL", "FLUSHDB"} {
		t.Run(flush, func(t *testing.T) {
			a := newOutageTest(t)
			a.write("k", 0, 100, "old")
			a.pause()
			a.write("k", 0, 10, "rerouted")
			w := dial(t, a.proxy.Addr())
			expect(t, flush, w.do(flush), "+OK\r\n")
			expect(t, "DBSIZE", w.do("DBSIZE"), ":0\r\n")
			a.resume()
			if found := a.read("k", 0, 100); found["$-1\r\n"] != 100 {
				t.Errorf("after a flush keys hold %v", found)
			}
			expect(t, "DBSIZE", w.do("DBSIZE"), ":0\r\n")
		})
	}
}
