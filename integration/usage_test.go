package integration

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
)

// usageMetrics has the metric for each of a server's own figures in /api/stats.
var usageMetrics = map[string]string{
	"memory_bytes": "memory_bytes", "memory_limit_bytes": "memory_limit_bytes", "keys": "keys",
	"hits": "hits_total", "misses": "misses_total", "evictions": "evictions_total",
}

// serverStats returns the elements of servers in /api/stats, by node.
func (r *ringmain) serverStats(t testing.TB) map[string]map[string]any {
	t.Helper()
	var stats struct{ Servers []map[string]any }
	if _, body := r.get(t, "/api/stats"); json.Unmarshal([]byte(body), &stats) != nil {
		t.Fatal(body)
	}
	byNode := map[string]map[string]any{}
	for _, s := range stats.Servers {
		byNode[s["node"].(string)] = s
	}
	return byNode
}

// expectUsage waits until the API and the metrics have exactly the wanted figures of a node. Memory may differ by a quarter,
// because each connection changes it.
func (r *ringmain) expectUsage(t *testing.T, node string, want map[string]float64) {
	t.Helper()
	same := func(got map[string]float64) bool {
		got = maps.Clone(got)
		if ratio := got["memory_bytes"] / want["memory_bytes"]; ratio > 0.75 && ratio < 1.25 {
			got["memory_bytes"] = want["memory_bytes"]
		}
		return maps.Equal(got, want)
	}
	var api, metrics map[string]float64
	if !happens(testTimeout, func() bool {
		api, metrics = map[string]float64{}, map[string]float64{}
		stats, series := r.serverStats(t)[node], r.series(t)
		for field, metric := range usageMetrics {
			if n, ok := stats[field]; ok {
				api[field] = n.(float64)
			}
			if n, ok := series["ringmain_server_"+metric+"{node="+node+",pool=main}"]; ok {
				metrics[field] = n
			}
		}
		return same(api) && same(metrics)
	}) {
		t.Fatalf("node %s: API %v, metrics %v, want %v", node, api, metrics, want)
	}
}

// usageInInfo returns the figures in a server's own INFO.
func usageInInfo(t *testing.T, s *redistest.Server) map[string]float64 {
	t.Helper()
	info, err := s.Client().Info(t.Context()).Result()
	if err != nil {
		t.Fatal(err)
	}
	figures := map[string]float64{"keys": 0}
	for field, label := range map[string]string{
		"memory_bytes": "used_memory:", "memory_limit_bytes": "maxmemory:", "keys": `db\d+:keys=`,
		"hits": "keyspace_hits:", "misses": "keyspace_misses:", "evictions": "evicted_keys:",
	} {
		for _, match := range regexp.MustCompile(`(?m)^`+label+`(\d+)`).FindAllStringSubmatch(info, -1) {
			n, _ := strconv.ParseFloat(match[1], 64)
			figures[field] += n
		}
	}
	if figures["memory_limit_bytes"] == 0 {
		delete(figures, "memory_limit_bytes")
	}
	return figures
}

func TestServerFiguresAgreeWithInfo(t *testing.T) {
	t.Parallel()
	evicting := redistest.Start(t, "maxmemory", "8mb", "maxmemory-policy", "allkeys-random")
	restarting, dying := redistest.Start(t), redistest.Start(t)
	silent := redistest.Start(t, "rename-command", `INFO ""`)
	list := []*redistest.Server{evicting, restarting, dying}
	for _, s := range list {
		w := dial(t, s.Addr())
		for i := range 120 {
			w.do("SELECT", fmt.Sprint(i%3*7))
			w.do("SET", fmt.Sprint("key", i), strings.Repeat("v", 100_000))
			w.do("EXISTS", fmt.Sprint("key", i), fmt.Sprint("key", i), "missing")
		}
	}
	if _, err := evicting.Do("CONFIG", "SET", "maxmemory", "64mb"); err != nil { // so that new connections evict nothing
		t.Fatal(err)
	}
	if u := usageInInfo(t, evicting); u["evictions"] == 0 || u["hits"] <= u["misses"] {
		t.Fatalf("the figures cannot be told apart: %v", u)
	}
	r := start(t, servers(evicting, restarting, dying, silent), acceptingOtherLists(withAdmin))
	for i, s := range list {
		r.expectUsage(t, nodeName(i), usageInInfo(t, s))
	}

	dying.Kill()
	restarting.Kill()
	if err := restarting.Restart(); err != nil {
		t.Fatal(err)
	}
	if _, err := restarting.Do("SETRANGE", "large", 8<<20, "v"); err != nil { // outweighs the memory of connections
		t.Fatal(err)
	}
	r.expectUsage(t, "b", usageInInfo(t, restarting))
	r.expectUsage(t, "c", nil)
	r.expectUsage(t, "d", nil)
	if series := r.series(t); series["ringmain_server_up{node=d,pool=main}"] != 1 {
		t.Error("a server without INFO counts as down")
	}
}

func TestEmbeddedServersReportOnlyTheirKeys(t *testing.T) {
	t.Parallel()
	r := start(t, nil, withAdmin)
	w := dial(t, r.Addr())
	for i := range 30 {
		w.do("SELECT", fmt.Sprint(i%2))
		w.do("SET", fmt.Sprint("key", i), "v")
	}
	eventually(t, "all keys are counted", func() bool {
		total := 0.0
		for _, s := range r.serverStats(t) {
			keys, _ := s["keys"].(float64)
			total += keys
		}
		return total == 30
	})
	for node, s := range r.serverStats(t) {
		r.expectUsage(t, node, map[string]float64{"keys": s["keys"].(float64)})
	}
}

func TestErrorsOfAServerAreTheCommandsThatFailedOnIt(t *testing.T) {
	server := redistest.Start(t)
	r := start(t, servers(server), withAdmin)
	w, direct := dial(t, r.Addr()), dial(t, server.Addr())
	want := map[string]float64{}
	expect := func(cause string, n float64) {
		t.Helper()
		want[cause] += n
		series := r.series(t)
		for _, cause := range []string{"unreachable", "oom", "refused", "command"} {
			if got := series["ringmain_server_failed_commands_total{cause="+cause+",node=a,pool=main}"]; got != want[cause] {
				t.Fatalf("%v commands failed with the cause %s, want %v", got, cause, want[cause])
			}
		}
	}
	w.do("SET", "k", "v")
	w.do("GET", "missing")
	w.do("EVALSHA", strings.Repeat("0", 40), "1", "k")
	expect("command", 0)
	w.do("LPUSH", "k", "v")
	expect("command", 1)

	direct.do("CONFIG", "SET", "maxmemory", "1")
	w.do("SET", "k", "v")
	w.do("MULTI")
	w.do("SET", "k", "v")
	w.do("EXEC")
	expect("oom", 2)
	direct.do("CONFIG", "SET", "maxmemory", "0")
	direct.do("CONFIG", "SET", "min-replicas-to-write", "1")
	w.do("SET", "k", "v")
	expect("refused", 1)

	server.Kill()
	eventually(t, "the server counts as down", func() bool { return r.series(t)["ringmain_server_up{node=a,pool=main}"] == 0 })
	w.do("GET", "k")
	w.do("BLPOP", "list", "1")
	w.do("MULTI")
	w.do("SET", "k", "v")
	w.do("EXEC")
	expect("unreachable", 3)
	eventually(t, "the API has the sum", func() bool { return r.serverStats(t)["a"]["errors"] == 7.0 })
}
