package integration

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
)

// The persistence of a quorum's servers.
const (
	persistNothing = "none"
	persistAll     = "fsync_always"
)

// quorumServer is a server of a quorum, behind a relay. Only one goroutine injects its faults.
type quorumServer struct {
	*redistest.Server
	relay     *redistest.Relay
	losses    *redistest.Losses
	clock     *redistest.Clock
	savedKeys map[string]string // the keys that make it a member of the quorum
}

func (s *quorumServer) Addr() string { return s.relay.Addr() }

// testQuorum is the quorum "safe" of a test.
type testQuorum struct {
	persistence     string
	servers         []*quorumServer
	maxTTL          time.Duration // max_ttl
	relaxedTimeouts bool          // long timeouts, so that a busy machine does not cause errors
	onlyStore       bool          // no locks and counters, only the store of a fleet
}

// maxLockTTL is max_ttl, unless a test sets another one.
const maxLockTTL = 2 * time.Second

// quarantineTime is how long a server that may have lost locks does not vote.
const quarantineTime = maxLockTTL + maxLockTTL/100 + time.Second

// startQuorum starts the n servers of a quorum, each behind a relay that can lose messages. The seed determines which
// messages are lost.
func startQuorum(t testing.TB, n int, persistence string, seed uint64) *testQuorum {
	t.Helper()
	var options []string
	if persistence == persistAll {
		options = []string{"appendonly", "yes", "appendfsync", "always"}
	}
	q := &testQuorum{persistence: persistence, maxTTL: maxLockTTL}
	for i, s := range startRedis(t, n, options...) {
		relay := redistest.StartRelay(t, s.Addr())
		q.servers = append(q.servers, &quorumServer{s, relay, relay.Lose(seed+uint64(i), 100*time.Millisecond), relay.Clock(), map[string]string{}})
	}
	return q
}

// text returns the configuration of a proxy.
func (q *testQuorum) text() string {
	var nodes []string
	for _, s := range q.servers {
		nodes = append(nodes, "'"+s.Addr()+"'")
	}
	nodeTimeout, timeoutFactor := "", ""
	if q.relaxedTimeouts || !torture() { // only an idle machine keeps the defaults
		nodeTimeout, timeoutFactor = ", node_timeout: 400ms", ", node_timeout_factor: 0.25"
	}
	text := fmt.Sprintf(`listeners: [{address: '127.0.0.1:0'}]
loops: 2
pools: {main: {embedded: 1}}
quorums: {safe: {nodes: [%s], persistence: %s%s}}
`, strings.Join(nodes, ", "), q.persistence, nodeTimeout)
	if q.onlyStore {
		return text
	}
	text += fmt.Sprintf("locks: [{keys: 'lock:*', quorum: safe, max_ttl: %v%s}]\n", q.maxTTL, timeoutFactor)
	if q.persistence == persistAll {
		deadline := "250ms" // so short that some outcomes are unknown
		if q.relaxedTimeouts {
			deadline = "10s"
		}
		text += "counters: [{keys: 'counter:*', quorum: safe, deadline: " + deadline + "}]\n"
	}
	return text
}

// initialise runs `quorum init`, if the quorum needs it.
func (q *testQuorum) initialise(t testing.TB) {
	t.Helper()
	if q.persistence == persistNothing {
		return
	}
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "config.yaml")
	succeed(t, os.WriteFile(file, []byte(q.text()), 0o600))
	if out, err := exec.Command(path, "quorum", "init", "safe", "--at-once", "--config", file).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, s := range q.servers {
		for _, key := range []string{identityKey, settingsKey} {
			text, err := s.Do("GET", key)
			succeed(t, err)
			s.savedKeys[key] = text.(string)
		}
	}
}

// proxies starts n proxies for an initialised quorum, and waits until every server votes for each.
func (q *testQuorum) proxies(t testing.TB, n int) []*ringmain {
	t.Helper()
	list := q.startProxies(t, n)
	q.awaitVotes(t, list)
	return list
}

func (q *testQuorum) startProxies(t testing.TB, n int) (list []*ringmain) {
	t.Helper()
	q.initialise(t)
	for range n {
		list = append(list, startFrom(t, q.text()))
	}
	return list
}

// awaitVotes waits until each server has voted for a lock of each proxy. Such a vote shows because the server then stores
// the lock.
func (q *testQuorum) awaitVotes(t testing.TB, proxies []*ringmain) {
	t.Helper()
	tries := 0
	for _, p := range proxies {
		w := dial(t, p.Addr())
		for _, s := range q.servers {
			eventually(t, "every server votes", func() bool {
				tries++
				key := fmt.Sprint("lock:start:", tries)
				if w.do("SET", key, "a start", "NX", "PX", "1000") != "+OK\r\n" {
					return false
				}
				v, err := s.Do("GET", key)
				return err == nil && v == "a start"
			})
		}
	}
}

// lossRate is the probability, for each message, that nothing more is sent in its direction for a while.
const lossRate = 0.05

// lose makes all links lose messages at a rate.
func (q *testQuorum) lose(rate float64) {
	for _, s := range q.servers {
		s.losses.SetRate(rate)
	}
}

