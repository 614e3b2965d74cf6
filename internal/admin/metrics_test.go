package admin

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"ringmain/health"
	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/metric"
	"ringmain/internal/move"
	"ringmain/internal/state"
)

var update = flag.Bool("update", false, "write testdata/metrics.txt")

// numberedStats returns stats whose numbers are first, first+1 and so on. As they are all
// different, a test notices if two are mixed up.
func numberedStats(families, servers, first int) LoopStats {
	s := LoopStats{Commands: make([]metric.Commands, families), Servers: make([]ServerStats, servers), Quorums: []api.QuorumStats{{Status: voting.Status{
		Name: fmt.Sprintf("safe-%d", first), Servers: []voting.ServerStatus{{Name: "127.0.0.1:7201", State: voting.StateVotes}, {Name: "127.0.0.1:7202", State: voting.StateDown},
			{Name: "127.0.0.1:7203", State: voting.StateBarred, Obstacle: voting.OutOfMemory}},
	}}}}
	next := first
	setNumbers(reflect.ValueOf(&s).Elem(), &next)
	return s
}

// setNumbers sets each number in v to the next integer.
func setNumbers(v reflect.Value, next *int) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			setNumbers(v.Field(i), next)
		}
	case reflect.Array, reflect.Slice:
		for i := range v.Len() {
			setNumbers(v.Index(i), next)
		}
	case reflect.Uint64:
		v.SetUint(uint64(*next))
		*next++
	case reflect.Int:
		v.SetInt(int64(*next))
		*next++
	case reflect.Float64:
		v.SetFloat(float64(*next))
		*next++
	}
}

// withProcess returns a copy of the Admin a. The copy also reports counters of the process, and the states of two pools:
// main, which several proxies reroute, and rest, which is a Redis Cluster.
func withProcess(a *Admin) *Admin {
	opt := a.opt
	opt.Operator = &fakeOperator{move: &move.Status{Phase: move.Switching, Copied: 917, Forgotten: 918}, view: &api.View{Epoch: 904, PermitSeconds: 0.9},
		backups: state.Backups{LastSuccess: time.Unix(931, 0), Due: time.Unix(932, 0), Fall: state.KeyFall{From: 933}},
		fleet:   &api.FleetState{PasswordDifferences: []api.PasswordDifference{{Missed: true}}},
		cluster: &api.ClusterState{HashSlots: 908, MapAgeSeconds: 9.09, Redirects: map[string]uint64{"moved": 910, "ask": 911}},
		replication: &api.Replication{Copies: 2, MinCopies: 1, Failovers: 926, Replicas: []api.Replica{
			{Address: "h:2", State: api.ReplicaInSync, LagBytes: new(int64(927))}, {Address: "h:3", State: api.ReplicaOut}}}}
	opt.Store = &fakeStore{disks: []api.SlowDisk{{Member: "m:1", Sync: 928 * time.Millisecond}}, calls: &metric.Histogram{Sum: 929},
		unwritable: []api.UnwritableDisk{{Member: "m:2"}}}
	opt.Usage = func() map[api.Server]health.Usage {
		const no = health.Unknown
		return map[api.Server]health.Usage{
			{Pool: "main", Node: "a"}: {Memory: 920, MemoryLimit: 921, NotCounted: 613, Keys: 922, Hits: 923, Misses: 924, Evictions: 925},
			{Pool: "main", Node: "b"}: {Memory: no, MemoryLimit: no, Keys: 0, Hits: no, Misses: no, Evictions: no},
		}
	}
	opt.Certificates = func() []findings.Certificate {
		return []findings.Certificate{{Setting: "pools.main.tls", Server: "h:1", End: time.Unix(940, 0), Urgency: 2},
			{Setting: "topology.raft.tls.cert_file", End: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)}}
	}
	opt.Process = func() ProcessStats {
		return ProcessStats{Accepted: 900, Refused: [metric.Refusals]uint64{901, 902}, BufferLimit: 903, FailedUpgrades: 908, NearBytes: 915, NearInvalidated: 916,
			Reloads: findings.ReloadStats{Applied: 905, Refused: 906, LastFailed: true, Since: time.Unix(907, 0)}, Traces: TraceStats{Sent: 912, Dropped: 913, Failed: 914}}
	}
	return New(opt)
}

// ownMetrics returns Ringmain's own metrics, without those of the process.
func ownMetrics(a *Admin) string {
	var b strings.Builder
	for line := range strings.Lines(get(a, "/metrics").Body.String()) {
		if strings.Contains(line, "ringmain_") && !strings.HasPrefix(line, "ringmain_build_info") {
			b.WriteString(line)
		}
	}
	return b.String()
}

