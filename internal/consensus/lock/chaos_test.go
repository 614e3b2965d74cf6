package lock

import (
	"fmt"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

const chaosLength = 5 * time.Minute

// Each seed simulates a quorum with faults. RINGMAIN_TRACE_SEED=N prints the events of one seed.
// RINGMAIN_TORTURE=1 simulates a thousand hours.
func TestTwoClientsNeverHoldOneLock(t *testing.T) {
	first, seeds := tier.FirstSeed(t), tier.Seeds(40, int(1000*time.Hour/chaosLength))
	if one, err := strconv.ParseUint(os.Getenv("RINGMAIN_TRACE_SEED"), 10, 64); err == nil {
		first, seeds = one, 1
	}
	defer debug.SetGCPercent(debug.SetGCPercent(1000)) // collect garbage rarely, since the live heap is small
	began := time.Now()
	var mu sync.Mutex
	var total checker
	faults, batches := map[string]int{}, 0
	forSeeds(first, seeds, func(seed uint64) {
		c := newChaos(seed, "")
		c.run(chaosLength)
		c.checkLeftovers()
		mu.Lock()
		defer mu.Unlock()
		for _, f := range c.found {
			t.Errorf("seed %d: %s", seed, f)
		}
		total.grants += c.grants
		total.fenced += c.fenced
		total.extended += c.extended
		batches += c.servers[0].batches
		for name, n := range c.faults {
			faults[name] += n
		}
	})
	t.Logf("%d seeds, %v: %d grants, %d extended, %d numbers, %d batches; faults %v; %v", seeds, time.Duration(seeds)*chaosLength, total.grants, total.extended, total.fenced, batches, faults, time.Since(began).Round(time.Millisecond))
	if seeds > 1 && (total.grants < 30*seeds || total.extended < 4*seeds || total.fenced < 4*seeds || batches < seeds) {
		t.Error("too few locks were taken for a meaningful test")
	}
}

// forSeeds calls f for each seed from first on, on two goroutines.
func forSeeds(first uint64, count int, f func(seed uint64)) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for range 2 {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(count); i = next.Add(1) - 1 {
				f(first + uint64(i))
			}
		})
	}
	workers.Wait()
}

// checkLeftovers checks that nothing is left on servers and in proxies.
func (c *chaos) checkLeftovers() {
	for i, s := range c.servers {
		for k := range s.dump() {
			if _, ok := s.get(k); ok && !strings.HasPrefix(k, "__ringmain:q") && !strings.HasPrefix(k, "__ringmain:s") {
				c.fail("server %d still has %s", i, k)
			}
		}
	}
	for i, p := range c.proxies {
		e := p.engine
		if e.gate.capacity.window.InProgress() != 0 {
			c.fail("proxy %d still has %d operations in progress", i, e.gate.capacity.window.InProgress())
		}
		if len(e.gate.queues)+e.gate.queued+e.gate.bytes+len(e.gate.capacity.queue)+len(e.waiters)+e.waiting+e.pending+len(e.cache) > 0 {
			c.fail("proxy %d still has %d queues, %d waiting clients, %d background releases, %d remembered locks", i, len(e.gate.queues), len(e.waiters), e.pending, len(e.cache))
		}
	}
}

// mutants are versions of the algorithm with a deliberate fault. The number is a seed with which the checker finds the
// fault.
var mutants = map[string]uint64{
	"a majority of the live servers":                   1,
	"no quarantine":                                    15,
	"no drift allowance":                               495,
	"release by plain DEL":                             1,
	"rollback of votes that were not created":          5,
	"late deletes that do not look at the op":          21,
	"votes that come late count":                       27,
	"time while a machine is suspended does not count": 124,
	"numbers drawn in advance":                         2,
}

// The test begins with the seed in the table of mutants. After a change of the code, this seed may no longer show the
// fault, so the test also tries the next ones. RINGMAIN_HUNT=1 prints the first seed that shows it, for the table.
func TestCheckerFindsEveryMutant(t *testing.T) {
	hunt := os.Getenv("RINGMAIN_HUNT") != ""
	for _, name := range slices.Sorted(maps.Keys(mutants)) {
		first, most := mutants[name], uint64(200)
		if hunt {
			first, most = 1, 2000
		}
		found := ""
		for seed := first; seed < first+most && found == ""; seed++ {
			c := newChaos(seed, name)
			for c.begin(chaosLength); c.now < c.end && len(c.found) == 0; {
				c.pass(time.Second)
			}
			if len(c.found) > 0 {
				found = fmt.Sprintf("seed %d: %s", seed, c.found[0])
			}
		}
		if found == "" {
			t.Errorf("%s: the checker found nothing with %d seeds from %d on", name, most, first)
		} else if hunt {
			t.Logf("%s: %s", name, found)
		}
	}
}
