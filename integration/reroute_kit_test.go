package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
)

// forgetsQueues lets a cache take blocking commands, so that tests can follow them through outages and moves.
const forgetsQueues = "may_forget: ['*']\n"

// rerouting configures a pool that reroutes, with this interval of the health checks. It notices at once that a server
// was killed. The timeouts are long, so that a busy machine takes no server out.
func rerouting(interval time.Duration) option {
	return func(c *config.Config) {
		c.Topology.SoleProxy, c.MayForget = true, []string{"*"} // see forgetsQueues
		p := mainPool(c)
		p.OnNodeDown = "reroute"
		h, d := &p.Health, config.Duration(interval)
		h.Interval, h.Timeout, h.Hold, h.HoldMax = d, patience, d, 4*d
	}
}

// noticingHangs follows rerouting in tests that make a server hang, and need the other servers to stay in use.
func noticingHangs(c *config.Config) {
	probeTimeout(hangProbeTimeout)(c)
	requestTimeout(hangTimeout)(c)
	connectTimeout(hangTimeout)(c)
}

// noticingPauses follows rerouting in tests with many short faults, in which any server may be taken out. It derives the timeouts
// from the interval of the health checks.
func noticingPauses(c *config.Config) {
	p := mainPool(c)
	d := p.Health.Interval
	p.Health.Timeout, p.Timeouts.Request, p.Timeouts.Connect = d, 3*d, 3*d
}

// forgetting makes a pool that reroutes forget the keys that move, and reroute those of a drained server.
func forgetting(c *config.Config) { mainPool(c).Moves.Keys = "forget" }

// forgets is forgetting for the text of a configuration.
const forgets = ", moves: {keys: forget}"

// onReturn sets how old keys are removed from servers that return.
func onReturn(how string) option {
	return func(c *config.Config) { mainPool(c).OnNodeReturn = how }
}

func distribution(name string) option {
	return func(c *config.Config) { mainPool(c).Distribution = name }
}

// rerouteTest runs a load on a pool that reroutes, while some of its servers fail.
type rerouteTest struct {
	servers []*redistest.Server
	// faulty has the first servers, which fail.
	faulty []*faultyServer
	// leastFaults is the number of faults that injectFaults injects even if its time is over.
	leastFaults int
	// addresses are those of the servers for the proxy. options are the settings of the load. Both are used by serve.
	addresses []addresser
	options   ledger.Options

	load    *ledger.Load
	addr    string            // of the proxy
	proxy   *ringmain         // nil: the proxy is a process
	process *redistest.Server // nil: the proxy is in the test's process

	// calm pauses all faults except those of the servers, such as cut links, while it calls do. It is nil if only servers
	// fail.
	calm func(do func())
	// awaited is a text that must be in the proxy's log before the faults end. On a busy machine, a fault can be over before
	// the proxy has reacted to it.
	awaited string

	owners map[string]int // the server of each key

	first   int // the fault to begin with
	notices int // number of a fleet's own keys in each refuge, besides the marker
	outages int // so far
	cold    int // pairs of cold keys that were written during outages
}

// coldClasses is the number of parts into which the cold keys are divided: the keys that are seldom used. Each outage
// writes a different part, which is read after the next outage.
const coldClasses = 3

func newRerouteTest(t *testing.T, seed uint64, n, faulty int) *rerouteTest {
	list := startRedis(t, n)
	return &rerouteTest{servers: list, faulty: newFaultyServers(list, faulty, 8*soon, seed), addresses: servers(list...), first: int(2 * seed),
		options: ledger.Options{Actors: 6, Pairs: 60, Cold: 60, Seed: seed}}
}

// serve starts Ringmain in the test's process, and writes every key.
func (tr *rerouteTest) serve(t *testing.T, options ...option) {
	t.Helper()
	tr.proxy = start(t, tr.addresses, append([]option{rerouting(soon), noticingPauses}, options...)...)
	tr.begin(t, tr.proxy.Addr())
}

// serveAsProcess is like serve, with a separate process.
func (tr *rerouteTest) serveAsProcess(t *testing.T, options ...option) {
	t.Helper()
	tr.process = startProcess(t, tr.addresses, append([]option{rerouting(soon), noticingPauses}, options...)...)
	tr.begin(t, tr.process.Addr())
}

func (tr *rerouteTest) begin(t *testing.T, addr string) {
	t.Helper()
	tr.addr, tr.options.Addr = addr, addr
	tr.load = ledger.New(tr.options)
	t.Cleanup(tr.load.Close)
	succeed(t, tr.load.Fill(testTimeout))
	tr.expectHome(t)
}

// leastReads is the number of reads that a test with faults must check.
const leastReads = 1000

