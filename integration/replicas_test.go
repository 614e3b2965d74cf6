package integration

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// replicate starts replicas for each server, and waits until they are connected.
func replicate(t *testing.T, list []*redistest.Server, each int) [][]*redistest.Server {
	t.Helper()
	var all [][]*redistest.Server
	for _, s := range list {
		all = append(all, startRedis(t, each))
		mustDo(t, s, "CONFIG", "SET", "repl-diskless-sync-delay", "0")
		for _, r := range all[len(all)-1] {
			setReplicaOf(t, r, s)
		}
	}
	for i, replicas := range all {
		for _, r := range replicas {
			eventually(t, fmt.Sprintf("a replica of server %d follows it", i), func() bool { return link(r) == "connected" })
		}
	}
	return all
}

// mustDo returns a server's reply to a command. An error ends the test.
func mustDo(t *testing.T, s *redistest.Server, args ...any) any {
	t.Helper()
	reply, err := s.Do(args...)
	if err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	return reply
}

func setReplicaOf(t *testing.T, replica, primary *redistest.Server) {
	t.Helper()
	mustDo(t, replica, "REPLICAOF", "127.0.0.1", primary.Port())
}

// link returns the state of a replica's connection to its primary; "" if the server is no replica.
func link(s *redistest.Server) string {
	reply, err := s.Do("ROLE")
	if role, ok := reply.([]any); err == nil && ok && len(role) == 5 {
		state, _ := role[3].(string)
		return state
	}
	return ""
}

// reads sets which servers answer reads, and the replicas of each node.
func reads(from string, replicas [][]*redistest.Server) option {
	return func(c *config.Config) {
		p := mainPool(c)
		p.Reads = from
		for i, list := range replicas {
			for _, r := range list {
				p.Nodes[i].Replicas = append(p.Nodes[i].Replicas, r.Addr())
			}
		}
	}
}

// calls returns how often a server has executed a command.
func calls(t *testing.T, s *redistest.Server, name string) int {
	t.Helper()
	var text string
	eventually(t, "the server shows its statistics", func() bool { // Ringmain closes all connections of a server whose role changes
		reply, err := s.Do("INFO", "commandstats")
		text, _ = reply.(string)
		return err == nil
	})
	found := regexp.MustCompile("cmdstat_" + regexp.QuoteMeta(name) + `:calls=(\d+)`).FindStringSubmatch(text)
	if found == nil {
		return 0
	}
	n, _ := strconv.Atoi(found[1])
	return n
}

// replicaTest has Ringmain in front of servers with replicas that are ready.
type replicaTest struct {
	*sceneTest
	replicas [][]*redistest.Server
}

// newReplicaTest starts n servers with a number of replicas each. from is the pool's setting for reads. It returns when
// Ringmain has sent a read to every replica.
func newReplicaTest(t *testing.T, n, each int, from string, options ...option) *replicaTest {
	t.Helper()
	list := startRedis(t, n)
	st := &replicaTest{replicas: replicate(t, list, each)}
	options = append([]option{healthChecks(100 * time.Millisecond), probeTimeout(hangProbeTimeout), reads(from, st.replicas)}, options...)
	st.sceneTest = &sceneTest{T: t, servers: list, proxy: start(t, servers(list...), options...)}
	for i := range list {
		st.awaitReads(t, i)
	}
	return st
}

// awaitReads reads a key of server i until each of its replicas has answered.
func (st *replicaTest) awaitReads(t *testing.T, i int) {
	t.Helper()
	key := st.keyOn(t, i)
	st.awaitReplicas(t)
	w := dial(t, st.proxy.addr)
	for _, r := range st.replicas[i] {
		eventually(t, "a replica answers reads", func() bool {
			before := calls(t, r, "get")
			for range 2 * (len(st.replicas[i]) + 1) {
				expect(t, "GET", w.do("GET", key), "$1\r\nv\r\n")
			}
			return calls(t, r, "get") > before
		})
	}
}

