package integration

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// reroutingText returns a configuration with a pool that reroutes. settings are further settings of the pool, and weights has the
// weight of each server. A server with the weight 0 is not in the pool.
func reroutingText(list []*redistest.Server, weights []int, settings string) string {
	var nodes []string
	for i, s := range list {
		if weights[i] > 0 {
			nodes = append(nodes, fmt.Sprintf("{name: %s, address: '%s', weight: %d}", nodeName(i), s.Addr(), weights[i]))
		}
	}
	return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\ntopology: {sole_proxy: true}\npools:\n"+
		"  main: {on_node_down: reroute, %s, timeouts: {request: 10s, connect: 10s}, nodes: [%s]}\n", settings, strings.Join(nodes, ", "))
}

const fastChecks = "health: {interval: 100ms, timeout: 10s, hold: 100ms, hold_max: 400ms, max_down_percent: %d}"

// hangTimeouts is noticingHangs for the text of a configuration.
var hangTimeouts = strings.NewReplacer("timeout: 10s", fmt.Sprint("timeout: ", hangProbeTimeout),
	"{request: 10s, connect: 10s}", fmt.Sprintf("{request: %v, connect: %[1]v}", hangTimeout)).Replace

// shortTimeouts is noticingPauses for the text of a configuration.
var shortTimeouts = strings.NewReplacer("timeout: 10s", "timeout: 100ms", "{request: 10s, connect: 10s}", "{request: 300ms, connect: 300ms}").Replace

// Servers join, leave and get other weights, and the pool gets other settings, while two of the servers fail.
func TestPoolThatReroutesGetsOtherServersAndSettingsWithoutOldValues(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	lasts := 5 * time.Second
	if torture() {
		lasts = 2 * time.Minute
	}
	list, rng, weights := startRedis(t, 5), rand.New(rand.NewPCG(3, 4)), []int{1, 1, 1, 0, 0}
	r := startReloadable(t, shortTimeouts(reroutingText(list, weights, fmt.Sprintf(fastChecks, 50))))
	load := ledger.New(ledger.Options{Addr: r.addr, Actors: 6, Pairs: 40, Seed: 5})
	t.Cleanup(load.Close)
	succeed(t, load.Fill(testTimeout))
	load.Begin()
	injector := &faultInjector{faulty: newFaultyServers(list, 2, 8*soon, 7), faults: append(slices.Clip(pauses), crashes...)}
	var enough atomic.Bool
	injector.enough = enough.Load
	var faults sync.WaitGroup
	var failed error
	faults.Go(func() { failed = injector.run(lasts) })
	t.Cleanup(faults.Wait)
	reloads := 0
	for end := time.Now().Add(lasts); injector.goesOn(end); {
		next := []int{1, 1, 1, 1, 1}
		for i := range next {
			next[i] = 1 + rng.IntN(3)
		}
		next[rng.IntN(len(next))], next[2+rng.IntN(3)] = 0, 0
		settings := fmt.Sprintf(fastChecks, []int{40, 50}[rng.IntN(2)]) + forgets
		if rng.IntN(3) == 0 {
			settings += ", on_node_return: flush"
		}
		if !emptyNew(list, weights, next) {
			continue // a server that would join is down now
		}
		r.text = shortTimeouts(reroutingText(list, next, settings))
		if _, err := r.app.Reload(t.Context(), false); err != nil {
			if !refusedBecauseOfFaults(err) {
				t.Fatalf("%v\n%s", err, r.text)
			}
			continue
		}
		weights = next
		reloads++
		enough.Store(reloads >= 3)
		before := load.Hits.Load()
		happens(time.Second, func() bool { return load.Hits.Load() > before+200 })
	}
	faults.Wait()
	succeed(t, failed)
	load.End()
	checkLedger(t, load)
	t.Logf("%d reloads, %d reads with a value", reloads, load.Hits.Load())
	if strings.Contains(r.log.String(), "rerouting has ended") || !enough.Load() {
		t.Errorf("%d reloads; the log:\n%s", reloads, r.log.String())
	}
}

// refusedBecauseOfFaults reports whether err is how a reload is refused if servers of a pool that reroutes fail at that moment.
func refusedBecauseOfFaults(err error) bool {
	return slices.ContainsFunc([]string{"cannot be used yet", "does not answer now", "no server can leave the pool now", "cannot read the keys on"},
		func(part string) bool { return strings.Contains(err.Error(), part) })
}

// emptyNew deletes all data on the servers that have a weight only in next. It returns false if one of them is down.
func emptyNew(list []*redistest.Server, weights, next []int) bool {
	for i, s := range list {
		if weights[i] == 0 && next[i] > 0 {
			if _, err := s.Do("FLUSHALL"); err != nil {
				return false
			}
		}
	}
	return true
}

