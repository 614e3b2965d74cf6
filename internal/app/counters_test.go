package app

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/consensus/counter"
	"ringmain/internal/quorums"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

const awaitsAdoption, lacksPool = "ringmain quorum adopt", "its pool cannot be asked"

// poolAndCounters starts a server and a quorum for n:*, and returns both parts of a file.
func poolAndCounters(t *testing.T) (server *redistest.Server, pool, counters string) {
	tier.Long(t)
	t.Parallel()
	servers, nodes := startServers(t, 1)
	pool = "databases: [0, 1]\npools: {main: {nodes: " + nodes + "}}\n"
	_, nodes = startServers(t, 1, "appendonly", "yes", "appendfsync", "always")
	counters = "quorums: {safe: {nodes: " + nodes + "}}\ncounters: [{keys: 'n:*', quorum: safe, deadline: 10s}]\n"
	initialise(t, pool+counters, "safe")
	return servers[0], pool, counters
}

// do executes commands on one connection to a server or proxy, and returns the last reply.
func do(t *testing.T, address string, lines ...string) (reply any) {
	t.Helper()
	conn, err := redistest.Dial(address, runningTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, line := range lines {
		var args []any
		for word := range strings.FieldsSeq(line) {
			args = append(args, word)
		}
		if reply, err = conn.Do(args...); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	return reply
}

func (r *runningApp) expect(command, key, want string) {
	r.t.Helper()
	if got := r.reply(command, key); !strings.Contains(got, want) {
		r.t.Fatalf("%s %s: got %s, want %s", command, key, got, want)
	}
}

func (r *runningApp) adopt(force bool) api.Adoption {
	r.t.Helper()
	result, err := r.AdoptCounters(r.t.Context(), force)
	if err != nil {
		r.t.Fatal(err)
	}
	return result
}

func (r *runningApp) expectNoAdoption(want string) {
	r.t.Helper()
	if result, err := r.AdoptCounters(r.t.Context(), false); err == nil || !strings.Contains(err.Error(), want) || result.Adopted.Count > 0 {
		r.t.Fatalf("the adoption is not refused with %q: %+v, %v", want, result, err)
	}
}

func TestAdoptionCopiesOnlyTheNumbersOfUnusedCounters(t *testing.T) {
	server, pool, counters := poolAndCounters(t)
	do(t, server.Addr(), "SET n:old 4711", "SET n:text abc", "HSET n:hash a 1", "SELECT 1", "SET n:old -7 EX 1000")
	proxy := runApp(t, pool+counters)
	proxy.await("counters_unadopted", proxy.status)
	proxy.expect("GET", "n:old", awaitsAdoption)
	proxy.expect("INCR", "n:used", "[1]")
	proxy.expect("INCR", "n:deleted", "[1]")
	proxy.expect("DEL", "n:deleted", "[1]")
	do(t, server.Addr(), "MSET n:used 50 n:deleted 50")

	for _, want := range [][5]int{{2, 1, 2, 1, 2}, {0, 0, 4, 1, 2}} {
		a := proxy.adopt(false)
		if got := [5]int{a.Adopted.Count, a.Expiring.Count, a.Used.Count, a.Behind.Count, a.Others.Count}; got != want {
			t.Errorf("the result is %+v, want %v", a, want)
		}
	}
	for key, want := range map[string]string{"n:old": "[4712]", "n:used": "[2]", "n:deleted": "[1]", "n:text": "[1]", "n:hash": "[1]"} {
		proxy.expect("INCR", key, want)
	}
	if got := fmt.Sprint(do(t, proxy.Addresses()[0], "SELECT 1", "INCR n:old"), do(t, server.Addr(), "DBSIZE")); got != "-6 5" {
		t.Errorf("the counter of database 1, and the number of ordinary keys: %s", got)
	}
	proxy.await("counters_behind", proxy.status)
	do(t, proxy.Addresses()[0], "INCRBY n:used 48", "INCRBY n:deleted 49")
	proxy.await(allIsWell, proxy.status)
}

func TestAdoptionWaitsForProxiesWithoutThePattern(t *testing.T) {
	server, pool, counters := poolAndCounters(t)
	earlier := runApp(t, pool)
	earlier.await("[OK]", func() string { return earlier.reply("SET", "ordinary", 1) })
	proxy := runApp(t, pool+counters) // its search finds nothing
	earlier.expect("INCR", "n:a", "[1]")
	proxy.expect("INCR", "n:a", awaitsAdoption)
	proxy.expectNoAdoption("does not show the same patterns")
	earlier.stop()

	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for _, err := server.Do("INCR", "n:a"); err == nil && t.Context().Err() == nil; _, err = server.Do("INCR", "n:a") {
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	}()
	t.Cleanup(func() { <-stopped })
	proxy.expectNoAdoption("a client still changes")
	close(stop)
	<-stopped
	runApp(t, pool+counters).adopt(false)
	proxy.expect("INCR", "n:a", fmt.Sprintf("[%v]", do(t, server.Addr(), "INCR n:a")))
}

func TestNewCountersNeedTheirPoolUntilThePatternIsSettled(t *testing.T) {
	server, pool, counters := poolAndCounters(t)
	do(t, server.Addr(), "SET n:old 4711")
	proxy := runApp(t, pool+counters)
	proxy.await("[1]", func() string { return proxy.reply("INCR", "n:used") })
	server.Kill()
	for i := range 2 {
		proxy.await(fmt.Sprintf("[%d]", i+2), func() string { return proxy.reply("INCR", "n:used") })
		proxy.expect("INCR", "n:old", lacksPool)
		proxy.stop()
		proxy = runApp(t, pool+counters)
	}
	proxy.expectNoAdoption("--force")
	proxy.adopt(true)
	proxy.expect("INCR", "n:new", "[1]")
}

func TestSearchThatFailsSettlesNoCounters(t *testing.T) {
	server, pool, counters := poolAndCounters(t)
	do(t, server.Addr(), "SET n:old 4711", "ACL SETUSER default -scan")
	proxy := runApp(t, pool+counters)
	proxy.await("[1]", func() string { return proxy.reply("INCR", "n:new") })
	proxy.expect("INCR", "n:old", awaitsAdoption)
	proxy.expectNoAdoption("NOPERM")
}

func TestRecordOfASettledPatternOnlyCountsWithoutThePool(t *testing.T) {
	server, pool, counters := poolAndCounters(t)
	proxy := runApp(t, pool+counters)
	proxy.await("pattern", proxy.record)
	proxy.stop()
	server.Kill()
	proxy = runApp(t, pool+counters)
	proxy.await("[1]", func() string { return proxy.reply("INCR", "n:new") })
	proxy.stop()

	if err := server.Restart(); err != nil {
		t.Fatal(err)
	}
	do(t, server.Addr(), "SET n:old 4711") // as if the pattern had been away
	proxy = runApp(t, pool+counters)
	proxy.await("counters_unadopted", proxy.status)
	proxy.expect("INCR", "n:old", awaitsAdoption)
	proxy.await("{}", proxy.record)
	server.Kill()
	proxy.expect("INCR", "n:old", lacksPool)
}

func TestRemovalOfCountersIsReportedAfterARestart(t *testing.T) {
	server, pool, counters := poolAndCounters(t)
	proxy := runApp(t, pool+counters)
	proxy.await("number_of_cached_scripts:1", func() string { return fmt.Sprint(do(t, server.Addr(), "INFO")) })
	do(t, proxy.next.Quorums["safe"].Nodes[0], "SET "+counter.KeyPrefix+"earlier:a "+strings.Repeat("0", counter.ValueOffset)+"5")
	proxy.stop()
	for file, want := range map[string]string{pool + counters: "has 1 counter that this proxy no longer uses", pool: "have lately kept counters"} {
		proxy = runApp(t, file)
		proxy.await(want, proxy.status)
		proxy.stop()
	}
}

func TestReroutedCounterDoesNotStartOver(t *testing.T) {
	servers, cache, counters := cacheAndCounters(t)
	file := singleMember(t) + strings.Replace(cache, "health: {fall: 20, timeout: 10s}, ", "", 1)
	proxy := runApp(t, file)
	proxy.await(allIsWell, proxy.status)
	proxy.await("[OK]", func() string { return proxy.reply("SET", "n:old", 4711) })
	for _, server := range servers {
		if fmt.Sprint(do(t, server.Addr(), "EXISTS n:old")) == "1" {
			server.Kill()
		}
	}
	proxy.await("[0]", func() string { return proxy.reply("EXISTS", "n:old") })
	proxy.next = configWith(t, file+counters)
	if _, err := proxy.reload(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	proxy.await("heeded", func() string {
		return map[bool]string{false: "heeded"}[strings.Contains(proxy.reply("GET", "n:old"), "LOCKSET")]
	})
	proxy.expect("INCR", "n:old", lacksPool)
	proxy.expectNoAdoption("--force")
}

// record returns what the quorum remembers about its patterns.
func (r *runningApp) record() string {
	text, _, _ := r.quorums.Text("safe", "counters").Load(r.t.Context())
	return text
}

func TestKeysThatArriveInAPoolUnsettleItsCounters(t *testing.T) {
	_, pool, counters := poolAndCounters(t)
	other, _ := startServers(t, 1)
	do(t, other[0].Addr(), "SET n:old 4711")
	proxy := runApp(t, "topology: {sole_proxy: true}\n"+strings.Replace(pool, "{nodes", "{managed: true, nodes", 1)+counters)
	proxy.await("pattern", proxy.record)
	if _, err := proxy.pools.Operator().Rehome(t.Context(), "main", api.Rehome{From: []string{other[0].Addr()}}); err != nil {
		t.Fatal(err)
	}
	if got := proxy.record(); got != "{}" {
		t.Errorf("the record stays: %s", got)
	}
	proxy.expect("INCR", "n:old", awaitsAdoption)
}

func TestSlowPoolOverrulesTheRecordOfASettledPattern(t *testing.T) {
	server, pool, counters := poolAndCounters(t)
	proxy := runApp(t, pool+counters)
	proxy.await("pattern", proxy.record)
	proxy.stop()
	do(t, server.Addr(), "SET n:old 77", "CLIENT PAUSE 2500 ALL")
	runApp(t, pool+counters).expect("INCR", "n:old", awaitsAdoption)
}

func TestSettledPatternNeedsNoPoolThatHangs(t *testing.T) {
	server, pool, counters := poolAndCounters(t)
	proxy := runApp(t, pool+counters)
	proxy.await("pattern", proxy.record)
	proxy.stop()
	do(t, server.Addr(), "CLIENT PAUSE 600000 ALL")
	proxy = runApp(t, pool+strings.Replace(counters, "10s", "2s", 1))
	proxy.await("[1]", func() string { return proxy.reply("INCR", "n:new") })
	server.Kill()
}

func TestProxyWithoutThePatternVoidsTheRecord(t *testing.T) {
	_, pool, counters := poolAndCounters(t)
	proxy := runApp(t, pool+counters)
	proxy.await("pattern", proxy.record)
	proxy.stop()
	earlier := runApp(t, pool)
	earlier.await("[OK]", func() string { return earlier.reply("SET", "ordinary", 1) })
	proxy = runApp(t, pool+counters)
	proxy.await("{}", proxy.record)
}

func TestCounterBehindItsOrdinaryKeyIsReportedUnlessItWasLowered(t *testing.T) {
	server, pool, counters := poolAndCounters(t)
	do(t, server.Addr(), "MSET n:lowered 4711 n:overtaken 4711")
	proxy := runApp(t, pool+counters)
	proxy.adopt(false)
	do(t, proxy.Addresses()[0], "SET n:lowered 1")
	proxy.stop()
	do(t, server.Addr(), "INCRBY n:overtaken 100")
	proxy = runApp(t, pool+counters)
	proxy.await("counters_behind", proxy.status)
	for _, force := range []bool{false, true} {
		if got := proxy.adopt(force).Behind; got.Count != 1 || !strings.Contains(got.Examples[0], "n:overtaken") {
			t.Fatalf("these are behind: %+v", got)
		}
	}
	if got := proxy.HiddenCounters(); len(got) > 0 {
		t.Errorf("the warning stays: %+v", got)
	}
	proxy.expect("INCR", "n:overtaken", "[4712]")
}

func TestCountersSettleAgainOnOtherNodes(t *testing.T) {
	server, pool, counters := poolAndCounters(t)
	added, _ := startServers(t, 1)
	proxy := runApp(t, pool+counters)
	proxy.await("pattern", proxy.record)
	proxy.next = configWith(t, fmt.Sprintf("databases: [0, 1]\npools: {main: {nodes: ['%s', '%s']}}\n", server.Addr(), added[0].Addr())+counters)
	if _, err := proxy.reload(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	proxy.await(proxy.pools.Placement(), proxy.record)
}

func TestAdoptionAtMaxKeysSaysToRaiseIt(t *testing.T) {
	server, pool, counters := poolAndCounters(t)
	do(t, server.Addr(), "SET n:old 4711")
	runApp(t, pool+strings.Replace(counters, "deadline", "max_keys: 1, deadline", 1)).expectNoAdoption("raise max_keys to make room for 1 more counter,")
}

func TestAdoptionKnowsARestoredQuorum(t *testing.T) {
	server, pool, counters := poolAndCounters(t)
	do(t, server.Addr(), "SET n:old 900")
	proxy := runApp(t, pool+counters)
	if proxy.adopt(false).Restored {
		t.Error("a new quorum counts as restored")
	}
	proxy.stop()
	do(t, proxy.next.Quorums["safe"].Nodes[0], "FLUSHALL")
	restore := quorums.Restore{Config: proxy.next, Name: "safe", Source: "empty", Counters: func(quorums.CounterFunc) error { return nil }, Report: func(string) {}}
	if _, err := restore.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := runApp(t, pool+counters).adopt(false); !got.Restored || got.Adopted.Count != 1 {
		t.Errorf("the restore goes unnoticed: %+v", got)
	}
}
