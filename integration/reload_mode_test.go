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

// withoutRerouting changes the result of reroutingText: the pool does not reroute.
var withoutRerouting = strings.NewReplacer("on_node_down: reroute, ", "", ", max_down_percent: 50", "")

// A pool begins to reroute, uses another refuge, and ceases to reroute, again and again, while two of the servers fail.
func TestPoolBeginsAndCeasesToRerouteWithoutOldValues(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	lasts := 6 * time.Second
	if torture() {
		lasts = 2 * time.Minute
	}
	list, rng := startRedis(t, 3), rand.New(rand.NewPCG(8, 9))
	text := func(settings string) string {
		return shortTimeouts(reroutingText(list, []int{1, 1, 1}, fmt.Sprintf(fastChecks, 50)+settings))
	}
	plain := withoutRerouting.Replace(text(""))
	r := startReloadable(t, plain)
	load := ledger.New(ledger.Options{Addr: r.addr, Actors: 6, Pairs: 40, Seed: 5})
	t.Cleanup(load.Close)
	succeed(t, load.Fill(testTimeout))
	load.Begin()
	// Without rerouting, Ringmain also uses a server that returns with an old dump.
	injector := &faultInjector{faulty: newFaultyServers(list, 2, 8*soon, 7), faults: append(slices.Clip(pauses), crashes[0])}
	var enough atomic.Bool
	injector.enough = enough.Load
	var faults sync.WaitGroup
	var failed error
	faults.Go(func() { failed = injector.run(lasts) })
	t.Cleanup(faults.Wait)
	changes := map[string]int{}
	for end := time.Now().Add(lasts); injector.goesOn(end); {
		before := r.text
		r.text = []string{plain, text(""), text(", refuge_database: 14")}[rng.IntN(3)]
		if r.text == before {
			continue
		}
		if _, err := r.app.Reload(t.Context(), false); err != nil {
			if !strings.Contains(err.Error(), "can only change while all servers are in use") && !refusedBecauseOfFaults(err) {
				t.Fatalf("%v\n%s", err, r.text)
			}
			r.text = before
			changes["refused"]++
			continue
		}
		changes[fmt.Sprint("reroutes: ", r.text != plain)]++
		enough.Store(changes["reroutes: true"] >= 2 && changes["reroutes: false"] >= 1)
		hits := load.Hits.Load()
		happens(time.Second, func() bool { return load.Hits.Load() > hits+200 })
	}
	faults.Wait()
	succeed(t, failed)
	load.End()
	checkLedger(t, load)
	t.Logf("%v, %d reads with a value", changes, load.Hits.Load())
	if strings.Contains(r.log.String(), "rerouting has ended") || !enough.Load() {
		t.Errorf("%v; the log:\n%s", changes, r.log.String())
	}
}

// When a pool begins or ceases to reroute, clients find all their keys.
func TestPoolKeepsItsDataWhenItBeginsToReroute(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 3)
	rerouting := "databases: [0, 3]\n" + hangTimeouts(reroutingText(list, []int{1, 1, 1}, fmt.Sprintf(fastChecks, 50)))
	plain := withoutRerouting.Replace(rerouting)
	r := startReloadable(t, plain)
	eventually(t, "the pool is served", func() bool { return refusals(t, r.addr) == 0 })
	third, last := dial(t, r.addr), dial(t, r.addr)
	expectReplies(t, third, [2]string{"SELECT 3", "+OK"}, [2]string{"SET a 1", "+OK"})
	expectReplies(t, last, [2]string{"SELECT 15", "+OK"}, [2]string{"SET a 1", "+OK"})
	r.refuses(rerouting) // because of the key in database 15
	expectReplies(t, last, [2]string{"DEL a", ":1"})
	r.reload(rerouting)
	if got, err := last.receive(); err == nil {
		t.Errorf("the client in database 15 got %q", got)
	}
	expectReplies(t, third, [2]string{"GET a", "$1\r\n1"})
	if kept := keptKeys(t, r.addr); kept != fleetKeys {
		t.Errorf("%d of %d keys are left when the pool has begun to reroute", kept, fleetKeys)
	}

	succeed(t, list[1].Stop())
	eventually(t, "the keys of the server are rerouted", func() bool { return stateOf(r.addr, nodeName(1)) == "rerouted" && refusals(t, r.addr) == 0 })
	r.refuses(plain)
	succeed(t, list[1].Continue())
	eventually(t, "the server is used again", func() bool { return stateOf(r.addr, nodeName(1)) == "up" && refusals(t, r.addr) == 0 })
	r.reload(plain)
	if kept := keptKeys(t, r.addr); kept != fleetKeys {
		t.Errorf("%d of %d keys are left when the pool has ceased to reroute", kept, fleetKeys)
	}
	for _, s := range list {
		if holds(t, s, 15, "__ringmain:marker") {
			t.Errorf("%s still has a marker", s.Addr())
		}
	}
}