// awaitReplicas waits until all replicas have all writes.
func (st *replicaTest) awaitReplicas(t *testing.T) {
	t.Helper()
	expect(t, "WAIT", dial(t, st.proxy.addr).do("WAIT", fmt.Sprint(len(st.replicas[0])), "30000"), fmt.Sprintf(":%d\r\n", len(st.replicas[0])))
}

// countReads returns how many GETs the primaries and the replicas have executed, and how many MGETs all of them. It also
// expects that replicas have executed no writes.
func (st *replicaTest) countReads(t *testing.T) (own, byReplicas, parts int) {
	t.Helper()
	for i, s := range st.servers {
		own += calls(t, s, "get")
		parts += calls(t, s, "mget")
		for _, r := range st.replicas[i] {
			expectOnlyReads(t, r)
			byReplicas += calls(t, r, "get")
			parts += calls(t, r, "mget")
		}
	}
	return own, byReplicas, parts
}

// After a number of reads and writes, the servers' statistics must show that replicas got a share of the reads (all of
// them with reads: replica), and no writes.
func TestReadsReachReplicasAndWritesNeverDo(t *testing.T) {
	tier.Long(t)
	for _, from := range []string{"replica", "any"} {
		t.Run(from, func(t *testing.T) {
			st := newReplicaTest(t, 2, 2, from, withAdmin)
			w := dial(t, st.proxy.addr)
			const keys = 200
			for i := range keys {
				expect(t, "SET", w.do("SET", fmt.Sprint("k", i), fmt.Sprint(i)), "+OK\r\n")
			}
			st.awaitReplicas(t)
			for i, s := range st.servers {
				for _, s := range append([]*redistest.Server{s}, st.replicas[i]...) {
					mustDo(t, s, "CONFIG", "RESETSTAT")
				}
			}
			readAndWriteAll(t, w, keys)
			own, byReplicas, parts := st.countReads(t)
			series := st.proxy.series(t)
			if up := fmt.Sprintf("ringmain_server_up{node=a/%s,pool=main}", st.replicas[0][0].Addr()); series[up] != 1 {
				t.Errorf("metrics lack %s", up)
			}
			own-- // the GET of the script
			if parts != len(st.servers) {
				t.Errorf("MGET was sent in %d parts", parts)
			}
			if own+byReplicas != keys || from == "replica" && own != 0 || from == "any" && own < keys/6 {
				t.Errorf("%d GETs at the primaries, %d at replicas", own, byReplicas)
			}
		})
	}
}

// readAndWriteAll reads the keys k0, k1 and so on, whose values are their numbers, with GET and with a single MGET. Then it
// increments them, and sends further commands that replicas must not get.
func readAndWriteAll(t *testing.T, w *wire, keys int) {
	t.Helper()
	mget, values := []string{"MGET"}, []string(nil)
	for i := range keys {
		key, value := fmt.Sprint("k", i), fmt.Sprint(i)
		expect(t, "GET", w.do("GET", key), fmt.Sprintf("$%d\r\n%s\r\n", len(value), value))
		mget, values = append(mget, key), append(values, value)
	}
	expect(t, "MGET", w.do(mget...), array(values...))
	for i := range keys {
		expect(t, "INCR", w.do("INCR", fmt.Sprint("k", i)), fmt.Sprintf(":%d\r\n", i+1))
	}
	expect(t, "EVAL", w.do("EVAL", "return redis.call('get', KEYS[1])", "1", "k1"), "$1\r\n2\r\n")
	expect(t, "TOUCH", w.do("TOUCH", "k1", "k2", "k3"), ":3\r\n")
}

// expectOnlyReads checks that a replica has answered GET, and got no command that replicas must not get.
func expectOnlyReads(t *testing.T, replica *redistest.Server) {
	t.Helper()
	if calls(t, replica, "get") == 0 {
		t.Errorf("the replica at %s has answered no GET", replica.Addr())
	}
	if text := mustDo(t, replica, "INFO", "errorstats").(string); strings.Contains(text, "READONLY") {
		t.Errorf("the replica at %s got a write: %s", replica.Addr(), text)
	}
	if n := calls(t, replica, "touch") + calls(t, replica, "eval"); n != 0 {
		t.Errorf("the replica at %s got %d commands that replicas must not get", replica.Addr(), n)
	}
}

