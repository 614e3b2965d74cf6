package integration

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/testkit/dnstest"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// dnsTest is a Ringmain that finds its servers by a DNS name. The servers have different addresses and the same port.
type dnsTest struct {
	*testing.T
	dns     *dnstest.Server
	servers []*redistest.Server
	hosts   []string
	nodes   []string // the names of the servers' nodes
	port    string
	proxy   *ringmain
}

// dnsName is the name that Ringmain looks up.
const dnsName = "cache.test"

// newDNSTest starts n servers. The name has no addresses yet.
func newDNSTest(t *testing.T, n int) *dnsTest {
	tier.Linux(t)
	r := &dnsTest{T: t, dns: dnstest.Start(t), servers: startRedis(t, n)}
	first := redistest.StartRelay(t, r.servers[0].Addr())
	_, r.port, _ = net.SplitHostPort(first.Addr())
	for i, s := range r.servers {
		r.hosts = append(r.hosts, "127.0.0."+strconv.Itoa(i+1))
		r.nodes = append(r.nodes, net.JoinHostPort(r.hosts[i], r.port))
		if i == 0 {
			continue
		}
		relay, err := redistest.NewRelayAt(r.nodes[i], s.Addr())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(relay.Close)
	}
	return r
}

// configuration returns a configuration that uses the name. more is added to the pool.
func (r *dnsTest) configuration(more string) string {
	return "listeners: [{address: '127.0.0.1:0'}]\nloops: 2\npools:\n  main:\n    discovery: dns\n    dns: {server: '" + r.dns.Addr +
		"', interval: 1s}\n    nodes: ['" + dnsName + ":" + r.port + "']\n    health: {interval: 100ms}\n" + more
}

// start starts Ringmain after setting the name's addresses to those of some servers.
func (r *dnsTest) start(servers ...int) {
	r.Helper()
	r.setRecords(servers...)
	r.proxy = startFrom(r.T, r.configuration(""))
}

// setRecords sets the name's addresses to those of some servers.
func (r *dnsTest) setRecords(servers ...int) {
	var list []string
	for _, i := range servers {
		list = append(list, r.hosts[i])
	}
	r.dns.Set(dnsName, list...)
}

// listServers returns the servers that INFO lists.
func (r *dnsTest) listServers() (names []string) {
	w := dial(r.T, r.proxy.addr)
	defer w.Close()
	for line := range strings.Lines(w.do("INFO", "servers")) {
		if _, rest, ok := strings.Cut(line, ":name="); ok {
			name, _, _ := strings.Cut(rest, ",")
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// awaitServers waits until the pool has exactly these servers.
func (r *dnsTest) awaitServers(servers ...int) {
	r.Helper()
	var want []string
	for _, i := range servers {
		want = append(want, r.nodes[i])
	}
	slices.Sort(want)
	eventually(r.T, fmt.Sprint("the servers are ", want), func() bool { return slices.Equal(r.listServers(), want) })
}

// awaitDisconnect waits until Ringmain has no connection to a server.
func (r *dnsTest) awaitDisconnect(server int) {
	r.Helper()
	eventually(r.T, "the connections to a server are closed", func() bool {
		list, err := r.servers[server].Client().ClientList(r.Context()).Result()
		return err == nil && !strings.Contains(list, " name=ringmain-")
	})
}

// keyOf writes keys that begin with prefix until one of them is on a server, and returns it. Its value is v.
func (r *dnsTest) keyOf(server int, prefix string) string {
	r.Helper()
	w := dial(r.T, r.proxy.addr)
	defer w.Close()
	for n := range 1000 {
		if key := fmt.Sprint(prefix, n); w.do("SET", key, "v") == "+OK\r\n" && holds(r.T, r.servers[server], 0, key) {
			return key
		}
	}
	r.Fatal("found no key on that server")
	return ""
}