// keptKeys returns how many of the keys that the function refusals has written are still there.
func keptKeys(t *testing.T, address string) (kept int) {
	t.Helper()
	c := dial(t, address)
	defer c.Close()
	for i := range fleetKeys {
		if c.do("GET", fmt.Sprint("key", i)) == bulk("value") {
			kept++
		}
	}
	return kept
}

// A reload contains a mistake, so that Ringmain reaches no server. When another reload corrects it, all data is still there.
func TestPoolThatReroutesKeepsItsDataAfterAMistake(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 3)
	text := func(more string) string { // with the mistake, handshakes hang
		return hangTimeouts(reroutingText(list, []int{1, 1, 1}, fmt.Sprintf(fastChecks, 50)+more))
	}
	r := startReloadable(t, text(""))
	eventually(t, "the pool is served", func() bool { return refusals(t, r.addr) == 0 })
	r.refusesWith("would be lost", text(", tls: true"))
	r.force(text(", tls: true"))
	if keptKeys(t, r.addr) > 0 { // a failed write would cost its key
		t.Error("Ringmain reaches the servers in spite of the mistake")
	}
	r.reload(text(""))
	eventually(t, "the pool is served again", func() bool { return keptKeys(t, r.addr) == fleetKeys })
}

// Servers of a pool that reroutes use TLS. One of them fails.
func TestPoolWithTLSReroutes(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Foreign)
	t.Parallel()
	certs := newTestCerts(t)
	var list []addresser
	for range 3 {
		list = append(list, redistest.StartTLS(t, certs.files()))
	}
	text := "listeners: ['127.0.0.1:0']\nadmin: {address: ''}\ntopology: {sole_proxy: true}\n" +
		strings.Replace(certs.pool(list...), "  main:\n", "  main:\n    on_node_down: reroute\n    "+fmt.Sprintf(fastChecks, 50)+"\n", 1)
	r := startReloadable(t, hangTimeouts(text))
	eventually(t, "the pool is served", func() bool { return refusals(t, r.addr) == 0 })
	succeed(t, list[1].(*redistest.TLSServer).Stop())
	eventually(t, "the keys of the server are rerouted", func() bool { return stateOf(r.addr, nodeName(1)) == "rerouted" && refusals(t, r.addr) == 0 })
}

// Ringmain gets another account for its connections. From then on, the servers no longer know the earlier one.
func TestPoolThatReroutesGetsAnotherAccount(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 3)
	text := func(user string) string {
		return hangTimeouts(reroutingText(list, []int{1, 1, 1}, fmt.Sprintf(fastChecks, 50)+fmt.Sprintf(", auth: {username: %s, password: secret}", user)))
	}
	for _, s := range list {
		executeOn(t, s, []string{"ACL", "SETUSER", "one", "on", ">secret", "~*", "&*", "+@all"}, []string{"ACL", "SETUSER", "two", "on", ">secret", "~*", "&*", "+@all"})
	}
	r := startReloadable(t, text("one"))
	eventually(t, "the pool is served", func() bool { return refusals(t, r.addr) == 0 })
	r.reload(text("two"))
	for _, s := range list {
		executeOn(t, s, []string{"ACL", "DELUSER", "one"})
	}
	succeed(t, list[1].Stop())
	eventually(t, "the keys of the server are rerouted", func() bool { return refusals(t, r.addr) == 0 })
	succeed(t, list[1].Continue())
	eventually(t, "the server is used again", func() bool { return stateOf(r.addr, nodeName(1)) == "up" })
}

// A server leaves a pool that reroutes, and another application uses it. Ringmain must not delete that data when the server joins
// the pool again.
func TestServerWithDataDoesNotJoinAPoolThatReroutes(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 3)
	text := func(weights ...int) string { return reroutingText(list, weights, fmt.Sprintf(fastChecks, 50)) }
	r := startReloadable(t, text(1, 1, 1))
	eventually(t, "the pool is served", func() bool { return refusals(t, r.addr) == 0 })
	r.reload(text(1, 1, 0))
	executeOn(t, list[2], []string{"FLUSHDB"}, []string{"SET", "another-application", "1"})
	r.refuses(text(1, 1, 1))
	r.text = text(1, 1, 1)
	if _, err := r.app.Reload(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the server waits for ringmain adopt", func() bool { return awaitsAdoption(t, r.addr, "c") })
	if !holds(t, list[2], 0, "another-application") {
		t.Error("Ringmain has deleted data of another application")
	}
}

