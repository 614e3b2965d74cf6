package integration

import (
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/tier"
)

// hedging sends late reads to another replica, too. The timeout of requests is longer than the test may take.
func hedging(c *config.Config) {
	p := mainPool(c)
	p.Hedge = config.Hedge{On: true, After: config.AfterP99, BudgetPercent: 100}
	p.Timeouts.Request = 20 * config.Second
	p.Health.Fall = 100 // the replica must stay in use
}

// expectFastReads reads a key until a read was late because its server is suspended, and another server has answered it.
// Every read must return the value.
//
// On a busy machine, a read on the other server can be late first. Then the suspended server gets it as the second server,
// and gets no further single reads, because it has a pending one. So the reads come in a pipeline, which is long enough that
// the other server has even more pending reads before it ends.
func expectFastReads(t *testing.T, proxy *ringmain, w *wire, key string) {
	t.Helper()
	const won = "ringmain_server_hedged_reads_won_total"
	before := proxy.total(t, won)
	eventually(t, "a late read gets its reply from another server", func() bool {
		reads := int(proxy.pending(t)) + 2
		w.send(strings.Repeat(array("GET", key), reads))
		for _, reply := range w.replies(reads) {
			expect(t, "GET", reply, "$1\r\nv\r\n")
		}
		return proxy.total(t, won) > before
	})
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
func (r *ringmain) pending(t *testing.T) float64 {
	t.Helper()
	return r.total(t, "ringmain_server_requests_in_flight")
}

// total returns the sum of all series of a metric with labels.
func (r *ringmain) total(t *testing.T, metric string) (n float64) {
	t.Helper()
	for name, value := range r.series(t) {
		if strings.HasPrefix(name, metric+"{") {
			n += value
		}
	}
	return n
}

func TestLateReadsInAClusterAreAnsweredByThePrimary(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newReadCluster(t, "any", hedging, loops(1), withAdmin)
	for range 200 {
		expect(t, "GET", c.client.do("GET", "k"), "$1\r\nv\r\n")
	}
	succeed(t, c.nodes[c.replica].Stop())
	expectFastReads(t, c.proxy, c.client, "k")
	succeed(t, c.nodes[c.replica].Continue())
}