// A server is down when the pool begins to reroute. Other servers take over its keys, and it is emptied when it returns.
func TestPoolBeginsToRerouteWhileAServerIsDown(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 3)
	rerouting := hangTimeouts(reroutingText(list, []int{1, 1, 1}, fmt.Sprintf(fastChecks, 50)))
	r := startReloadable(t, withoutRerouting.Replace(rerouting))
	eventually(t, "the pool is served", func() bool { return refusals(t, r.addr) == 0 })
	succeed(t, list[1].Stop())
	eventually(t, "the health checks find the server down", func() bool { return r.log.contains(`msg="server is down" pool=main node=b`) })
	r.reload(rerouting)
	eventually(t, "the keys of the server are rerouted", func() bool { return refusals(t, r.addr) == 0 })
	succeed(t, list[1].Continue())
	eventually(t, "the server is used again", func() bool { return stateOf(r.addr, nodeName(1)) == "up" })
	if !r.log.contains("server is emptied") {
		t.Error("the server was not emptied")
	}
}

// setAll sets the keys of the function refusals to a value. It returns how many commands were refused.
func setAll(t *testing.T, address, value string) (refused int) {
	t.Helper()
	c := dial(t, address)
	defer c.Close()
	for i := range fleetKeys {
		if c.do("SET", fmt.Sprint("key", i), value) != "+OK\r\n" {
			refused++
		}
	}
	return refused
}

// countValues returns how many of the keys that setAll has written have this value.
func countValues(t *testing.T, address, value string) (found int) {
	t.Helper()
	c := dial(t, address)
	defer c.Close()
	for i := range fleetKeys {
		if c.do("GET", fmt.Sprint("key", i)) == bulk(value) {
			found++
		}
	}
	return found
}

// startWithoutRerouting starts a pool that does not reroute, and sets all keys to "new". The result rerouting is the same configuration, but
// the pool reroutes.
func startWithoutRerouting(t *testing.T) (r *reloadable, list []*redistest.Server, rerouting string) {
	t.Helper()
	list = startRedis(t, 3)
	rerouting = reroutingText(list, []int{1, 1, 1}, fmt.Sprintf(fastChecks, 50))
	r = startReloadable(t, withoutRerouting.Replace(rerouting))
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "new") == 0 })
	return r, list, rerouting
}

// A server returns with data that nobody has adopted. Until then, clients write its keys on other servers.
func TestPoolDoesNotCeaseToRerouteWhileAServerIsNotAdopted(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 3)
	rerouting := hangTimeouts(reroutingText(list, []int{1, 1, 1}, fmt.Sprintf(fastChecks, 50)))
	setAll(t, list[1].Addr(), "old")
	succeed(t, list[1].Stop())
	r := startReloadable(t, rerouting)
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "new") == 0 })
	succeed(t, list[1].Continue())
	eventually(t, "the server is refused", func() bool { return awaitsAdoption(t, r.addr, "b") })
	r.refuses(withoutRerouting.Replace(rerouting))
	if old := countValues(t, r.addr, "old"); old > 0 {
		t.Errorf("%d keys have old values", old)
	}
}

