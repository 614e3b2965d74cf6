package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"
	"unsafe"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/metric"
	"ringmain/internal/move"
)

func TestHistoryKeepsAnHourWithinItsBound(t *testing.T) {
	var h history
	for i := range 400 {
		h.add(readingAt(10*i, func(r *findings.Reading) {
			for k := range 100 {
				r.Pools[0].Servers = append(r.Pools[0].Servers, api.ServerState{Node: fmt.Sprint(strings.Repeat("é", 200), k), State: []string{"up", "down"}[i%2], Since: r.At})
			}
		}))
	}
	size := (cap(h.hour.points)+cap(h.recent.points))*int(unsafe.Sizeof(point{})) + cap(h.marks)*int(unsafe.Sizeof(mark{}))
	for _, m := range h.marks {
		if size += len(m.Text); !utf8.ValidString(m.Text) {
			t.Fatalf("mark %q", m.Text)
		}
	}
	if size > 48<<10 {
		t.Errorf("the history takes %d bytes", size)
	}
	got := h.report(h.latest.At, historyQuery{})
	if len(got.Points) != 360 || got.Points[359].At != h.latest.At.UnixMilli() || len(got.Marks) != maxMarks {
		t.Errorf("%d points, %d marks", len(got.Points), len(got.Marks))
	}
	if got := h.report(h.latest.At.Add(61*time.Minute), historyQuery{}); len(got.Points)+len(got.Marks)+len(got.Servers) > 0 {
		t.Errorf("an hour later: %+v", got)
	}
}

func TestServersThatRestartLeaveOrJoinCauseNoSpikes(t *testing.T) {
	counted := func(node string, hits, misses, evictions int64) func(*findings.Reading) {
		return reporting(node, findings.ServerReading{Usage: api.Usage{Hits: &hits, Misses: &misses, Evictions: &evictions}})
	}
	before := readingAt(0, counted("a", 1000, 1000, 1000), counted("b", 5000, 10, 10))
	for name, edit := range map[string]func(*findings.Reading){
		"leaves":   func(*findings.Reading) {},
		"restarts": counted("b", 0, 900, 900),
		"joins":    counted("c", 1e9, 1e9, 1e9),
		"is replaced": func(r *findings.Reading) {
			counted("b", 1e9, 1e9, 1e9)(r)
			r.Pools[0].Servers[1].Address = "other:6379"
		},
	} {
		if p := pointBetween(before, readingAt(10, counted("a", 1090, 1010, 1020), edit)); p.Evictions != 2 {
			t.Errorf("a server %s: %+v", name, p)
		}
	}
}

func TestPointCountsMemoryOnce(t *testing.T) {
	p := pointBetween(readingAt(0), readingAt(10, reporting("a", filled(10, 0)), reporting("b", filled(20, 0)), reporting("c", filled(20, 0)), func(r *findings.Reading) {
		r.Pools[0].Servers[2].Replica = true
		r.Pools = append(r.Pools, api.PoolState{Name: "other", Servers: r.Pools[0].Servers[:1]})
		r.Servers[api.Server{Pool: "other", Node: "a"}] = filled(10, 0)
	}))
	if p.Memory != 30 || p.MemoryLimit != 200 {
		t.Errorf("%+v", p)
	}
}

func TestMemoryOfAServerInUseSurvivesAGapInItsFigures(t *testing.T) {
	var h history
	h.add(readingAt(0, reporting("a", filled(10, 0)), reporting("b", filled(20, 0))))
	h.add(readingAt(10, inState(1, "down", "")))
	h.add(readingAt(30, reporting("c", filled(40, 0))))
	if points := h.hour.points; points[0].Memory != 10 || points[1].Memory != 40 {
		t.Errorf("%+v", points)
	}
}

func TestEachServerHasItsOwnRates(t *testing.T) {
	busy := func(n uint64) findings.ServerReading {
		return findings.ServerReading{Traffic: findings.Traffic{Commands: n, Errors: n / 10}}
	}
	before := readingAt(0, reporting("a", busy(100)), reporting("b", busy(5000)))
	delete(before.Servers, api.Server{Pool: "main", Node: "c"})
	got := serverPoints(before, readingAt(10, reporting("a", busy(300)), reporting("b", busy(10)), reporting("c", busy(1e9))))
	if got[0].Node != "a" || got[0].Commands != 20 || got[0].Errors != 2 || got[1].Commands != 0 || got[2].Commands != 0 {
		t.Errorf("%+v", got)
	}
}