func TestReplicasAreNotUsedForReadsFromThePrimary(t *testing.T) {
	list := startRedis(t, 1)
	replicas := replicate(t, list, 1)
	st := &sceneTest{T: t, servers: list, proxy: start(t, servers(list...), reads("primary", replicas))}
	w := dial(t, st.proxy.addr)
	for range 20 {
		expect(t, "GET", w.do("GET", "k"), "$-1\r\n")
	}
	if n := calls(t, replicas[0][0], "get"); n != 0 {
		t.Errorf("the replica got %d", n)
	}
}

// expectReadsByPrimary expects that the primary answers all reads when the loops know that its replica is down.
func (st *replicaTest) expectReadsByPrimary(t *testing.T, load *load) {
	t.Helper()
	// Loops learn of the failure one after the other. Pending reads then fail at once.
	load.begin()
	eventually(t, "all loops know", func() bool { return load.quiet(200) })
	own := calls(t, st.servers[0], "get")
	failed := load.failed()
	eventually(t, "reads go on", func() bool { return calls(t, st.servers[0], "get") > own+200 })
	if n := load.failed() - failed; n != 0 {
		t.Errorf("%d reads failed although the replica was known to be down", n)
	}
}

// replicaFaults are faults of a replica r, whose primary is p. reason is the one that INFO must show.
var replicaFaults = map[string]struct {
	harm   func(t *testing.T, r *redistest.Server) error
	heal   func(t *testing.T, r, p *redistest.Server) error
	reason string
}{
	"killed": {
		harm: func(_ *testing.T, r *redistest.Server) error { r.Kill(); return nil },
		heal: func(t *testing.T, r, p *redistest.Server) error {
			err := r.Restart()
			setReplicaOf(t, r, p)
			return err
		},
		reason: "refuses connections",
	},
	"paused": {
		harm:   func(_ *testing.T, r *redistest.Server) error { return r.Stop() },
		heal:   func(_ *testing.T, r, _ *redistest.Server) error { return r.Continue() },
		reason: "does not answer",
	},
	"promoted": {
		harm:   func(t *testing.T, r *redistest.Server) error { mustDo(t, r, "REPLICAOF", "NO", "ONE"); return nil },
		heal:   func(t *testing.T, r, p *redistest.Server) error { setReplicaOf(t, r, p); return nil },
		reason: "is a primary; where a replica is expected", // INFO has no commas within a field
	},
	"without its primary": {
		harm:   func(t *testing.T, r *redistest.Server) error { mustDo(t, r, "REPLICAOF", "127.0.0.1", "1"); return nil },
		heal:   func(t *testing.T, r, p *redistest.Server) error { setReplicaOf(t, r, p); return nil },
		reason: "has lost its primary",
	},
}

// A replica fails while clients read. Reads may return errors until the failure is detected; then the primary
// answers.
func TestFailedReplicaIsNotUsedUntilItRecovers(t *testing.T) {
	tier.Long(t)
	for name, test := range replicaFaults {
		t.Run(name, func(t *testing.T) {
			st := newReplicaTest(t, 1, 1, "replica", loops(2))
			replica, node := st.replicas[0][0], "a/"+st.replicas[0][0].Addr()
			key := st.keyOn(t, 0)
			st.awaitReplicas(t)
			load := readUnderLoad(t, st.proxy.addr, key)
			if err := test.harm(t, replica); err != nil {
				t.Fatal(err)
			}
			eventually(t, "it is down, because it "+test.reason, func() bool {
				state, reason := st.state(t, node)
				return state == "down" && reason == test.reason
			})
			st.expectReadsByPrimary(t, load)
			if err := test.heal(t, replica, st.servers[0]); err != nil {
				t.Fatal(err)
			}
			eventually(t, "it follows", func() bool { return link(replica) == "connected" })
			eventually(t, "it is up", func() bool { state, _ := st.state(t, node); return state == "up" })
			before := calls(t, replica, "get")
			eventually(t, "it answers reads again", func() bool { return calls(t, replica, "get") > before+100 })
			load.stop()
			if load.wrong != "" {
				t.Errorf("a read got %q", load.wrong)
			}
			t.Logf("%d reads, %d failed", load.total, load.failures)
		})
	}
}