func TestAllCountersAreReported(t *testing.T) {
	var got string
	synctest.Test(t, func(t *testing.T) {
		one, other := newFakeLoop(t), newFakeLoop(t)
		one.stats, other.stats = numberedStats(2, 2, 1000), numberedStats(2, 2, 5000)
		other.stats.Servers[1].Down, other.stats.Servers[1].Hedges.On = true, true
		one.stats.Servers[0].Replicas = metric.Replicas{{Address: "h:2", Delay: metric.Histogram{Sum: 930}}}
		other.stats.Servers[0].Replicas = metric.Replicas{{Address: "h:3"}, {Address: "h:2", Delay: metric.Histogram{Sum: 1}}}
		a := withProcess(newAdmin(one, other))
		a.loops[0].beat(time.Now().Add(-3*time.Second), func() {})
		one.turn()
		got = ownMetrics(a)
	})
	const file = "testdata/metrics.txt"
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("got\n%s", got)
	}
}

func TestServerIsUpUnlessALoopSaysItIsDown(t *testing.T) {
	for _, down := range [][2]bool{{false, false}, {true, false}, {false, true}, {true, true}} {
		a := newAdmin()
		for i := range down {
			l := newFakeLoop(t)
			l.stats.Servers = []ServerStats{{Down: down[i]}}
			a.opt.Loops = append(a.opt.Loops, l)
		}
		up := 1
		if down[0] || down[1] {
			up = 0
		}
		want := fmt.Sprintf("ringmain_server_up{node=\"a\",pool=\"main\"} %d\n", up)
		if text := ownMetrics(New(a.opt)); !strings.Contains(text, want) {
			t.Errorf("%v: not there: %s", down, want)
		}
	}
}

func TestMetricsAreNotCompressed(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/metrics", nil)
	r.Header.Set("Accept-Encoding", "gzip, zstd")
	w := httptest.NewRecorder()
	newAdmin().probes.ServeHTTP(w, r)
	if e := w.Header().Get("Content-Encoding"); e != "" {
		t.Errorf("they are compressed with %s", e)
	}
}

func TestMetricsPassTheLinter(t *testing.T) {
	l := newFakeLoop(t)
	a := withProcess(newAdmin(l))
	problems, err := testutil.GatherAndLint(a.registry)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
}

func TestAdminsDoNotShareMetrics(t *testing.T) {
	for clients := 1; clients <= 2; clients++ {
		l := newFakeLoop(t)
		l.stats.Connected = clients
		if text := ownMetrics(newAdmin(l)); !strings.Contains(text, fmt.Sprintf("ringmain_clients_connected %d\n", clients)) {
			t.Errorf("with %d clients:\n%s", clients, text)
		}
	}
	if families, err := prometheus.DefaultGatherer.Gather(); err != nil || hasOwnMetrics(families) {
		t.Errorf("the default registry holds ours, %v", err)
	}
}

func hasOwnMetrics[F interface{ GetName() string }](families []F) bool {
	for _, f := range families {
		if strings.HasPrefix(f.GetName(), "ringmain_") {
			return true
		}
	}
	return false
}

func TestServerNamesMayHaveAnyBytes(t *testing.T) {
	opt := newAdmin().opt
	opt.Servers = serversNamed(api.Server{Pool: "main", Node: "unix:/run/\xff\"\\\n.sock"})
	if w := get(New(opt), "/metrics"); w.Code != http.StatusOK {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func TestMetricsHaveTheCurrentServers(t *testing.T) {
	l := newFakeLoop(t)
	l.stats.Servers = []ServerStats{{InFlight: 1}, {InFlight: 2}, {InFlight: 3}}
	opt := newAdmin(l).opt
	names := []api.Server{{Pool: "main", Node: "a"}, {Pool: "main", Node: ""}, {Pool: "main", Node: "c"}}
	opt.Servers = func() []api.Server { return names }
	a := New(opt)
	for _, want := range []map[string]int{{"a": 1, "c": 3}, {"b": 2, "c": 3}} {
		text := get(a, "/metrics").Body.String()
		if n := strings.Count(text, "\nringmain_server_requests_in_flight{"); n != len(want) {
			t.Errorf("%d servers have metrics, want %v", n, want)
		}
		for node, n := range want {
			if line := fmt.Sprintf("\nringmain_server_requests_in_flight{node=\"%s\",pool=\"main\"} %d\n", node, n); !strings.Contains(text, line) {
				t.Errorf("the metrics lack %q", line)
			}
		}
		names = []api.Server{{Pool: "main", Node: ""}, {Pool: "main", Node: "b"}, {Pool: "main", Node: "c"}}
	}
}

func TestCountersWithoutANameAreLeftOut(t *testing.T) {
	l := newFakeLoop(t)
	a := newAdmin(l)
	before := strings.Count(ownMetrics(a), "\n")
	l.stats = numberedStats(40, 40, 1)
	l.stats.Quorums = nil
	if after := strings.Count(ownMetrics(a), "\n"); after != before {
		t.Errorf("%d lines, before %d", after, before)
	}
}

// One of two loops stalls, three times. The metrics have the counters that it reported before, and say that it is down.
// Only the first scrape of each stall waits for it.
func TestBlockedLoopReportsItsLastCounters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		good, bad := newFakeLoop(t), newFakeLoop(t)
		a := newAdmin(good, bad)
		// scrape checks the number of clients of both loops together, the iterations of the bad loop, whether that loop
		// is up (1) or down (0), and how long the scrape takes.
		scrape := func(clients, iterations, up int, took time.Duration) {
			t.Helper()
			start := time.Now()
			text := ownMetrics(a)
			for _, want := range []string{
				fmt.Sprintf("ringmain_clients_connected %d\n", clients),
				fmt.Sprintf("ringmain_loop_iterations_total{loop=\"1\"} %d\n", iterations),
				"ringmain_loop_up{loop=\"0\"} 1\n",
				fmt.Sprintf("ringmain_loop_up{loop=\"1\"} %d\n", up),
			} {
				if !strings.Contains(text, want) {
					t.Errorf("the metrics lack %q", want)
				}
			}
			if d := time.Since(start); d != took {
				t.Errorf("the scrape took %v, want %v", d, took)
			}
		}
		resume := bad.stall()
		good.stats.Connected = 1
		scrape(1, 0, 0, statsTimeout) // the bad loop has never reported counters
		resume()
		bad.turn()
		bad.stats.Connected, bad.stats.Iterations = 10, 7
		scrape(11, 7, 1, 0)
		resume = bad.stall()
		good.stats.Connected = 2
		scrape(12, 7, 0, statsTimeout)
		scrape(12, 7, 0, 0)
		if n := len(bad.posted); n != 1 {
			t.Errorf("the two scrapes left %d requests for counters to the bad loop, want 1", n)
		}
		bad.stats.Connected, bad.stats.Iterations = 20, 8
		resume()
		bad.turn()
		scrape(22, 8, 1, 0)
	})
}