func TestPointHasRatesAndNullForTheUnknown(t *testing.T) {
	text, err := json.Marshal(pointBetween(readingAt(0), readingAt(10, func(r *findings.Reading) {
		r.Commands, r.Errors, r.Duration = 200, 5, metric.Histogram{Sum: 0.002}
		r.Duration.Buckets[0], r.Duration.Buckets[2] = 196, 4 // up to 16 µs, and 32 to 64 µs
	})))
	const want = `"commands_per_second":20,"errors_per_second":0.5,"latency_seconds":0.00001,"latency_p99_seconds":0.000048,"hit_rate":null,`
	if err != nil || !strings.Contains(string(text), want) {
		t.Errorf("%s, %v", text, err)
	}
}

func TestHistoryMarksFailuresAndMoves(t *testing.T) {
	copying := move.Status{Since: noon.Add(35 * time.Second), Phase: move.Copying, Change: "add d"}
	done := move.Status{Since: copying.Since, Phase: move.Done}
	var h history
	for i, edits := range [][]func(*findings.Reading){
		{inState(0, "down", "has no known address")},
		{},
		{inState(0, "down", ""), inState(1, "down", ""), inState(2, "rerouted", "is drained")},
		{inState(2, "rerouted", "is drained"), withQuorum("down")},
		{withQuorum("down"), withMove(copying)},
		{withMove(copying), func(r *findings.Reading) { r.Pools[0].Servers[0].Falls++ }},
		{withMove(done), inState(0, "down", "is not in use yet")}, // during a reload
		{withMove(done)},
	} {
		h.add(readingAt(10*i, edits...))
	}
	var got []string
	for _, m := range h.marks {
		got = append(got, fmt.Sprint((m.At-noon.UnixMilli())/1000, " ", m.Text))
	}
	want := []string{
		"19 Nodes a and b of pool main went down.", "19 Node c of pool main got drained.", "20 Nodes a and b of pool main came back.",
		"30 Quorum safe is lost: its locks and counters fail.", "30 Node c of pool main came back.", "35 A move began in pool main: add d.",
		"40 Node a of pool main went down for a moment.", "50 Quorum safe is back.", "60 The move in pool main finished.",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestHistoryFillsWhileNobodyLooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := New(Options{Operator: &fakeOperator{}, Servers: serversNamed()})
		ctx, cancel := context.WithTimeout(t.Context(), 35*time.Second)
		defer cancel()
		if err := a.Record(ctx); err != nil {
			t.Fatal(err)
		}
		if body := get(a, "/api/history").Body.String(); strings.Count(body, `"commands_per_second":0,`) != 3 {
			t.Error(body)
		}
		query := fmt.Sprint("/api/history?recent=true&after=", time.Now().Add(-10*time.Second).UnixMilli())
		if body := get(a, query).Body.String(); strings.Count(body, `"commands_per_second":0,`) != 5 {
			t.Error(body)
		}
		if w := get(a, "/api/history?after=noon"); w.Code != http.StatusBadRequest {
			t.Error(w.Body)
		}
	})
}

func TestHitRateIsThatOfClientsAndNotOfPolls(t *testing.T) {
	counted := func(polls int64, lookups metric.Lookups) func(*findings.Reading) {
		return reporting("a", findings.ServerReading{Lookups: lookups, Usage: api.Usage{Hits: &polls, Misses: new(int64)}})
	}
	before := readingAt(0, counted(0, metric.Lookups{Hits: 100, Misses: 100}))
	for lookups, want := range map[metric.Lookups]string{
		{Hits: 100, Misses: 100}: "NaN",
		{Hits: 100, Misses: 102}: "0",
		{Hits: 103, Misses: 101}: "0.75",
		{Hits: 150, Misses: 50}:  "0.75", // counted anew
	} {
		r := readingAt(10, counted(9000, lookups))
		for _, p := range []point{pointBetween(before, r), serverPoints(before, r)[0].point} {
			if got := fmt.Sprint(p.HitRate); got != want {
				t.Errorf("%+v: %s, want %s", lookups, got, want)
			}
		}
	}
}

