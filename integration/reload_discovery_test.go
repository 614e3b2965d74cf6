package integration

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
	"ringmain/internal/testkit/tier"
)

// Pools that find their servers with Sentinel or DNS, a Redis Cluster and a pool that reroutes come and go while clients work.
// Clients get no old values. The new pools follow their servers to other addresses, and nothing is left of removed pools.
func TestPoolsOfAllKindsAreAddedAndRemoved(t *testing.T) {
	tier.Long(t)
	main, primaries, sentinel, dns := startRedis(t, 1)[0], startRedis(t, 2), sentineltest.NewFake(t), newDNSTest(t, 2)
	sentinel.SetPrimary("one", primaries[0].Addr(), 1, false)
	dns.setRecords(0)
	cluster, rerouted := startNodes(t, 3, 0), startRedis(t, 3)
	pools := map[string]string{
		"p1": fmt.Sprintf("{discovery: sentinel, sentinel: {addresses: ['%s']}, nodes: [{name: a, master: one}]}", sentinel.Address),
		"p2": fmt.Sprintf("{discovery: dns, dns: {server: '%s', interval: 1s}, nodes: ['%s:%s']}", dns.dns.Addr, dnsName, dns.port),
		"p3": fmt.Sprintf("{discovery: cluster, nodes: ['%s']}", cluster.nodes[1].Addr()),
		"p4": "{" + reroutingPool(rerouted) + "}",
	}
	with := func(names ...string) string {
		var listed, routes strings.Builder
		for _, name := range names {
			fmt.Fprintf(&listed, "  %s: %s\n", name, pools[name])
			fmt.Fprintf(&routes, ", {prefix: '%s:', pool: %[1]s}", name)
		}
		return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\ntopology: {sole_proxy: true}\npools:\n  main: {nodes: ['%s']}\n%sroutes: [{pool: main}%s]\n", main.Addr(), &listed, &routes)
	}
	r := startReloadable(t, with())
	load := startPrefixedLoad(t, 6, func(int) *wire { return dial(t, r.addr) })
	goroutines := 0
	for i, step := range [][]string{{"p1", "p3"}, {"p1", "p2", "p4"}, {"p2", "p4"}, {}, {"p2", "p1", "p3"}, {}, {"p1", "p2", "p4"}} {
		before := load.rounds.Load()
		if i > 3 { // the servers of the pools have old values from the last time
			r.refuses(with(step...))
			for _, s := range rerouted { // Ringmain deletes no data on servers that join a pool
				_, err := s.Do("FLUSHALL")
				succeed(t, err)
			}
		}
		r.text = with(step...)
		if _, err := r.app.Preview(); err != nil {
			t.Error(err)
		}
		r.reload(with(step...))
		eventually(t, "pipelines continue", func() bool { return load.rounds.Load() > before+10 || t.Failed() })
		if i == 3 {
			goroutines = runtime.NumGoroutine()
		}
	}
	load.stop()

	sentinel.SetPrimary("one", primaries[1].Addr(), 2, true)
	dns.setRecords(1)
	c := dial(t, r.addr)
	for key, server := range map[string]*redistest.Server{"p1:moved": primaries[1], "p2:moved": dns.servers[1]} {
		eventually(t, "the pool uses the new server", func() bool {
			c.do("SET", key, "v")
			return holds(t, server, 0, key)
		})
	}
	r.reload(with())
	for _, s := range append(primaries, dns.servers...) {
		eventually(t, "the connections to removed pools are closed", func() bool { return !strings.Contains(fmt.Sprint(mustDo(t, s, "CLIENT", "LIST")), "name=ringmain-") })
	}
	eventually(t, "the goroutines of removed pools have ended", func() bool { return runtime.NumGoroutine() <= goroutines+3 })
}
