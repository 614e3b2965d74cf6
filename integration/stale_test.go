package integration

import (
	"testing"
	"time"

	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// checkLedger reports the wrong replies in a load's ledger.
func checkLedger(t testing.TB, l *ledger.Load) {
	t.Helper()
	t.Log(l)
	for _, fault := range l.Faults() {
		t.Error(fault)
	}
}

// succeed ends the test if there is an error.
func succeed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// This test shows that the ledger finds stale values, and that the faults in these tests cause them: twemproxy ejects
// servers, and uses them again without removing stale keys.
func TestTwemproxyThatEjectsServersServesStaleValues(t *testing.T) {
	t.Parallel()
	lasts := 3 * time.Second
	if torture() {
		lasts = time.Minute
	}
	list := startRedis(t, 5)
	var addresses []string
	for _, s := range list {
		addresses = append(addresses, s.Addr())
	}
	proxy := redistest.Nutcracker(t, addresses, "ketama", "fnv1a_64", "hash_tag", `"{}"`, "timeout", "100",
		"auto_eject_hosts", "true", "server_failure_limit", "1", "server_retry_timeout", "200")
	l := ledger.New(ledger.Options{Addr: proxy.Addr(), Actors: 8, Pairs: 60, Plain: true, MayClose: true,
		Classify: func(string) ledger.Outcome { return ledger.Uncertain }})
	defer l.Close()
	succeed(t, l.Fill(testTimeout))
	l.Begin()
	injector := &faultInjector{faulty: newFaultyServers(list, 2, time.Second, 1), faults: append(pauses, crashes...)}
	began := time.Now()
	err := injector.run(lasts)
	for err == nil && l.Wrong.Load() == 0 && time.Since(began) < 10*lasts { // a few faults can all miss the keys that are written
		err = injector.run(lasts)
	}
	l.End()
	succeed(t, err)
	t.Logf("twemproxy for %v: %v; faults: %v", time.Since(began).Round(time.Second), l, injector.counts)
	if l.Wrong.Load() == 0 {
		t.Error("no stale read was found")
	}
	if l.Hits.Load()*3 < l.Reads.Load() {
		t.Error("too few reads found a value")
	}
}

// If a pool does not reroute, nothing is lost or stale as long as the servers keep their data, whatever the network
// does.
func TestPoolThatDoesNotRerouteLosesNothingIfServersPauseOrTheNetworkFails(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	lasts := 3 * time.Second
	if torture() {
		lasts = time.Minute
	}
	list := startRedis(t, 3)
	faulty := newFaultyServers(list, 2, time.Second, 2)
	addresses := append(throughToxicLinks(t, faulty), list[2])
	r := start(t, addresses, loops(2), healthChecks(100*time.Millisecond), probeTimeout(500*time.Millisecond), requestTimeout(300*time.Millisecond))
	l := ledger.New(ledger.Options{Addr: r.Addr(), Actors: 8, Pairs: 60, Seed: 2,
		MayClose: true}) // in the middle of a reply
	t.Cleanup(l.Close)
	succeed(t, l.Fill(testTimeout))
	l.Begin()
	injector := &faultInjector{faulty: faulty, faults: append(linkFaults(), pauses...), first: 4, least: 6} // all that lose data
	err := injector.run(lasts)
	l.End()
	succeed(t, err)
	succeed(t, l.Read(testTimeout))
	checkLedger(t, l)
	if n := l.Forgotten.Load(); n > 0 {
		t.Errorf("%d reads found that a written value was lost", n)
	}
	t.Logf("faults: %v", injector.counts)
}