func TestHistoryMarksAFailoverWithinSeconds(t *testing.T) {
	copies := func(n, failovers int) func(*findings.Reading) {
		at := []time.Time{{}, noon}[failovers]
		return func(r *findings.Reading) {
			r.Pools[0].Servers[0].Replication = &api.Replication{Copies: n, FailedOverAt: at}
		}
	}
	var h history
	h.add(readingAt(0, copies(1, 0)))
	h.add(readingAt(2, copies(1, 0), inState(1, "down", ""))) // part of the start
	h.add(readingAt(10, copies(2, 0)))
	h.add(readingAt(12, copies(1, 0), inState(0, "down", "")))
	h.add(readingAt(14, copies(1, 1)))
	h.add(readingAt(16, copies(2, 1)))
	var got []string
	for _, m := range h.report(h.newest.At, historyQuery{}).Marks {
		got = append(got, fmt.Sprint((m.At-noon.UnixMilli())/1000, " ", m.Text))
	}
	want := []string{"11 Node a of pool main went down.", "14 Node a of pool main failed over to a replica.",
		"14 Node a of pool main went down to one copy.", "16 Node a of pool main got a replica in sync."}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFailoverInTheFirstSecondsIsMarked(t *testing.T) {
	var h history
	h.add(readingAt(0))
	h.add(readingAt(10, func(r *findings.Reading) {
		r.Pools[0].Servers[0].Replication = &api.Replication{Copies: 2, FailedOverAt: r.At}
	}))
	if len(h.marks) != 1 || !strings.Contains(h.marks[0].Text, "failed over") {
		t.Errorf("%+v", h.marks)
	}
}

func TestLinesOfServersMatchThePoints(t *testing.T) {
	sent := func(node string, n uint64) func(*findings.Reading) {
		return reporting(node, findings.ServerReading{Traffic: findings.Traffic{Commands: n}})
	}
	cBecomesD := func(r *findings.Reading) { r.Pools[0].Servers[2].Node = "d" }
	var h history
	h.add(readingAt(0))
	h.add(readingAt(2, sent("a", 20), sent("c", 6)))
	h.add(readingAt(4, sent("a", 60), cBecomesD))
	h.add(readingAt(6, sent("a", 60), cBecomesD, sent("d", 8)))
	for after, want := range map[int64]string{
		0: "a[10 20 0] b[0 0 0] c[3 NaN NaN] d[NaN 0 4] ", noon.UnixMilli() + 2000: "a[20 0] b[0 0] d[0 4] ",
	} {
		got := ""
		for _, l := range h.report(h.newest.At, historyQuery{recent: true, after: after}).Servers {
			got += fmt.Sprintf("%s%v ", l.Node, l.Commands)
		}
		if got != want {
			t.Errorf("after %d: got %q, want %q", after, got, want)
		}
	}
}

func TestRecentPointsHaveRatesBetweenReadsAndReports(t *testing.T) {
	reported := func(second int, hits, misses uint64, evictions int64) func(*findings.Reading) {
		usage := api.Usage{ReportedAt: noon.Add(time.Duration(second) * time.Second), Evictions: &evictions}
		return func(r *findings.Reading) {
			r.Servers[api.Server{Pool: "main", Node: "a"}] = findings.ServerReading{Usage: usage, Lookups: metric.Lookups{Hits: hits, Misses: misses}}
		}
	}
	var h history
	h.add(readingAt(0, reported(0, 0, 0, 0)))
	h.add(readingAt(6, reported(5, 30, 10, 20)))
	h.add(readingAt(8, reported(5, 30, 10, 20)))
	if got := h.report(h.newest.At, historyQuery{recent: true}); got.Points[1].HitRate != 0.75 || got.Servers[0].HitRate[1] != 0.75 || got.Points[1].Evictions != 4 {
		t.Errorf("%+v", got)
	}
}

func TestLinesStayWithinTheirBoundWhileServersComeAndGo(t *testing.T) {
	var h history
	for i := range 400 {
		h.add(readingAt(10*i, func(r *findings.Reading) { r.Pools[0].Servers[2].Node = fmt.Sprint("c", i) }))
	}
	a := api.Server{Pool: "main", Node: "a"}
	size := (cap(h.hour.lines[a].samples) + cap(h.recent.lines[a].samples)) * int(unsafe.Sizeof(sample{}))
	if len(h.hour.lines) != 3+maxGone || len(h.recent.lines) != 3+maxGone || size > 12<<10 {
		t.Errorf("%d and %d lines, each with %d bytes", len(h.hour.lines), len(h.recent.lines), size)
	}
	if h.hour.lines[api.Server{Pool: "main", Node: "c398"}] == nil {
		t.Error("the server that has left last has no line")
	}
}