// A server refuses its marker. Only this server must be out of use.
func TestServerWithoutMarkerDoesNotKeepThePoolFromRerouting(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	r, list, rerouting := startWithoutRerouting(t)
	executeOn(t, list[2], []string{"ACL", "SETUSER", "default", "-set"})
	r.reload(rerouting)
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "newer") == 0 })
	r.refuses(withoutRerouting.Replace(rerouting))
	executeOn(t, list[2], []string{"ACL", "SETUSER", "default", "+set"})
	eventually(t, "the server is used again", func() bool { return stateOf(r.addr, nodeName(2)) == "up" })
	r.reload(withoutRerouting.Replace(rerouting))
	if old := countValues(t, r.addr, "new"); old > 0 {
		t.Errorf("%d keys have old values", old)
	}
}

// Other programs may use the servers of a pool that does not reroute. Ringmain must not delete their data.
func TestPoolBeginsToRerouteOnlyIfItsServersHaveNoOtherKeys(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	r, list, rerouting := startWithoutRerouting(t)
	for _, s := range list {
		executeOn(t, s, []string{"SELECT", "5"}, []string{"SET", "job", "x"})
	}
	r.refuses(rerouting)
	r.text = rerouting
	found, err := r.app.Clean(t.Context(), "main", false)
	succeed(t, err)
	if n := found[0].Keys + found[1].Keys + found[2].Keys; n != 2 {
		t.Errorf("%d keys would be deleted: %+v", n, found)
	}
	_, err = r.app.Clean(t.Context(), "main", true)
	succeed(t, err)
	r.refuses(rerouting) // the cache would not spare the third job either
	for _, s := range list {
		executeOn(t, s, []string{"SELECT", "5"}, []string{"DEL", "job"})
	}
	r.reload(rerouting)
	if kept := countValues(t, r.addr, "new"); kept != fleetKeys {
		t.Errorf("%d of %d keys are left", kept, fleetKeys)
	}
}

// A pool gets another server and other settings at once. Before that, keys have moved, and their old copies are still there.
func TestKeysMoveAgainOnlyWhenTheirOldCopiesAreDeleted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 4)
	text := func(fourth int, more string) string {
		return reroutingText(list, []int{1, 1, 1, fourth}, fmt.Sprintf(fastChecks, 50)+more)
	}
	r := startReloadable(t, withoutRerouting.Replace(text(0, "")))
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "old") == 0 })
	r.reload(text(0, ""))
	load := dial(t, r.addr)
	for i := range 100 { // so that it takes a while to find the old copies
		args := []string{"MSET"}
		for k := range 500 {
			args = append(args, fmt.Sprint("x", i, "-", k), "")
		}
		if got := load.do(args...); got != "+OK\r\n" {
			t.Fatal(got)
		}
	}
	r.reload(text(1, ""))
	if refused := setAll(t, r.addr, "new"); refused > 0 {
		t.Errorf("%d commands were refused", refused)
	}
	r.reload(text(0, ", refuge_database: 14"))
	if old, kept := countValues(t, r.addr, "old"), countValues(t, r.addr, "new"); old > 0 || kept < fleetKeys/2 {
		t.Errorf("%d keys have old values, %d have current ones", old, kept)
	}
	r.refuses(withoutRerouting.Replace(text(1, ""))) // the keys would move at the same time
}

// A server leaves the pool and joins it again. In the meantime, clients have changed its former keys.
func TestCleanEmptiesAServerThatJoinsAPoolThatReroutes(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 3)
	text := func(third int) string {
		return reroutingText(list, []int{1, 1, third}, fmt.Sprintf(fastChecks, 50)+forgets)
	}
	r := startReloadable(t, text(1))
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "old") == 0 })
	r.reload(text(0))
	setAll(t, r.addr, "new")
	r.refuses(text(1))
	r.reload(text(1)) // after ringmain clean
	if old, kept := countValues(t, r.addr, "old"), countValues(t, r.addr, "new"); old > 0 || kept == 0 {
		t.Errorf("%d keys have old values, %d have current ones", old, kept)
	}
}
