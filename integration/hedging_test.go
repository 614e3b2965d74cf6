package integration

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
)

// hedging sends late reads to another replica, too. The timeout of requests is longer than the test may take.
func hedging(c *config.Config) {
	p := mainPool(c)
	p.Hedge = config.Hedge{On: true, After: config.AfterP99, BudgetPercent: 5}
	p.Timeouts.Request = 20 * config.Second
	p.Health.Fall = 100 // the replica must stay in use
}

// expectFastReads reads a key while one of its servers is suspended, until a read was sent to a second server. Every read must
// return the value.
//
// Usually, the read was late because its server is suspended, and the second server has answered it. But on a busy machine,
// it is possible that a read on the other server is late first. Then the suspended server is the second one, and gets no
// further reads, because it has a pending one.
func expectFastReads(t *testing.T, proxy *ringmain, w *wire, key string) {
	t.Helper()
	late := func(metric string) (n float64) {
		for name, value := range proxy.series(t) {
			if strings.HasPrefix(name, metric+"{") {
				n += value
			}
		}
		return n
	}
	before := late("ringmain_server_hedged_reads_total")
	slowest := time.Duration(0)
	eventually(t, "a late read is sent to another server", func() bool {
		for range 20 {
			began := time.Now()
			expect(t, "GET", w.do("GET", key), "$1\r\nv\r\n")
			slowest = max(slowest, time.Since(began))
		}
		return late("ringmain_server_hedged_reads_total") > before
	})
	t.Logf("the slowest read took %v; %v reads were sent twice, and the second server answered %v of them first", slowest,
		late("ringmain_server_hedged_reads_total"), late("ringmain_server_hedged_reads_won_total"))
}

func TestLateReadsAreAnsweredByAnotherReplica(t *testing.T) {
	st := newReplicaTest(t, 1, 2, "replica", hedging, loops(1), withAdmin)
	w, key := dial(t, st.proxy.addr), st.keyOn(t, 0)
	for range 200 { // to know how long reads usually take
		expect(t, "GET", w.do("GET", key), "$1\r\nv\r\n")
	}
	for _, suspended := range st.replicas[0] {
		succeed(t, suspended.Stop())
		expectFastReads(t, st.proxy, w, key)
		succeed(t, suspended.Continue())
		eventually(t, "the replica answers the reads that it got", func() bool { return st.proxy.pending(t) == 0 })
	}
	expect(t, "SET", w.do("SET", key, "w"), "+OK\r\n")
	if n := calls(t, st.servers[0], "get"); n != 0 {
		t.Errorf("the primary got %d reads", n)
	}
}

// pending returns the number of requests without a reply.
func (r *ringmain) pending(t *testing.T) (n float64) {
	t.Helper()
	for name, value := range r.series(t) {
		if strings.HasPrefix(name, "ringmain_server_requests_in_flight{") {
			n += value
		}
	}
	return n
}

func TestLateReadsInAClusterAreAnsweredByThePrimary(t *testing.T) {
	t.Parallel()
	c := newReadCluster(t, "any", hedging, loops(1), withAdmin)
	for range 200 {
		expect(t, "GET", c.client.do("GET", "k"), "$1\r\nv\r\n")
	}
	succeed(t, c.nodes[c.replica].Stop())
	expectFastReads(t, c.proxy, c.client, "k")
	succeed(t, c.nodes[c.replica].Continue())
}