// load runs clients that read one key repeatedly.
type load struct {
	mu              sync.Mutex
	total, failures int    // numbers of reads
	streak          int    // number of successful reads since the last failure
	wrong           string // an unexpected reply
	done            chan struct{}
	clients         sync.WaitGroup
	stop            func()
}

// readUnderLoad starts four clients that read a key until stop is called. The value must be v.
func readUnderLoad(t *testing.T, addr, key string) *load {
	l := &load{done: make(chan struct{})}
	l.stop = sync.OnceFunc(func() {
		close(l.done)
		l.clients.Wait()
	})
	t.Cleanup(l.stop)
	for range 4 {
		w := dial(t, addr)
		l.clients.Go(func() {
			for {
				tier.Think()
				select {
				case <-l.done:
					return
				default:
				}
				reply, err := "", w.write([]byte(array("GET", key)))
				if err == nil {
					reply, err = w.receive()
				}
				if err != nil {
					t.Error(err)
					return
				}
				l.record(reply)
			}
		})
	}
	return l
}

func (l *load) record(reply string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total++
	switch {
	case reply == "$1\r\nv\r\n":
		l.streak++
	case strings.HasPrefix(reply, `-CLUSTERDOWN node "a/`):
		l.failures++
		l.streak = 0
	default:
		l.wrong = reply
	}
}

// begin makes quiet ignore the reads before this call.
func (l *load) begin() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.streak = 0
}

// quiet reports whether the last n reads were successful.
func (l *load) quiet(n int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.streak >= n
}

func (l *load) failed() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failures
}

// The data does not change while replicas are read.
func TestReadsFromReplicasReplyAsRedisDoes(t *testing.T) {
	tier.Long(t)
	list := startRedis(t, 3)
	replicas := replicate(t, list, 1)
	a := &testbed{nodes: list, reference: redistest.Start(t), known: map[string]bool{}, results: newResults()}
	// Nothing is read before replication is complete, except by the setup of the testbed.
	a.begin(t, reads("any", replicas), healthChecks(50*time.Millisecond))
	waiting := dial(t, a.proxy.Addr())
	for _, protocol := range []int{2, 3} {
		a.flush(t)
		p := &tableRunner{connPair: a.connPair(t, protocol), every: a.share()}
		for i, l := range a.lines(t, commandCases) {
			p.names = naming{tag: a.tags[i%len(a.tags)]}
			args := l.named(p.names)
			if cmd := command.Lookup(bytesOf(args)); cmd == nil || !cmd.OnReplica() || modeOf(args).before != nil {
				continue
			}
			p.setUpKeys(l)
			p.drain()
			expect(t, "WAIT", waiting.do("WAIT", "1", "30000"), ":1\r\n")
			for range 2 { // one for the server and one for its replica
				p.put(l)
			}
			for _, other := range l.alterations(head(l.args), false) {
				if p.sampled(other) {
					p.put(other)
				}
			}
			p.drain()
		}
	}
	a.results.report(t)
	byReplicas := 0
	for i := range replicas {
		byReplicas += calls(t, replicas[i][0], "get") + calls(t, replicas[i][0], "lrange") + calls(t, replicas[i][0], "zrange")
	}
	if a.results.requests < 500 || byReplicas < 20 {
		t.Errorf("only %d requests were compared, and replicas answered %d of three kinds", a.results.requests, byReplicas)
	}
}

func bytesOf(args []string) (out [][]byte) {
	for _, a := range args {
		out = append(out, []byte(a))
	}
	return out
}