// expectNoLock waits until no server has keys of locks.
func (q *testQuorum) expectNoLock(t testing.TB) {
	t.Helper()
	for _, s := range q.servers {
		for _, prefix := range []string{"lock:", "__ringmain:f:"} {
			eventually(t, "nothing is left of locks", func() bool { return len(keysWith(t, s, prefix)) == 0 })
		}
	}
}

// reconnectingClient is a client of a proxy that reconnects after an error of the connection. It never sends a
// command twice. One goroutine uses it.
type reconnectingClient struct {
	addr string
	conn *redistest.Conn
}

// do is Conn.Do. Any error but a redistest.Error means that the connection was lost.
func (s *reconnectingClient) do(args ...any) (any, error) {
	if s.conn == nil {
		c, err := redistest.Dial(s.addr, 0)
		if err != nil {
			return nil, err
		}
		s.conn = c
	}
	if err := s.conn.SetDeadline(time.Now().Add(testTimeout)); err != nil {
		return nil, err
	}
	v, err := s.conn.Do(args...)
	var refused redistest.Error
	if err != nil && !errors.As(err, &refused) {
		s.close()
	}
	return v, err
}

func (s *reconnectingClient) close() {
	if s.conn != nil {
		_ = s.conn.Close()
		s.conn = nil
	}
}

// quorumFault is a fault of one server of a quorum.
type quorumFault struct {
	name string
	// loses reports whether the fault may lose locks. The server then does not vote for a while, even if it persists
	// everything.
	loses func(persistence string) bool
	// forgets is set if a server that persists everything must be repaired after the fault.
	forgets bool
	do      func(s *quorumServer, rng *rand.Rand) error
}

func always(string) bool            { return true }
func never(string) bool             { return false }
func ifNothingIsKept(p string) bool { return p == persistNothing }

// randomSleep sleeps for a random time up to longest. Short times are more frequent.
func randomSleep(rng *rand.Rand, longest time.Duration) {
	part := rng.Float64()
	<-time.After(time.Duration(part * part * float64(longest)))
}

// longestOutage is such that some outages are noticed and others are not.
const longestOutage = 700 * time.Millisecond

var quorumFaults = []quorumFault{
	{"killed", ifNothingIsKept, false, func(s *quorumServer, rng *rand.Rand) error {
		s.Kill()
		randomSleep(rng, longestOutage)
		return s.Restart()
	}},
	{"paused", never, false, func(s *quorumServer, rng *rand.Rand) error {
		if err := s.Stop(); err != nil {
			return err
		}
		randomSleep(rng, longestOutage)
		return s.Continue()
	}},
	{"emptied", always, true, func(s *quorumServer, _ *rand.Rand) error {
		_, err := s.Do("FLUSHALL")
		return err
	}},
	{"cut off", never, false, func(s *quorumServer, rng *rand.Rand) error {
		s.relay.Down()
		randomSleep(rng, longestOutage)
		return s.relay.Up()
	}},
	{"with a clock that is set", always, false, func(s *quorumServer, rng *rand.Rand) error {
		step := []time.Duration{400 * time.Millisecond, 3 * time.Second, 10 * time.Second}[rng.IntN(3)]
		if rng.IntN(3) == 0 {
			step = -step
		}
		return s.clock.Step(s.Server, step)
	}},
	{"killed and emptied", always, true, func(s *quorumServer, rng *rand.Rand) error {
		s.Kill()
		randomSleep(rng, longestOutage)
		err := os.RemoveAll(filepath.Join(s.Dir(), "appendonlydir"))
		return errors.Join(err, s.Restart())
	}},
}

// faultsNamed returns the faults with these names.
func faultsNamed(all []quorumFault, names ...string) (list []quorumFault) {
	for _, name := range names {
		for _, f := range all {
			if f.name == name {
				list = append(list, f)
			}
		}
	}
	return list
}

// quorumFaultInjector injects faults into one server after the other. A server fails only after the previous one has
// recovered.
type quorumFaultInjector struct {
	quorum *testQuorum
	faults []quorumFault
	rng    *rand.Rand
	// recovered reports whether a server takes part again. It only considers what has happened after the time since.
	recovered func(s *quorumServer, since time.Time) bool
	counters  bool // only counters are used, so there is no quarantine to wait for
}

// run injects each fault at least once, continues until end, and returns when all servers have recovered.
func (x *quorumFaultInjector) run(t testing.TB, end time.Time) {
	t.Helper()
	first := x.rng.IntN(len(x.quorum.servers))
	for i := 0; i < len(x.faults) || time.Now().Before(end); i++ {
		s, f := x.quorum.servers[(first+i)%len(x.quorum.servers)], x.faults[i%len(x.faults)]
		if err := f.do(s, x.rng); err != nil {
			t.Fatalf("a server that is %s: %v", f.name, err)
		}
		if f.loses(x.quorum.persistence) && !x.counters {
			<-time.After(quarantineTime)
		}
		since := time.Now()
		if f.forgets && !torture() {
			x.quorum.lose(lossRate / 5) // a repair needs many messages
		}
		eventuallyWithin(t, 4*testTimeout, "the server takes part again after it was "+f.name, func() bool { return x.recovered(s, since) })
		x.quorum.lose(lossRate)
		t.Logf("%s: took part again after %v", f.name, time.Since(since).Round(time.Millisecond))
	}
}
