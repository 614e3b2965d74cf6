package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gdamore/tcell/v2"

	"ringmain/internal/api"
)

// busyRingmain is a running Ringmain whose figures grow with each request: a second passes, with 1,000 commands of 1 to 2 ms
// and 10 errors.
type busyRingmain struct {
	*httptest.Server
	readings atomic.Int64
	gone     atomic.Bool
	private  atomic.Bool // the keys need a token
}

func newBusyRingmain(t *testing.T) *busyRingmain {
	b := &busyRingmain{}
	b.Server = httptest.NewServer(b)
	t.Cleanup(b.Close)
	return b
}

func (b *busyRingmain) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if b.gone.Load() {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	if r.URL.Path == "/api/pools" {
		fmt.Fprint(w, `{"pools": [{"name": "main", "servers": [{"node": "a", "state": "up"},
			{"node": "\u001b[2Jb", "state": "down", "reason": "connection refused"}]}]}`)
		return
	}
	if b.private.Load() && r.URL.Path != "/api/stats" {
		http.Error(w, `{"error": "no"}`, map[string]int{"/api/keys": 401, "/api/socket": 404}[r.URL.Path])
		return
	}
	if r.URL.Path == "/api/keys" {
		fmt.Fprint(w, `{"seconds": 2, "by_commands": [{"key": "user:\u001b[2J", "commands": 3000, "bytes": 8192}, {"key": "x", "commands": 4}]}`)
		return
	}
	n := b.readings.Add(1)
	requests := map[string]any{"count": 1000 * n, "buckets": []int64{0, 1000 * n, 0}}
	_ = json.NewEncoder(w).Encode(map[string]any{
		"version": "1.2.3", "at": time.Unix(n, 0), "clients": map[string]int{"connected": 7},
		"commands":               map[string]any{"results": map[string]int64{"ok": 990 * n, "error": 10 * n}, "duration": requests},
		"buffers":                map[string]int{"bytes": 3 << 20},
		"latency_bounds_seconds": []float64{0.001, 0.002},
		"servers": []any{map[string]any{"pool": "main", "node": "a", "requests": requests, "errors": 10 * n, "in_flight": 5,
			"reported_at": time.Unix(n, 0), "memory_bytes": 3 << 30, "memory_limit_bytes": 4 << 30, "keys": 1234567, "hits": 500 * n, "misses": n, "evictions": 20 * n,
			"client_hits": 9 * n, "client_misses": n}},
	})
}

func (b *busyRingmain) operator() *operator {
	return &operator{address: b.Listener.Addr().String()}
}

func TestTopWorksWithoutTheKeysIfTheyNeedAToken(t *testing.T) {
	b := newBusyRingmain(t)
	b.private.Store(true)
	if f, err := b.operator().load(t.Context()); err != nil || f.Version != "1.2.3" || len(f.Keys.ByCommands) > 0 {
		t.Errorf("%+v, %v", f, err)
	}
}

func TestTopSendsTheTokenOnlyWithKeys(t *testing.T) {
	var sent atomic.Bool
	port := startHTTPServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer "+token {
			sent.Store(true)
		} else if status := map[string]int{"/api/keys": 401, "/api/socket": 404, "/api/pools": 500}[r.URL.Path]; status != 0 {
			w.WriteHeader(status)
		}
		_, _ = w.Write([]byte(`{"error": "this ends top"}`))
	})
	configure(t, "127.0.0.1:"+port, token)
	for _, args := range [][]string{{"top"}, {"top", "--keys"}} {
		if callHere(t, args...); sent.Load() != (len(args) > 1) {
			t.Errorf("%s: sent is %v", args, sent.Load())
		}
	}
}

