package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
	"ringmain/internal/testkit/tier"
)

// leaving returns a configuration with the pool main and the ordinary pools p0, p1 and so on, with a server each. main
// has the settings of the pool main. Each of the routes is a prefix and a pool.
func leaving(main string, ordinary []*redistest.Server, routes ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\ntopology: {sole_proxy: true}\npools:\n  main: {%s}\n", main)
	for i, s := range ordinary {
		fmt.Fprintf(&b, "  p%d: {nodes: ['%s']}\n", i, s.Addr())
	}
	b.WriteString("routes:\n- {pool: main}\n")
	for i := range ordinary { // a pool needs a route
		routes = append(routes, fmt.Sprintf("p%d: p%[1]d", i))
	}
	for _, route := range routes {
		prefix, pool, _ := strings.Cut(route, " ")
		fmt.Fprintf(&b, "- {prefix: '%s', pool: %s}\n", prefix, pool)
	}
	return b.String()
}

// checkKeysLeave moves keys from the pool main to ordinary pools, and between these, while clients write and read them.
// disturb is called before each change.
func checkKeysLeave(t *testing.T, main string, disturb func(step int)) {
	const actors = 5 // the keys of each begin with its number
	ordinary := startRedis(t, 2)
	r := startReloadable(t, leaving(main, ordinary))
	load := ledger.New(ledger.Options{Addr: r.addr, Actors: actors, Pairs: 30, Seed: 7})
	t.Cleanup(load.Close)
	succeed(t, load.Fill(testTimeout))
	load.Begin()
	var routes []string
	for step := range 2 * actors {
		disturb(step)
		if step%2 == 0 {
			routes = append(routes, fmt.Sprintf("{%d: p0", step/2))
		} else {
			for i := range routes {
				routes[i] = strings.NewReplacer("p0", "p1", "p1", "p0").Replace(routes[i])
			}
		}
		r.reload(leaving(main, ordinary, routes...))
		before := load.Hits.Load()
		eventually(t, "the load goes on", func() bool { return load.Hits.Load() > before+300 })
	}
	r.refuses(leaving(main, ordinary, routes[:actors-1]...)) // main still has old values of the last keys
	load.End()
	checkLedger(t, load)
}

// reroutingPool returns the settings of a pool that reroutes.
func reroutingPool(list []*redistest.Server) string {
	var nodes []string
	for i, s := range list {
		nodes = append(nodes, fmt.Sprintf("{name: %s, address: '%s'}", nodeName(i), s.Addr()))
	}
	return "on_node_down: reroute, health: {interval: 100ms, timeout: 10s, hold: 100ms, hold_max: 400ms}, timeouts: {request: 10s, connect: 10s}, nodes: [" +
		strings.Join(nodes, ", ") + "]"
}

func TestKeysLeaveAPoolThatReroutesWithoutOldValues(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 3)
	injector := &faultInjector{faulty: newFaultyServers(list, 2, 8*soon, 7), faults: append(crashes, pauses...)}
	ended := make(chan error, 1)
	checkKeysLeave(t, shortTimeouts(reroutingPool(list)), func(step int) {
		if step > 0 {
			succeed(t, <-ended)
		}
		go func() { ended <- injector.run(time.Second) }()
	})
	succeed(t, <-ended)
}

func TestKeysLeaveAPoolWithSentinelWithoutOldValues(t *testing.T) {
	tier.Variant(t, "further reloads")
	tier.Needs(t, tier.Race)
	t.Parallel()
	sentinel := sentineltest.NewFake(t)
	sentinel.SetPrimary("one", startRedis(t, 1)[0].Addr(), 1, false)
	main := "discovery: sentinel, sentinel: {addresses: ['" + sentinel.Address + "']}, nodes: [{name: a, master: one}]"
	checkKeysLeave(t, main, func(step int) {
		if step%3 == 1 { // a failover that loses all keys
			sentinel.SetPrimary("one", redistest.Start(t).Addr(), 1+step, true)
		}
	})
}

// Clients watch, track, cache and queue keys that leave a pool. None of them may miss later changes of these keys.
func TestClientsNoticeChangesOfKeysThatHaveLeftTheirPool(t *testing.T) {
	t.Parallel()
	sentinel, list := sentineltest.NewFake(t), startRedis(t, 4)
	sentinel.SetPrimary("one", list[0].Addr(), 1, false)
	for name, main := range map[string]string{
		"sentinel": "discovery: sentinel, near_cache: {keys: ['near:*']}, sentinel: {addresses: ['" + sentinel.Address + "']}, nodes: [{name: a, master: one}]",
		"reroute":  reroutingPool(list[1:3]),
	} {
		t.Run(name, func(t *testing.T) {
			mustDo(t, list[3], "FLUSHALL")
			r := startReloadable(t, forgetsQueues+leaving(main, list[3:]))
			writer, watching, queueing, tracking, blocked := dial(t, r.addr), dial(t, r.addr), dial(t, r.addr), dial(t, r.addr), dial(t, r.addr)
			expectReplies(t, writer, [2]string{"SET near:k old", "+OK"}, [2]string{"SET near:w old", "+OK"})
			if name == "sentinel" {
				caches(t, list[0], writer, "near:k")
			}
			expectReplies(t, watching, [2]string{"WATCH near:w", "+OK"})
			expectReplies(t, queueing, [2]string{"MULTI", "+OK"}, [2]string{"APPEND near:k +queued", "+QUEUED"})
			tracking.do("HELLO", "3")
			expectReplies(t, tracking, [2]string{"CLIENT TRACKING ON", "+OK"}, [2]string{"GET near:k", "$3\r\nold"})
			blocked.command("BLPOP", "near:list", "0")
			eventually(t, "the client is blocked", func() bool { return strings.Contains(writer.do("CLIENT", "LIST"), "cmd=blpop") })

			r.reload(forgetsQueues + leaving(main, list[3:], "near: p0"))
			tracking.command("PING")
			invalidations := 0 // one for each server
			for tracking.next() == ">2\r\n$10\r\ninvalidate\r\n_\r\n" {
				invalidations++
			}
			if invalidations == 0 {
				t.Error("the client keeps its cached value")
			}
			writer.do("RPUSH", "near:list", "job")
			expect(t, "BLPOP", blocked.next(), array("near:list", "job"))
			expectReplies(t, writer, [2]string{"GET near:k", "$-1"}, [2]string{"SET near:k new", "+OK"}, [2]string{"GET near:k", "$3\r\nnew"})
			expectReplies(t, queueing, [2]string{"EXEC", "*1\r\n:10"})
			expectReplies(t, writer, [2]string{"GET near:k", "$10\r\nnew+queued"}, [2]string{"SET near:w new", "+OK"})
			expectReplies(t, watching, [2]string{"MULTI", "+OK"}, [2]string{"SET near:w watched", "+QUEUED"}, [2]string{"EXEC", "*-1"})
			expectReplies(t, tracking, [2]string{"GET near:k", "$10\r\nnew+queued"})
			expectReplies(t, writer, [2]string{"SET near:k newer", "+OK"}, [2]string{"GET near:w", "$3\r\nnew"})
			expect(t, "the invalidation", tracking.next(), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$6\r\nnear:k\r\n")
		})
	}
}
