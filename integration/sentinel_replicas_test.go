package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
	"ringmain/internal/testkit/tier"
)

// Each replica gets a value of its own, so a reply shows which server has answered.
func TestReplicasOfSentinelAnswerReadsOnlyWhileTheyFollowThePrimary(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	sentinel := sentineltest.NewFake(t)
	primaries := startRedis(t, 2, noSyncDelay...)
	addReplica := func(of int, value string) {
		r := redistest.Start(t, "replica-read-only", "no", "replicaof", fmt.Sprintf("127.0.0.1 %d", primaries[of].Port()))
		eventually(t, "the replica is connected", func() bool {
			return strings.Contains(r.Client().Info(t.Context(), "replication").Val(), "master_link_status:up")
		})
		succeed(t, r.Client().Set(t.Context(), "k", value, 0).Err())
		sentinel.AddReplica("one", r.Addr(), primaries[of].Addr(), "slave")
	}
	sentinel.SetPrimary("one", primaries[0].Addr(), 1, false)
	addReplica(0, "first")
	proxy := startFrom(t, fmt.Sprintf("listeners: ['127.0.0.1:0']\nloops: 2\npools: {main: {discovery: sentinel, reads: replica, sentinel: {addresses: ['%s']}, nodes: [{master: one}]}}\n", sentinel.Address))
	w := dial(t, proxy.addr)
	reads := func(value string) {
		t.Helper()
		eventually(t, "k is "+value, func() bool { return strings.HasSuffix(w.do("GET", "k"), "\r\n"+value+"\r\n") })
	}
	reads("first")
	expect(t, "SET", w.do("SET", "written", "1"), "+OK\r\n")
	if !holds(t, primaries[0], 0, "written") {
		t.Error("the write has not reached the primary")
	}

	succeed(t, primaries[1].Client().Set(t.Context(), "k", "promoted", 0).Err())
	sentinel.SetPrimary("one", primaries[1].Addr(), 2, true) // the sentinel still lists the first replica, which works
	reads("promoted")
	for range 20 {
		expect(t, "GET", w.do("GET", "k"), "$8\r\npromoted\r\n")
	}
	addReplica(1, "second")
	reads("second")
}

func TestReplicasOfRealSentinelsAnswerReads(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel() // sentinels are slow
	g := newSentinelTest(t)
	key := g.keys[1][0]
	w := dial(t, startFrom(t, sentinelPool([]string{g.sentinels[0].Addr()})+"    reads: replica\n    hedge: true\n").addr)
	eventually(t, "the replica answers", func() bool {
		return w.do("GET", key) == "$1\r\n0\r\n" && strings.Contains(g.replicas[1].Client().Info(t.Context(), "commandstats").Val(), "cmdstat_get:")
	})
}
