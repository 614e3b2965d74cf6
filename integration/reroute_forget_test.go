package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestPlainWritesUnderWaySucceedWhenTheirServerFails(t *testing.T) {
	tier.Long(t)
	for topology, start := range map[string]starter{"sole": startSole, "fleet": startManagedFleet} {
		for _, fault := range []string{"hang", "restart"} {
			t.Run(topology+" "+fault, func(t *testing.T) {
				servers := startRedis(t, 3)
				writesUnderWay(t, start(t, cachePool, nodesAt(servers...), "timeouts: {request: 3s, connect: 3s, reroute: 1m}", "health: {timeout: 1s}"), servers, fault == "restart")
			})
		}
	}
}

// writesUnderWay stops the first server, sends it writes, and lets it go on once they have succeeded, or restarts it from a dump.
func writesUnderWay(t *testing.T, p *managedPool, servers []*redistest.Server, restarts bool) {
	proxy, victim := p.proxies[len(p.proxies)-1], servers[0]
	client := dial(t, proxy.Addr())
	var keys, others []string // of the victim, and of other servers
	for i := 0; len(keys) < 12 || len(others) < 2; i++ {
		key := fmt.Sprint("key", i)
		expect(t, "SET", client.do("SET", key, "old"), "+OK\r\n")
		if n, _ := victim.Do("EXISTS", key); n == int64(1) {
			keys = append(keys, key)
		} else {
			others = append(others, key)
		}
	}
	many := []string{"DEL", keys[9]}
	for i := range 20_000 {
		many = append(many, fmt.Sprint("missing", i))
	}
	writes := []struct {
		args  []string
		reply string
	}{
		{[]string{"SET", keys[0], "new", "EX", "100"}, "+OK"},
		{[]string{"SETEX", keys[1], "100", "new"}, "+OK"},
		{[]string{"PSETEX", keys[2], "100000", "new"}, "+OK"},
		{[]string{"MSET", others[0], "new", keys[3], "new"}, "+OK"},
		{[]string{"DEL", keys[4], others[1]}, ":1"},
		{[]string{"UNLINK", keys[5]}, ":0"},
		{[]string{"EXPIRE", keys[6], "100"}, ":0"},
		{[]string{"PEXPIRE", keys[7], "1"}, ":0"},
		{[]string{"SET", keys[8], strings.Repeat("v", 2<<20)}, "+OK"},
		{many, ":0"},
		{[]string{"SET", keys[10], "new", "XX"}, "-UNCERTAIN"},
	}
	clients := make([]*wire, len(writes))
	for i := range clients {
		clients[i] = dial(t, proxy.Addr())
		clients[i].do("GET", keys[11]) // so that its loop has a connection
	}
	_, err := victim.Do("SAVE")
	succeed(t, err)
	succeed(t, victim.Stop())
	for i, w := range writes {
		clients[i].command(w.args...)
	}
	if restarts {
		proxy.await("the writes are under way", func() bool {
			_, metrics := proxy.http.get(t, "/metrics")
			return strings.Contains(metrics, fmt.Sprintf(`ringmain_server_requests_in_flight{node="a",pool="main"} %d`, len(writes))) ||
				strings.Contains(metrics, `ringmain_server_up{node="a",pool="main"} 0`)
		})
		victim.Kill()
		succeed(t, victim.Restart())
	}
	for i, w := range writes {
		if got := clients[i].next(); !strings.HasPrefix(got, w.reply) {
			t.Errorf("%s: got %q, want %s", w.args[0], got, w.reply)
		}
	}
	if !restarts {
		succeed(t, victim.Continue())
	}
	for _, d := range p.proxies {
		d.awaitNode("a", "it is back", func(s api.ServerState) bool { return s.State == "up" })
	}
	for _, d := range p.proxies {
		if got := dial(t, d.Addr()).do(slices.Concat([]string{"MGET"}, keys[:10])...); got != "*10\r\n"+repeat(10, "$-1\r\n") {
			t.Errorf("after the return, MGET gets %q", clip(got))
		}
	}
	expect(t, "the other part of the MSET", client.do("GET", others[0]), "$3\r\nnew\r\n")
	if !restarts {
		expect(t, "a key that nobody has used", client.do("GET", keys[11]), "$3\r\nold\r\n")
	}

	proxy.await("the status tells of the waits", func() bool {
		out, _ := proxy.runWithin(testTimeout, "status") // whatever its level
		return strings.Contains(out, "waited for node a, for up to") && strings.Contains(out, "The cache forgot 10 writes.")
	})
	proxy.await("the log tells of the waits", func() bool { return strings.Contains(proxy.Log(), "commands have waited for a server") })
	if _, metrics := proxy.http.get(t, "/metrics"); !strings.Contains(metrics, `ringmain_node_waits_total{end="forgotten",node="a",pool="main"} 10`) {
		t.Errorf("the metrics lack the forgotten writes:\n%s", metrics)
	}
}
