package integration

import (
	"fmt"
	"strings"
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

			producer := dial(t, address)
			producer.do(append([]string{"RPUSH", "jobs"}, strings.Fields(strings.Repeat("j ", count))...)...)
			for _, w := range workers {
				expect(t, "BRPOP", w.next(), "*2\r\n$4\r\njobs\r\n$1\r\nj\r\n")
			}
		})
	}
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