// Several proxies share the servers of a pool. A reload changes the pool's settings without an error for clients. A new list of
// servers in one file changes nothing.
func TestReloadOfAProxyThatReroutesTogetherWithOthers(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	list, etcd := startRedis(t, 4), redistest.StartEtcd(t)
	text := func(weights []int, settings string) string {
		return strings.Replace(reroutingText(list, weights, "health: {interval: 100ms}"+settings), "topology: {sole_proxy: true}",
			fmt.Sprintf("topology: {store: etcd, etcd: {endpoints: ['%s']}}", etcd.Addr()), 1)
	}
	three, four := []int{1, 1, 1, 0}, []int{1, 1, 1, 1}
	r := startReloadable(t, text(three, ""))
	other := start(t, servers(list[:3]...), rerouting(patient), inFleet(etcd), withAdminToken)
	eventually(t, "the proxies serve all keys", func() bool { return refusals(t, r.addr)+refusals(t, other.addr) == 0 })
	load := startPrefixedLoad(t, 4, func(int) *wire { return dial(t, r.addr) })
	for _, settings := range []string{", preconnect: false", "", ", on_node_return: flush"} {
		before := load.rounds.Load()
		r.reload(text(three, settings))
		eventually(t, "pipelines continue", func() bool { return load.rounds.Load() > before+10 || t.Failed() })
	}
	load.stop()
	r.reload(text(four, ", on_node_return: flush"))
	eventually(t, "the list waits for the other member", func() bool { return r.log.contains("when these members have the same nodes") })
	r.reload(text(three, ", on_node_return: flush"))
	eventually(t, "the edit is undone", func() bool {
		return r.log.contains("the nodes in the configuration are the servers that all proxies use")
	})
	newOperator(t, other).must("servers", "main", "--yes", "add", nodeName(3), list[3].Addr())
	eventually(t, "the proxy knows that its list differs", func() bool { return r.log.contains("are not the servers that all proxies use", "d is missing") })
	r.reload(text(four, ", on_node_return: flush"))
	eventually(t, "the lists are the same", func() bool {
		return strings.Count(r.log.String(), "the nodes in the configuration are the servers that all proxies use") == 2
	})
	if kept := keptKeys(t, r.addr); kept < fleetKeys/2 {
		t.Errorf("only %d of %d keys are left", kept, fleetKeys)
	}
}

// A pool that is a Redis Cluster gets other settings. Clients get no errors, and all values are still there.
func TestClusterGetsOtherSettingsWhileClientsWork(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	cluster := startNodes(t, 3, 1)
	text := func(node int, settings string) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\npools: {main: {discovery: cluster, nodes: ['%s']%s}}\n", cluster.nodes[node].Addr(), settings)
	}
	r := startReloadable(t, text(0, ""))
	c := dial(t, r.addr)
	for i := range 100 {
		expect(t, "SET", c.do("SET", fmt.Sprint("key", i), "value"), "+OK\r\n")
	}
	load := startPrefixedLoad(t, 4, func(int) *wire { return dial(t, r.addr) })
	for i, settings := range []string{", preconnect: false", "", ", timeouts: {slow: 20s}, health: {timeout: 9s}"} {
		before := load.rounds.Load()
		r.reload(text(i, settings))
		eventually(t, "pipelines continue", func() bool { return load.rounds.Load() > before+10 || t.Failed() })
	}
	load.stop()
	for i, reads := range []string{"replica", "any", "primary"} {
		r.reload(text(i, ", reads: "+reads))
		for i := range 100 {
			eventually(t, "all replicas have all values", func() bool { return c.do("GET", fmt.Sprint("key", i)) == bulk("value") })
		}
	}
}

// A replica of a Redis Cluster takes over. Before Ringmain notices this, an operator looks for old copies of keys.
func TestCleanDeletesNoKeysOfAClusterThatHasChanged(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	cluster := startNodes(t, 3, 1)
	text := fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\npools: {main: {discovery: cluster, nodes: ['%s']}}\n", cluster.nodes[0].Addr())
	r := startReloadable(t, text)
	eventually(t, "the pool is served", func() bool { return refusals(t, r.addr) == 0 })
	cluster.settled(t)
	for _, n := range cluster.nodes[3:] {
		if _, err := n.Do("CLUSTER", "FAILOVER"); err == nil {
			eventually(t, "the replica has taken over", func() bool {
				role, err := n.Do("ROLE")
				return err == nil && strings.Contains(fmt.Sprint(role), "master")
			})
			break
		}
	}
	r.text = strings.Replace(text, "main: {", "main: {preconnect: false, ", 1)
	_, err := r.app.Clean(t.Context(), "main", true)
	succeed(t, err)
	eventually(t, "all keys are still there", func() bool { return keptKeys(t, r.addr) == fleetKeys })
}