// injectFaults injects faults under load for a while.
func (tr *rerouteTest) injectFaults(t *testing.T, lasts time.Duration, faults []fault) {
	t.Helper()
	injector := &faultInjector{faulty: tr.faulty, faults: faults, first: tr.first, least: tr.leastFaults, between: func(v *faultyServer) {
		tr.awaitUp(t, v)
		previous := tr.outages + coldClasses - 1 // the part that the outage before the last one wrote
		succeed(t, tr.load.ReadCold(previous, coldClasses, time.Second))
	}}
	injector.enough = func() bool {
		return tr.load.Reads.Load() >= leastReads && (tr.awaited == "" || tr.proxy.log.contains(tr.awaited))
	}
	for _, v := range tr.faulty {
		v.during = func(v *faultyServer) {
			tr.outages++
			n, err := tr.load.WriteCold(tr.outages, coldClasses, 5*soon)
			succeed(t, err)
			tr.cold += n
		}
	}
	tr.load.Begin()
	err := injector.run(lasts)
	tr.load.End()
	succeed(t, err)
	t.Logf("%v of %v; %d pairs of cold keys written in %d outages", lasts, injector.counts, tr.cold, tr.outages)
}

// check expects that every key is served by its owner in the end, and that clients got no wrong replies.
func (tr *rerouteTest) check(t *testing.T) {
	t.Helper()
	for _, v := range tr.faulty {
		tr.awaitUp(t, v)
	}
	succeed(t, tr.load.Read(testTimeout))
	succeed(t, tr.load.Fill(testTimeout))
	tr.expectHome(t)
	checkLedger(t, tr.load)
	log := tr.log(t)
	for key, times := range tr.load.Keys() {
		// On a busy machine another server may have missed a timeout.
		if i := tr.owners[key]; times > 0 && i >= len(tr.faulty) && !wasOut(log, nodeName(i)) {
			t.Fatalf("%s of server %d, which never failed, was lost %d times", key, i, times)
		}
	}
}

// log returns the proxy's log.
func (tr *rerouteTest) log(t *testing.T) string {
	t.Helper()
	if tr.proxy != nil {
		return tr.proxy.log.String()
	}
	b, err := os.ReadFile(filepath.Join(tr.process.Dir(), "output.log"))
	succeed(t, err)
	return string(b)
}

// wasOut reports whether a node was out for a while, or was emptied when a proxy started, according to a log. The
// latter happens if the previous proxy was killed before all servers had the markers of a change.
func wasOut(log, node string) bool {
	for line := range strings.Lines(log) {
		if strings.Contains(line, " node="+node+" ") && (strings.Contains(line, "server is out, ") ||
			strings.Contains(line, "server is not in use yet") || strings.Contains(line, "server is emptied")) {
			return true
		}
	}
	return false
}

// awaitUp waits until a faulty server is up. Other faults can prevent that again and again, so they pause if it takes long.
func (tr *rerouteTest) awaitUp(t *testing.T, v *faultyServer) {
	t.Helper()
	node := nodeName(slices.Index(tr.faulty, v))
	up := func() bool { return stateOf(tr.addr, node) == "up" }
	if tr.calm == nil {
		eventually(t, "the server is up", up)
	} else if !happens(testTimeout/2, up) {
		tr.calm(func() { eventually(t, "the server is up without other faults", up) })
	}
}

// awaitsAdoption reports whether INFO says that a node waits for ringmain adopt.
func awaitsAdoption(t *testing.T, addr, node string) bool {
	t.Helper()
	w := dial(t, addr)
	defer w.Close()
	_, reason := nodeState(w.do("INFO", "servers"), node)
	return strings.Contains(reason, "ringmain adopt main")
}

// stateOf returns the state of a node in INFO; "" if there is none.
func stateOf(addr, node string) string {
	c, err := redistest.Dial(addr, testTimeout)
	if err != nil {
		return ""
	}
	defer c.Close()
	info, err := c.Do("INFO", "servers")
	if err != nil {
		return ""
	}
	state, _ := nodeState(info.(string), node)
	return state
}

// expectHome checks that every key is on its owner and nowhere else.
func (tr *rerouteTest) expectHome(t *testing.T) {
	t.Helper()
	at := holders(t, tr.servers)
	if tr.owners == nil {
		tr.owners = at
	}
	for key := range tr.load.Keys() {
		if holder, ok := at[key]; !ok || holder != tr.owners[key] {
			t.Errorf("%s of server %d is on server %d: %v", key, tr.owners[key], holder, ok)
		}
	}
	for i, s := range tr.servers {
		eventually(t, fmt.Sprintf("the refuge of server %d only has its marker", i), func() bool {
			n, err := keysIn(s, 15)
			return err == nil && n <= int64(1+tr.notices)
		})
	}
}

// keysIn counts the keys in a database of a server.
func keysIn(s *redistest.Server, database int) (int64, error) {
	c, err := s.Dial()
	if err != nil {
		return 0, err
	}
	defer c.Close()
	if _, err := c.Do("SELECT", database); err != nil {
		return 0, err
	}
	n, err := c.Do("DBSIZE")
	if err != nil {
		return 0, err
	}
	return n.(int64), nil
}

// holders returns the server of each key in database 0. The test ends if several servers have the same key.
func holders(t testing.TB, list []*redistest.Server) map[string]int {
	t.Helper()
	of := map[string]int{}
	for i, s := range list {
		keys, err := s.Client().Keys(t.Context(), "*").Result()
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range keys {
			if other, twice := of[key]; twice {
				t.Fatalf("%s is on servers %d and %d", key, other, i)
			}
			of[key] = i
		}
	}
	return of
}
