package integration

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// expected is a request with its reply. hung is set if it needs the server that hangs.
type expected struct {
	request request
	reply   string
	hung    bool
}

// mixed returns n commands on the keys of all servers. keys has the keys of each server, and hung is the number of the
// server that hangs.
func mixed(n int, keys [][]string, hung int) []expected {
	list := make([]expected, n)
	value := "$1\r\nv\r\n"
	for i := range list {
		server := i % len(keys)
		key := keys[server][i%len(keys[server])]
		switch i % 7 {
		case 0, 1, 2, 3:
			list[i] = expected{request(array("GET", key)), value, server == hung}
		case 4, 5:
			list[i] = expected{request(array("SET", key, "v")), "+OK\r\n", server == hung}
		default:
			next := (server + 1) % len(keys)
			list[i] = expected{request(array("MGET", key, keys[next][0], key)), "*3\r\n" + repeat(3, value), server == hung || next == hung}
		}
	}
	return list
}

// timedExchange sends a list of requests in one pipeline. It returns the replies, and the time until the last one.
func timedExchange(addr string, t *testing.T, list []expected) ([]string, time.Duration) {
	requests := make([]request, len(list))
	for i, e := range list {
		requests[i] = e.request
	}
	w := dial(t, addr)
	began := time.Now()
	replies, err := exchange(w, requests, 0)
	if err != nil {
		t.Error(err)
	}
	return replies, time.Since(began)
}

// checkReplies checks the replies of a pipeline. hangs is true if a server hangs.
func checkReplies(t *testing.T, list []expected, replies []string, hangs bool) {
	for i, reply := range replies {
		e := list[i]
		switch {
		case !hangs || !e.hung:
			if reply != e.reply {
				t.Errorf("reply %d of %d, to %q: %q, want %q", i, len(list), e.request, reply, e.reply)
				return
			}
		case !strings.HasPrefix(reply, "-CLUSTERDOWN node ") && !strings.HasPrefix(reply, "-UNCERTAIN node "):
			t.Errorf("reply %d of %d, to %q, which needs the server that hangs: %q", i, len(list), e.request, reply)
			return
		}
	}
}

// Pipelines of three lengths run at the same time, each through its own Ringmain: first normally, then while a server
// hangs, which delays them by one deadline, and again when each Ringmain knows that the server hangs.
func TestAServerThatHangsDelaysAPipelineByOneDeadlineHoweverLongItIs(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Foreign)
	const (
		deadline = 2 * time.Second
		hung     = 3
	)
	list := startRedis(t, 5)
	lengths := []int{50, 5_000, 50_000}
	var proxies []*ringmain
	for range lengths {
		proxies = append(proxies, start(t, servers(list...), requestTimeout(deadline), connectTimeout(deadline)))
	}
	keys := keysOf(t, proxies[0].Addr(), 500, list)
	var batches [][]expected
	for _, n := range lengths {
		batches = append(batches, mixed(n, keys, hung))
	}
	normal := pipelines(t, proxies, batches, false)
	if err := list[hung].Stop(); err != nil {
		t.Fatal(err)
	}
	first := pipelines(t, proxies, batches, true)
	second := pipelines(t, proxies, batches, true)
	t.Logf("normally %v, when the server hangs %v, when that is known %v", normal, first, second)
	for i, n := range lengths {
		// A busy machine may need more time for each command than before.
		usual := normal[i] + time.Duration(n)*100*time.Microsecond
		if first[i] < deadline*9/10 || tier.IsTorture() && first[i] > deadline*7/4+usual {
			t.Errorf("a pipeline of %d took %v, want one deadline of %v", n, first[i], deadline)
		}
		if tier.IsTorture() && second[i] > deadline*3/4+usual {
			t.Errorf("when the server is known to hang, a pipeline of %d took %v", n, second[i])
		}
	}
	recovers(t, list[hung], proxies, batches, keys[hung])
}

// pipelines runs several pipelines at the same time, each through a Ringmain of its own, and returns how
// long they took.
func pipelines(t *testing.T, proxies []*ringmain, batches [][]expected, hangs bool) []time.Duration {
	t.Helper()
	took := make([]time.Duration, len(batches))
	var all sync.WaitGroup
	for i, list := range batches {
		all.Go(func() {
			var replies []string
			replies, took[i] = timedExchange(proxies[i].Addr(), t, list)
			checkReplies(t, list, replies, hangs)
		})
	}
	all.Wait()
	if t.Failed() {
		t.FailNow()
	}
	return took
}

// recovers lets the server continue, and expects that all pipelines get the usual replies again.
func recovers(t *testing.T, s *redistest.Server, proxies []*ringmain, batches [][]expected, keys []string) {
	t.Helper()
	if err := s.Continue(); err != nil {
		t.Fatal(err)
	}
	for i, p := range proxies {
		eventually(t, fmt.Sprintf("proxy %d uses the server again", i), answers(t, p.Addr(), "$1\r\nv\r\n", "GET", keys[0]))
	}
	pipelines(t, proxies, batches, false)
}