func TestTopShowsTheLoadBetweenTwoReadings(t *testing.T) {
	o := newBusyRingmain(t).operator()
	before, err := o.load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	now, err := o.load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	l := now.since(before)
	if got, want := l.summary(), "ringmain 1.2.3: 7 clients, 1000 commands/s, p50 1.50 ms, p99 1.99 ms, 10 errors/s, buffers 3.0 MiB"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	for i, want := range []string{"main/a up 1000 1.50 1.99 10 5 90 3221225472 75 1234567 20", "main/?[2Jb down 0 0.00 0.00 0 0 - - - - -"} {
		if got := strings.Join(strings.Fields(l.servers[i].String()), " "); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	restarted := before.since(now)
	if restarted.commands < 0 || restarted.errors < 0 || restarted.commands > math.MaxInt32 {
		t.Errorf("after a restart: %s", restarted.summary())
	}
}

// text returns what a simulated screen shows.
func text(screen tcell.SimulationScreen) string {
	width, height := screen.Size()
	var b strings.Builder
	for y := range height {
		for x := range width {
			character, _, _ := screen.Get(x, y)
			b.WriteString(character)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func TestTopRefreshesTheScreenUntilTheUserQuits(t *testing.T) {
	ringmain := newBusyRingmain(t)
	before, err := ringmain.operator().load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	screen := tcell.NewSimulationScreen("UTF-8")
	if err := screen.Init(); err != nil {
		t.Fatal(err)
	}
	defer screen.Fini()
	screen.SetSize(80, 8)
	var running sync.WaitGroup
	running.Go(func() { runTop(t.Context(), screen, ringmain.operator(), before, time.Millisecond) })
	shows := func(want string) {
		t.Helper()
		for !strings.Contains(text(screen), want) {
			if t.Context().Err() != nil {
				t.Fatalf("the screen does not show %q:\n%s", want, text(screen))
			}
		}
	}
	shows("1000 commands/s")
	shows("connection refused")
	shows("90%  3.0Gi   75%  1.2M      20")
	shows("HOT KEYS OF THE LAST 2 S")
	shows(fmt.Sprintf("%-35s %11d %9d", "user:?[2J", 1500, 4))
	if all := text(screen); strings.Contains(all, "\nx ") {
		t.Errorf("the last line is below the screen:\n%s", all)
	}
	ringmain.gone.Store(true)
	shows("These figures are old")
	screen.InjectKey(tcell.KeyRune, 'q', tcell.ModNone)
	running.Wait()
}

func TestTopKeepsRatesBetweenTheReportsOfAServer(t *testing.T) {
	var before topUsage
	for _, c := range []struct {
		at, evictions int64
		want          string
	}{
		{5, 0, "-"},
		{10, 50, "10"},
		{10, 50, "10"},
		{15, 50, "0"},
		{20, 0, "-"}, // restarted
	} {
		u := topUsage{Usage: api.Usage{ReportedAt: time.Unix(c.at, 0), Evictions: &c.evictions}}
		u.follow(before)
		if got := orDash(u.evictionRate, whole); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
		before = u
	}
}

func TestTopShowsTroubleFirstWithin80Columns(t *testing.T) {
	reading := func(n int) *topFigures {
		var states, counters []string
		for i := range 40 {
			node := fmt.Sprintf(`"node": "cache-%d.a-long-name.example.com:63%02[1]d"`, i)
			states = append(states, `{`+node+`, "state": "up"}`)
			counters = append(counters, fmt.Sprintf(`{"pool": "main", %s, "requests": {"count": %d}, "errors_by_cause": {"oom": %d},
				"memory_bytes": 107374182400, "memory_limit_bytes": 107374182400, "keys": 99949999}`, node, n*999_999, n*(i/39)))
		}
		states[38] = `{"node": "b", "state": "rerouted", "reason": "` + strings.Repeat("a long reason ", 8) + `ends here"}`
		f := &topFigures{Figures: api.Figures{At: time.Unix(int64(n), 0)}}
		if err := json.Unmarshal(fmt.Appendf(nil, `{"servers": [%s], "pools": [{"name": "main", "servers": [%s]}]}`,
			strings.Join(counters, ","), strings.Join(states, ",")), f); err != nil {
			t.Fatal(err)
		}
		return f
	}
	screen := tcell.NewSimulationScreen("UTF-8")
	if err := screen.Init(); err != nil {
		t.Fatal(err)
	}
	defer screen.Fini()
	l := reading(2).since(reading(1))
	for size := range 30 { // no size is too small
		screen.SetSize(size, size)
		drawTop(screen, l, nil)
	}
	screen.SetSize(80, 24)
	drawTop(screen, l, nil)
	for _, want := range []string{"KEYS EVICT/S\nmain/b ", "ends here", "com:6339 up        1.0M", "is full", "100Gi  100% 99.9M       -\n", "… and 23 more servers"} {
		if !strings.Contains(text(screen), want) {
			t.Errorf("the screen does not show %q:\n%s", want, text(screen))
		}
	}
}

func TestTopPrintsLinesWithoutATerminal(t *testing.T) {
	ringmain := newBusyRingmain(t)
	before, err := ringmain.operator().load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	out := writerFunc(func(b []byte) (int, error) {
		if strings.Contains(string(b), "main/a") {
			cancel()
		}
		return len(b), nil
	})
	if err := printTop(ctx, ringmain.operator(), before, time.Millisecond, out); err != nil {
		t.Error(err)
	}
	ringmain.gone.Store(true)
	if err := printTop(t.Context(), ringmain.operator(), before, time.Millisecond, out); err == nil {
		t.Error("no error after Ringmain has ended")
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

// loadOf returns the load of a server a in the second of two seconds. The arguments are JSON members of its pool, of its
// state, and of its counters after n seconds.
func loadOf(t *testing.T, pool, state string, counters func(n int) string) serverLoad {
	t.Helper()
	var readings [2]topFigures
	for i := range readings {
		text := fmt.Appendf(nil, `{"at": "2030-01-01T00:00:0%d%s", "pools": [{%s "name": "main", "servers": [{%s "node": "a", "state": "up"}]}],
			"servers": [{%s "pool": "main", "node": "a", "reported_at": "2030-01-01T00:00:0%[1]d%[2]s"}]}`, i+1, "Z", pool, state, counters(i+1))
		if err := json.Unmarshal(text, &readings[i]); err != nil {
			t.Fatal(err)
		}
	}
	return readings[1].since(&readings[0]).servers[0]
}

func TestTopShowsAnUnusableServerAsDown(t *testing.T) {
	if s := loadOf(t, "", `"unusable": {"reason": "is dead"},`, func(int) string { return "" }); s.state != "down" || s.trouble != "is dead" {
		t.Errorf("%+v", s)
	}
}

func TestTopCallsAServerFullOnlyIfTheTopLineDoes(t *testing.T) {
	for _, c := range []struct{ state, counters, want string }{
		{"", `"full": true,`, "120 false"},
		{`"replica": true,`, `"full": true,`, "120 true"},
		{"", `"memory_not_counted_bytes": 90,`, "30 true"},
	} {
		s := loadOf(t, "", c.state, func(int) string { return c.counters + `"memory_bytes": 120, "memory_limit_bytes": 100,` })
		if got := fmt.Sprint(*s.usage.memoryPercent(), s.isWell()); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestTopShowsTheHitRateOfClientsAndNotOfPolls(t *testing.T) {
	for _, c := range []struct {
		hits, misses int
		want         string
	}{{0, 0, "-"}, {0, 2, "0"}, {3, 1, "75"}} {
		s := loadOf(t, `"view": {"epoch": 1},`, "", func(n int) string {
			return fmt.Sprintf(`"client_hits": %d, "client_misses": %d, "hits": %d, "misses": 0,`, 50+n*c.hits, n*c.misses, n*900)
		})
		if got := orDash(s.hitPercent, whole); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
