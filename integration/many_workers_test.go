package integration

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// blockedAt returns the number of clients that are blocked at a server.
func blockedAt(t *testing.T, s *redistest.Server) int {
	t.Helper()
	return int(serverinfo.Info(fmt.Sprint(execute(t, s, "INFO", "clients"))).Number("blocked_clients"))
}

// blockClients connects n clients that wait for a job.
func blockClients(t *testing.T, address string, n int) (workers []*wire) {
	for range n {
		w := dial(t, address)
		w.command("BRPOP", "jobs", "0")
		workers = append(workers, w)
	}
	return workers
}

// giveJobs pushes a job for each worker of blockClients, and checks that each gets one.
func giveJobs(t *testing.T, address string, workers []*wire) {
	t.Helper()
	dial(t, address).do(append([]string{"RPUSH", "jobs"}, strings.Fields(strings.Repeat("j ", len(workers)))...)...)
	for _, w := range workers {
		expect(t, "BRPOP", w.next(), "*2\r\n$4\r\njobs\r\n$1\r\nj\r\n")
	}
}

func TestFiveThousandWorkersWaitAgainAfterAPlannedFailover(t *testing.T) {
	tier.Overload(t)
	tier.Needs(t, tier.Turn)
	const count, promised = 5000, 10 * time.Second
	for name, start := range map[string]starter{"sole": startSole, "fleet": startManagedFleet} {
		t.Run(name, func(t *testing.T) {
			former, next := redistest.Start(t, noSyncDelay...), redistest.Start(t, noSyncDelay...)
			p := start(t, durablePool, nodeWith(former, next))
			p.awaitCopies(1)
			address := p.proxies[0].Addr()
			workers := blockClients(t, address, count)
			eventually(t, "all workers wait", func() bool { return blockedAt(t, former) == count })

			finish := incrementThrough(t, []string{address})
			began := time.Now()
			p.switchTo("a", next)
			eventuallyWithin(t, 6*promised, "all workers wait again", func() bool { return blockedAt(t, next) == count })
			took := time.Since(began)
			finish()
			if t.Logf("%d workers wait again after %v", count, took.Round(time.Millisecond)); took > promised && tier.IsTorture() {
				t.Errorf("that is more than %v", promised)
			}

			giveJobs(t, address, workers)
		})
	}
}

func TestPlannedFailoverWaitsForTheWorkersOfAStalledProxy(t *testing.T) {
	tier.Long(t)
	const count = 500
	former, next := redistest.Start(t, noSyncDelay...), redistest.Start(t, noSyncDelay...)
	p := startManagedFleet(t, durablePool, nodeWith(former, next))
	p.awaitCopies(1)
	follower := p.proxies[3]
	workers := blockClients(t, follower.Addr(), count)
	eventually(t, "the workers wait", func() bool { return blockedAt(t, former) == count })

	succeed(t, follower.Stop())
	looks, roles := calls(t, former, "client|list"), calls(t, next, "replicaof")
	isPromoted := func() bool { return calls(t, next, "replicaof") > roles }
	var failover sync.WaitGroup
	defer failover.Wait()
	failover.Go(func() {
		if out, err := p.run("failover", "main", "a", "--to", next.Addr()); err != nil {
			t.Errorf("failover: %v\n%s", err, out)
		}
	})
	eventually(t, "the coordinator keeps looking for the workers, or has gone on", func() bool {
		return calls(t, former, "client|list") >= looks+5 || isPromoted()
	})
	if isPromoted() {
		t.Error("the replica is promoted although pops are pending")
	}
	succeed(t, follower.Continue())
	failover.Wait()

	giveJobs(t, p.Addr(), workers)
}

func TestWorkersOfSeveralProxiesLeaveRoomBelowMaxclients(t *testing.T) {
	const limit, reserve, each = 100, 16, 50
	server := redistest.Start(t, "maxclients", fmt.Sprint(limit))
	first, second := start(t, servers(server)), start(t, servers(server), requestTimeout(2*time.Second))
	blockClients(t, first.addr, each)
	eventually(t, "the first workers wait", func() bool { return blockedAt(t, server) == each })
	blockClients(t, second.addr, reserve)
	eventually(t, "further workers wait", func() bool { return blockedAt(t, server) == each+reserve })
	last := blockClients(t, second.addr, each)[each-1].next()
	if !strings.HasPrefix(last, "-ERR max number of clients reached: ") || !strings.Contains(last, "raise its maxclients") {
		t.Errorf("a worker beyond the limit gets %q", last)
	}
	if n := blockedAt(t, server); n > limit-reserve {
		t.Errorf("%d workers wait", n)
	}
	w := dial(t, second.addr)
	w.do("HELLO", "3") // so the next command needs a new shared connection
	expect(t, "GET", w.do("GET", "k"), "_\r\n")
}
