package app

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
)

// warmCounters is how many counters a warm server has. Some of them belong on each server.
const warmCounters = 20

func warmUp(t *testing.T, server *redistest.Server) {
	for i := range warmCounters {
		do(t, server.Addr(), fmt.Sprintf("SET n:%d 4711", i))
	}
	do(t, server.Addr(), "SET n:text words", "HSET n:hash a 1", "SELECT 1", "SET n:0 99")
}

func (r *runningApp) expectWarmCounters(want string) {
	r.t.Helper()
	for i := range warmCounters {
		r.expect("INCR", fmt.Sprint("n:", i), want)
	}
}

func (r *runningApp) expectPoolStaysUnadopted(empty bool, want string) {
	r.t.Helper()
	if err := r.pools.Operator().Adopt(r.t.Context(), "main", empty); err == nil || !strings.Contains(err.Error(), want) {
		r.t.Fatalf("adopt is not refused with %q: %v", want, err)
	}
}

func TestCountersSurviveTheAdoptionOfAWarmServer(t *testing.T) {
	const sole = "topology: {sole_proxy: true}\n"
	for _, kind := range []string{"cache", "durable pool", "new fleet"} {
		t.Run(kind, func(t *testing.T) {
			servers, pool, counters := cacheAndCounters(t)
			warmUp(t, servers[0])
			topology := sole
			if kind != "cache" {
				pool = strings.Replace(pool, "on_node_down: reroute", "managed: true", 1)
			}
			if kind == "new fleet" {
				topology = singleMember(t)
			}
			proxy := runApp(t, "databases: [0, 1]\n"+topology+pool+counters)
			proxy.await("has not adopted yet", func() string { return proxy.reply("GET", "n:cold") })
			proxy.expectWarmCounters("has not adopted yet")
			if status := proxy.status(); !strings.Contains(status, "New counters are refused") ||
				strings.Index(status, awaitsAdoption) > strings.Index(status, "ringmain adopt") {
				t.Errorf("the status does not begin with the counters: %s", status)
			}
			proxy.expectPoolStaysUnadopted(false, "run ringmain quorum adopt")
			if kind != "new fleet" { // which refuses --empty anyway
				proxy.expectPoolStaysUnadopted(true, "run ringmain quorum adopt")
			}
			if got := proxy.adopt(false); got.Adopted.Count != warmCounters+1 || got.Others.Count != 2 {
				t.Fatalf("the adoption reports %+v", got)
			}
			proxy.expectWarmCounters("[4712]")
			proxy.expect("INCR", "n:cold", "has not adopted yet")
			if err := proxy.pools.Operator().Adopt(t.Context(), "main", false); err != nil {
				t.Fatal(err)
			}
			proxy.expectWarmCounters("[4713]")
			proxy.await("[1]", func() string { return proxy.reply("INCR", "n:cold") })
			if got := fmt.Sprint(do(t, proxy.Addresses()[0], "SELECT 1", "INCR n:0")); got != "100" {
				t.Errorf("in database 1, INCR returns %s", got)
			}
		})
	}
}

func TestAdoptDeletesNoNumberThatIsAheadOfItsCounter(t *testing.T) {
	servers, cache, counters := cacheAndCounters(t)
	warmUp(t, servers[0])
	do(t, servers[0].Addr(), "SELECT 15", "SET in-the-refuge 1")
	proxy := runApp(t, "topology: {sole_proxy: true}\n"+cache+counters)
	proxy.expectWarmCounters("has not adopted yet")
	proxy.adopt(false)
	do(t, servers[0].Addr(), "INCRBY n:3 10")
	proxy.expectPoolStaysUnadopted(true, `"n:3" is at 4711, not 4721`)
	do(t, proxy.Addresses()[0], "INCRBY n:3 10")
	if err := proxy.pools.Operator().Adopt(t.Context(), "main", true); err != nil {
		t.Fatal(err)
	}
	proxy.expect("INCR", "n:3", "[4722]")
}

// The server has no number yet, but its clients may still count there.
func TestNoSearchSettlesCountersWhileANewcomerWaits(t *testing.T) {
	servers, cache, counters := cacheAndCounters(t)
	for i := range warmCounters {
		do(t, servers[0].Addr(), fmt.Sprintf("SET ordinary:%d 1", i))
	}
	proxy := runApp(t, "topology: {sole_proxy: true}\n"+cache+counters)
	proxy.await("New counters are refused", proxy.status)
	if _, err := proxy.pools.FindCounters(t.Context(), false, "n:*", func([]byte) bool { return true }, func(string) {}); err == nil {
		t.Error("the search counts as complete")
	}
	if got := proxy.record(); strings.Contains(got, "pattern") {
		t.Errorf("the pattern is settled: %s", got)
	}
	if err := proxy.pools.Operator().Adopt(t.Context(), "main", true); err != nil {
		t.Fatal(err)
	}
	proxy.await("pattern", proxy.record)
}
