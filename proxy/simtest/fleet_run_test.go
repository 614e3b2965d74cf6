package simtest

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/pools/topology"
	"ringmain/internal/testkit/tier"
)

const clientCount = 8

// reroute runs a fleet with clients, and with faults of the servers and the proxy.
func reroute(seed uint64, trace io.Writer, m fleetMutant) (*fleet, error) {
	f := newFleet(seed, trace, m)
	defer f.end()
	f.history.LooseClocks()
	if !f.w.RunUntil(f.healthy, 10*time.Second) {
		return f, fmt.Errorf("the proxy does not start")
	}
	var all []*fleetClient
	for i := range clientCount {
		p := &fleetClient{f: f, number: i, address: proxyAddress(i % f.kind.loops)}
		all = append(all, p)
		p.start()
	}
	span := 4 * time.Second
	if m.slowController {
		f.patience, span = 5*time.Second, 8*time.Second
	}
	f.scheduleSaves(f.w.Now() + span)
	f.injectFleetFaults(span, int(span/time.Second)+f.w.Rand().IntN(8))
	f.run(span)
	if f.fault == nil {
		f.closing = true
		f.heal()
		f.finish(all)
	}
	if err := f.history.Check(); err != nil {
		f.w.Logf("fleet", "FAULT %v", err)
		return f, err
	}
	return f, f.fault
}

// end stops the coroutine of the current proxy, which would keep the whole simulation in memory.
func (f *fleet) end() {
	if f.proxy != nil {
		f.proxy.driver.halt()
	}
}

// finish ends the clients, waits for all servers to be back, and checks everything.
func (f *fleet) finish(all []*fleetClient) {
	f.adoptServers()
	if !f.w.RunUntil(func() bool { return ended(all) && f.healthy() }, time.Minute) {
		f.fail("after a minute clients still wait, or servers are not back: %+v", f.statuses())
		return
	}
	f.run(2 * time.Second)
	var last []*fleetClient
	for i := range f.kind.loops {
		p := &fleetClient{f: f, number: clientCount + i, address: proxyAddress(i)}
		left := f.keys
		p.script = func() (requests []*request) {
			for ; len(left) > 0 && len(requests) < 20; left = left[1:] {
				requests = append(requests, &request{args: []string{"GET", left[0]}, kind: "$"})
			}
			return requests
		}
		last = append(last, p)
		p.start()
	}
	if !f.w.RunUntil(func() bool { return ended(last) && f.healthy() }, time.Minute) {
		f.fail("at the end clients still wait, or servers are not back")
	}
	if err := f.misplacedKeys(); err != nil {
		f.fail("%v", err)
	}
	if err := f.audit.check(); err != nil {
		f.fail("%v", err)
	}
}

// adoptServers plays the operator: twice a second, it adopts and empties the servers whose marker
// is missing, for example because of an eviction.
func (f *fleet) adoptServers() {
	if f.proxy != nil && slices.ContainsFunc(f.proxy.status, func(s topology.Status) bool { return strings.Contains(s.Reason, "adopt") }) {
		f.proxy.driver.adopt()
	}
	f.chaos.After(500*time.Millisecond, f.adoptServers)
}

func (f *fleet) statuses() any {
	if f.proxy == nil {
		return "the proxy is dead"
	}
	return f.proxy.status
}

func ended(all []*fleetClient) bool {
	for _, p := range all {
		if !p.ended {
			return false
		}
	}
	return true
}

// sum adds up the statistics of many runs.
type sum struct {
	mu sync.Mutex
	stats
}

func (s *sum) add(f *fleet) {
	stats := f.history.Stats()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.takenOut += f.stats.takenOut
	s.rerouted += f.stats.rerouted
	s.returns += f.stats.returns
	s.emptied += f.stats.emptied
	s.starts += f.starts
	s.endings += f.stats.endings
	s.reads += stats.Reads
	s.hits += stats.Hits
	s.writes += stats.Writes
	s.uncertain += stats.Uncertain
	s.longest = max(s.longest, f.stats.longest)
	s.coldKeys += len(f.coldKeys)
}

func TestReroutingNeverReturnsAnOlderValue(t *testing.T) {
	var s sum
	n := tier.Seeds(200, 40_000)
	exploreNear(t, n, 100, func(seed uint64, trace io.Writer) (int, error) {
		m := fleetMutant{}
		if seed%2 == 0 { // under conditions in which mutants are caught
			m.conditions = protocolMutants[seed/2%uint64(len(protocolMutants))].in
		}
		m.near = nearOn(seed)
		f, err := reroute(seed, trace, m)
		s.add(f)
		return f.nearHits(), err
	})
	t.Logf("%+v", s.stats)
	if _, _, replay := oneSeed(t); !replay && (s.hits < s.reads/2 || s.takenOut < n || s.rerouted < n || s.returns < n || s.starts < n) {
		t.Error("the runs have too few faults, or too many, to prove anything")
	}
}

func TestFleetRunsWithTheSameSeedAreIdentical(t *testing.T) {
	for seed := uint64(1); seed <= 3; seed++ {
		var first, second bytes.Buffer
		_, errFirst := reroute(seed, &first, fleetMutant{})
		_, errSecond := reroute(seed, &second, fleetMutant{})
		if !bytes.Equal(first.Bytes(), second.Bytes()) || fmt.Sprint(errFirst) != fmt.Sprint(errSecond) {
			t.Fatalf("two runs with seed %d differ", seed)
		}
		if first.Len() < 100_000 {
			t.Fatalf("the trace of seed %d has %d bytes", seed, first.Len())
		}
	}
}