// callCounter is a collector whose only metric is how often it was called.
type callCounter struct {
	desc *prometheus.Desc
	n    int
}

func (c *callCounter) Describe(out chan<- *prometheus.Desc) { out <- c.desc }

func (c *callCounter) Collect(out chan<- prometheus.Metric) {
	c.n++
	out <- prometheus.MustNewConstMetric(c.desc, prometheus.GaugeValue, float64(c.n))
}

func TestCachedCollectorIsCalledOncePerSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &cached{Collector: &callCounter{desc: prometheus.NewDesc("calls", "How often.", nil, nil)}}
		for _, scrape := range []struct {
			after time.Duration // since the previous scrape
			calls float64       // so far
		}{{0, 1}, {0, 1}, {maxAge - 1, 1}, {1, 2}, {0, 2}, {time.Hour, 3}} {
			if scrape.after > 0 {
				pass(scrape.after)
			}
			if got := testutil.ToFloat64(s); got != scrape.calls {
				t.Errorf("%v after the previous scrape: %v calls, want %v", scrape.after, got, scrape.calls)
			}
		}
	})
}

func TestMetricsIncludeTheProcess(t *testing.T) {
	a := newAdmin()
	for range 2 {
		text := get(a, "/metrics").Body.String()
		for _, name := range []string{"process_cpu_seconds_total", "process_resident_memory_bytes", "process_open_fds", "go_goroutines"} {
			if !strings.Contains(text, "\n"+name+" ") {
				t.Errorf("%s is missing", name)
			}
		}
	}
}

func TestConcurrentScrapesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLoop(t)
		a := newAdmin(l)
		resume := l.stall()
		defer resume()
		var scrapes sync.WaitGroup
		for range maxScrapes {
			scrapes.Go(func() {
				if w := get(a, "/metrics"); w.Code != http.StatusOK {
					t.Errorf("%d %s", w.Code, w.Body)
				}
			})
		}
		pass(statsTimeout / 2)
		if w := get(a, "/metrics"); w.Code != http.StatusServiceUnavailable {
			t.Errorf("one too many: %d", w.Code)
		}
		if w := get(a, "/livez"); w.Code != http.StatusOK {
			t.Errorf("/livez: %d", w.Code)
		}
		scrapes.Wait()
	})
}

func TestHeartbeatsAndScrapesCanRunConcurrently(t *testing.T) {
	loops := []*fakeLoop{newFakeLoop(t), newFakeLoop(t)}
	a := newAdmin(loops...)
	var work sync.WaitGroup
	for range 4 {
		work.Go(func() {
			for range 20 {
				get(a, "/metrics")
				get(a, "/livez")
			}
		})
	}
	for range 1000 {
		for i, l := range loops {
			a.loops[i].beat(time.Now(), func() {})
			l.Post(func() { l.stats.Connected++ })
		}
	}
	work.Wait()
}

func BenchmarkScrape(b *testing.B) {
	l := &fakeLoop{posted: make(chan func(), 8)}
	go func() {
		for f := range l.posted {
			f()
		}
	}()
	defer close(l.posted)
	l.stats = numberedStats(25, 3, 1)
	opt := newAdmin(l).opt
	opt.Families = make([]string, 25)
	for i := range opt.Families {
		opt.Families[i] = "family" + string(rune('a'+i))
	}
	opt.Servers = serversNamed(api.Server{Pool: "main", Node: "a"}, api.Server{Pool: "main", Node: "b"}, api.Server{Pool: "main", Node: "c"})
	a := New(opt)
	b.ReportAllocs()
	for b.Loop() {
		if w := get(a, "/metrics"); w.Code != 200 {
			b.Fatal(w.Body)
		}
	}
}
