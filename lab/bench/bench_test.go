package main

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"log"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestMain(m *testing.M) {
	if err := enterRoot(); err != nil {
		log.Fatal(err)
	}
	mostKeys = 2000
	m.Run()
}

func TestMedianIgnoresMissingValues(t *testing.T) {
	nan := math.NaN()
	for _, c := range []struct {
		in   []float64
		want float64
	}{
		{[]float64{3, 1, 2}, 2}, {[]float64{4, 1, 3, 2}, 2.5}, {[]float64{nan, 5, nan}, 5},
	} {
		if got := median(c.in); got != c.want {
			t.Errorf("median of %v is %v, want %v", c.in, got, c.want)
		}
	}
	if got := median([]float64{nan}); !math.IsNaN(got) {
		t.Errorf("median of nothing is %v", got)
	}
}

func TestQuantilesOfStudentsDistributionMatchTables(t *testing.T) {
	for degrees, want := range map[int]float64{8: 2.306, 10: 2.228, 20: 2.086, 100: 1.984} {
		if got := studentT(degrees); math.Abs(got-want) > 0.004 {
			t.Errorf("%d degrees of freedom: %.4f, want %.3f", degrees, got, want)
		}
	}
}

// All values change by a factor, with some noise. More is better for throughput, and worse for a cost such as latency.
func TestADifferenceCountsOnlyIfItsIntervalLiesBeyondFivePercent(t *testing.T) {
	before := []float64{100, 110, 90, 105, 95, 100, 102, 98, 101}
	scaled := func(by, noise float64) []float64 {
		after := make([]float64, len(before))
		for i, v := range before {
			after[i] = v * by * (1 + noise*float64(i%3-1))
		}
		return after
	}
	for _, c := range []struct {
		by, noise  float64
		throughput string
		cost       string
	}{
		{1.00, 0.01, "same", "same"},
		{1.10, 0.01, "better", "worse"},
		{0.90, 0.01, "worse", "better"},
		{1.06, 0.02, "not shown", "not shown"},
		{1.10, 0.30, "not shown", "not shown"},
	} {
		r := pairedRatio(before, scaled(c.by, c.noise))
		if !(r.low < r.mid && r.mid < r.high) || math.Abs(r.mid-c.by) > 0.05*c.by {
			t.Errorf("a factor of %v shows as %+v", c.by, r)
		}
		if got := r.verdict(true); got != c.throughput {
			t.Errorf("throughput times %v (±%v): %s, want %s", c.by, c.noise, got, c.throughput)
		}
		if got := r.verdict(false); got != c.cost {
			t.Errorf("cost times %v (±%v): %s, want %s", c.by, c.noise, got, c.cost)
		}
	}
}

func TestTheOutputOfRedisBenchmarkIsReadByItsColumnNames(t *testing.T) {
	s, err := parseCSV(`"test","rps","avg_latency_ms","min_latency_ms","p50_latency_ms","p95_latency_ms","p99_latency_ms","max_latency_ms"
"MGET key:__rand_int__ key:__rand_int__","112359.55","7.041","4.648","6.423","10.239","18.719","19.423"
`)
	if err != nil || s.rps != 112359.55 || s.p50 != 6.423 || s.p99 != 18.719 {
		t.Errorf("read %+v, %v", s, err)
	}
	for _, bad := range []string{"", "\"test\",\"rps\"\n", "\"test\",\"rps\"\n\"GET\",\"7\"\n", "\"rps\",\"p50_latency_ms\",\"p99_latency_ms\"\n1,x,2\n"} {
		if s, err := parseCSV(bad); err == nil {
			t.Errorf("%q was read as %+v", bad, s)
		}
	}
}

func TestBadFlagsAreRefused(t *testing.T) {
	for _, args := range []string{"-ab one", "stray", "-pairs 3", "-rounds -1", "-idle 100000", "-slice 1ns", "-nonsense",
		"-predixy= -targets predixy"} {
		if _, err := parse(strings.Fields(args)); err == nil {
			t.Errorf("%s was accepted", args)
		}
	}
}

// fakePredixy writes a program that takes the address from a configuration of predixy, and runs a redis-server there.
func fakePredixy(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "predixy")
	script := `#!/bin/sh
[ -f "$1" ] || exit
at=$(sed -n 's/^Bind //p' "$1")
case $at in
  /*) exec redis-server --port 0 --unixsocket "$at" --save '' ;;
  *) exec redis-server --port "${at#*:}" --bind 127.0.0.1 --save '' ;;
esac
`
	if err := os.WriteFile(file, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	return file
}

// This test runs the whole program, with one load.
func TestQuickComparisonReportsAllTargets(t *testing.T) {
	tier.Long(t)
	out := t.TempDir()
	err := run(t.Context(), strings.Fields("-quick -rounds 1 -slice 100ms -idle 50 -only MGET -predixy "+fakePredixy(t)+" -out "+out))
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(out, "quick.md"))
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(text), " - |") {
		t.Errorf("something was not measured:\n%s", text)
	}
	for _, want := range []string{"| MGET of 50 keys | twemproxy -m ", "| MGET of 50 keys | redis-server, socket |", "| MGET of 50 keys | predixy |",
		"| MGET of 50 keys | Ringmain, socket |", "| 3 | 50 | twemproxy |", "## Clients on TCP\n", "## Clients on a Unix socket\n"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the report lacks %q:\n%s", want, text)
		}
	}
}

func TestPredixyThatDoesNotStartIsReportedWithItsOutput(t *testing.T) {
	tier.All(t, "runs the benchmarks")
	file := filepath.Join(t.TempDir(), "predixy")
	if err := os.WriteFile(file, []byte("#!/bin/sh\necho no licence\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{file: "no licence", "/no/such/predixy": "not an executable file"} {
		err := run(t.Context(), strings.Fields("-quick -targets predixy -out "+t.TempDir()+" -predixy "+path))
		if err == nil || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), want) {
			t.Errorf("the error for %s is %v", path, err)
		}
	}
}

func TestOtherWorkUsesEveryCPUUntilItIsStopped(t *testing.T) {
	tier.All(t, "needs sha256sum")
	work, err := startOtherWork()
	if err != nil {
		t.Fatal(err)
	}
	if len(work) != runtime.NumCPU() {
		t.Errorf("%d processes for %d CPUs", len(work), runtime.NumCPU())
	}
	work.stop()
	for _, cmd := range work {
		if cmd.ProcessState == nil {
			t.Errorf("process %d was not stopped", cmd.Process.Pid)
		}
	}
}

func TestARunThatIsInterruptedEndsWithTheReason(t *testing.T) {
	reason := errors.New("interrupted")
	ctx, cancel := context.WithCancelCause(t.Context())
	timer := time.AfterFunc(500*time.Millisecond, func() { cancel(reason) })
	defer timer.Stop()
	err := run(ctx, strings.Fields("-rounds 1000 -slice 10s -idle 0 -targets direct -out "+t.TempDir()))
	if !errors.Is(err, reason) {
		t.Errorf("it ended with %v", err)
	}
}

// measuredComparison has samples of Ringmain with the given CPU times, of twemproxy with 2 µs, and of predixy with 1 µs.
func measuredComparison(times ...float64) *comparison {
	c := &comparison{options: options{targets: []string{ringmain, twemproxy, predixy}}}
	for _, load := range comparedLoads {
		r := caseResult{comparedLoad: load, series: map[string]series{}}
		for _, v := range times {
			for name, cpu := range map[string]float64{ringmain: v, twemproxy: 2, predixy: 1} {
				r.series[name] = append(r.series[name], sample{rps: 1000, p50: 1, p99: 1, cpu: cpu})
			}
		}
		c.results = append(c.results, r)
	}
	return c
}

func TestChartIsWellFormedAndShowsValuesBeyondItsScale(t *testing.T) {
	chart := measuredComparison(0.5, 0.6, 100).chart()
	d := xml.NewDecoder(strings.NewReader(chart))
	for {
		if _, err := d.Token(); err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if !strings.Contains(chart, ">0.60<") {
		t.Errorf("the chart lacks the median:\n%s", chart)
	}
	if n := strings.Count(chart, `class="ours dot"`); n != 3*len(comparedLoads) {
		t.Errorf("the chart has %d dots for Ringmain", n)
	}
}

func TestSummaryComparesWithTheBetterPeer(t *testing.T) {
	var b strings.Builder
	measuredComparison(0.7, 0.8, 1.2).summary(&b, false)
	for _, want := range []string{"| GET, 1 client | 0.80 | 2.00 | 1.00 | 0.80 | 1.00 |\n", "| MGET of 50 keys | 0.80 | 2.00 | 1.00 | 0.80 | 1.00 |\n"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("the table lacks %q:\n%s", want, b.String())
		}
	}
}

// This test runs the whole program, with Ringmain.
func TestTLSComparisonReportsAllTargets(t *testing.T) {
	tier.Variant(t, "further benchmarks")
	out := t.TempDir()
	if err := run(t.Context(), strings.Fields("-tls -rounds 1 -slice 100ms -out "+out)); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(out, "tls.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"| GET | 16 | 50 | 64 B | ringmain |", "| SET | 16 | 50 | 64 B | ringmain with TLS |",
		"| GET | 16 | 50 | 64 B | twemproxy behind stunnel |"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the report lacks %q:\n%s", want, text)
		}
	}
}

func TestEverySetUpOfTheFeaturesServesALoad(t *testing.T) {
	tier.Variant(t, "further benchmarks")
	if err := run(t.Context(), []string{"-features", "-rounds", "1", "-slice", "100ms", "-only", "P=16 c=50 32 B"}); err != nil {
		t.Fatal(err)
	}
}

func TestSidecarsAreMeasuredBesideImitatedOnes(t *testing.T) {
	tier.Variant(t, "further benchmarks")
	if err := run(t.Context(), []string{"-sidecars", "-quick", "-rounds", "1"}); err != nil {
		t.Fatal(err)
	}
}

func TestTwoBuildsAreComparedAsSidecars(t *testing.T) {
	tier.Variant(t, "further benchmarks")
	o, err := parse([]string{"-sidecars", "-slice", "200ms", "-only", "SET P=16 "})
	if err != nil {
		t.Fatal(err)
	}
	scratch := &fleet{}
	defer scratch.close()
	binary, err := scratch.ringmainBinary(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	o.args = []string{binary, binary}
	cases := abSidecarCases(o)
	if err := abSidecarsPair(t.Context(), o, cases, 1); err != nil {
		t.Fatal(err)
	}
	for _, samples := range cases[0].samples {
		if len(samples) != 1 || samples[0].cpu <= 0 {
			t.Errorf("%v has the samples %v", cases[0], cases[0].samples)
		}
	}
}

func TestABuildIsComparedWithAndWithoutSpreadOnTheSameServers(t *testing.T) {
	tier.Variant(t, "further benchmarks")
	o, err := parse(strings.Fields("-slice 100ms -only prefixes"))
	if err != nil {
		t.Fatal(err)
	}
	f, err := newFleet()
	if err != nil {
		t.Fatal(err)
	}
	defer f.close()
	binary, err := f.ringmainBinary(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	o.args = []string{binary, binary}
	_, cases, _ := abCasesOf(o)
	if err := abPlainPair(t.Context(), f, o, cases, 1); err != nil || len(cases[0].samples[1]) != 1 {
		t.Fatalf("%v has the samples %v: %v", cases[0], cases[0].samples, err)
	}
}

func TestTwoBuildsAreComparedOnANodeWithAReplica(t *testing.T) {
	tier.Variant(t, "further benchmarks")
	o, err := parse(strings.Fields("-slice 100ms -only replica"))
	if err != nil {
		t.Fatal(err)
	}
	scratch := &fleet{}
	defer scratch.close()
	binary, err := scratch.ringmainBinary(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	o.args = []string{binary, binary}
	inPlainPool, withSpread, cases := abCasesOf(o)
	if len(inPlainPool)+len(withSpread) != 0 || len(cases) != 4 {
		t.Fatalf("the cases are %v and %v", inPlainPool, cases)
	}
	if err := abReplicaPair(t.Context(), o, cases, 1); err != nil {
		t.Fatal(err)
	}
	for _, c := range cases {
		if len(c.samples[0]) != 1 || len(c.samples[1]) != 1 {
			t.Errorf("%v has the samples %v", c, c.samples)
		}
	}
	if text := abReport(o, cases); !strings.Contains(text, "| GET P=16 c=50 64 B with a replica | throughput |") {
		t.Errorf("the report is:\n%s", text)
	}
}

func TestTheFileSystemOfAFolderIsThatOfItsNearestMount(t *testing.T) {
	table := "/dev/vda / ext4 rw 0 0\ntmpfs /tmp tmpfs rw 0 0\n/dev/vdb /tmp/data xfs rw 0 0\n/dev/vdc /data ext4 rw 0 0\ntmpfs /data tmpfs rw 0 0\n"
	for folder, want := range map[string]string{
		"/": "ext4 on /dev/vda", "/var/tmp": "ext4 on /dev/vda", "/tmp": "tmpfs on tmpfs", "/tmp/database": "tmpfs on tmpfs",
		"/tmp/data/x": "xfs on /dev/vdb", "/data": "tmpfs on tmpfs",
	} {
		if got := mountOf(folder, table); got != want {
			t.Errorf("%s is on %q, want %q", folder, got, want)
		}
	}
	if got := mountOf("/x", "nonsense"); !strings.Contains(got, "unknown") {
		t.Errorf("without mounts it is on %q", got)
	}
}

func TestEveryRatioIsMeasured(t *testing.T) {
	q := &quorumFleet{proxy: &redistest.Server{}, memoryProxy: &redistest.Server{}, plainProxy: &redistest.Server{}, durableProxy: &redistest.Server{}}
	locks, closeClients := q.lockCases()
	defer closeClients()
	sides := map[string]bool{}
	far := &distantFleet{distance: distances[0], sidecars: []*redistest.Server{{}}, relays: []*redistest.Relay{redistest.StartRelay(t, "")}}
	defer far.close()
	for _, d := range append(append(q.counterCases(), locks...), q.etcdCase(&etcdFleet{}), far.farCase()) {
		for _, s := range d.sides {
			sides[d.name+": "+s.name] = true
		}
	}
	for _, p := range pairings {
		for _, name := range []string{p.side, p.other} {
			if !sides[p.load+": "+name] {
				t.Errorf("nothing measures %s: %s", p.load, name)
			}
		}
	}
}

func TestACrowdCountsFailuresAndNoticesARepeatedNumber(t *testing.T) {
	var counter atomic.Int64
	l := &crowdLoad{seen: map[int64]bool{}, sidecars: []func(context.Context) (int64, error){
		func(context.Context) (int64, error) { return counter.Add(1), nil },
		func(context.Context) (int64, error) { return 0, errors.New("UNCERTAIN") },
	}}
	if s, n, err := l.run(t.Context(), 20*time.Millisecond); err != nil || n != 6 || s.failed != 0.5 {
		t.Errorf("%d commands, of which %v failed: %v", n, s.failed, err)
	}
	counter.Add(-1)
	if _, _, err := l.run(t.Context(), 20*time.Millisecond); err == nil {
		t.Error("a number of the previous run was accepted again")
	}
}

func TestAClosedLoopStopsAtTheFirstError(t *testing.T) {
	bad := errors.New("bad")
	_, _, err := closedLoop(t.Context(), 4, time.Minute, func(_ context.Context, client, n int) error {
		if client == 2 && n == 3 {
			return bad
		}
		return nil
	})
	if !errors.Is(err, bad) {
		t.Errorf("it ended with %v", err)
	}
	s, n, err := closedLoop(t.Context(), 4, 20*time.Millisecond, func(context.Context, int, int) error { return nil })
	if err != nil || n == 0 || s.rps <= 0 || s.p99 < s.p50 {
		t.Errorf("%+v of %d operations, %v", s, n, err)
	}
}

// This test runs the whole program, with Ringmain. The servers' files are in memory, because a busy disk can exceed the longest
// node_timeout.
func TestQuorumComparisonReportsAllSides(t *testing.T) {
	tier.Variant(t, "further benchmarks")
	out := t.TempDir()
	if err := run(t.Context(), strings.Fields("-quorum -quick -rounds 1 -slice 100ms -out "+out+" -data "+memoryFolder)); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(out, "quorum-quick.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"| INCR, one key, P=16 | counters |", "| INCR, 1,000 keys, P=1 | plain, fsync always |", "| lock and release, c=64 | locks |",
		"## What the disk costs", "| INCR, one key, P=1 | counters, files in memory |",
		"| lock and release, c=1 | redsync |", "| etcd, c=64 |",
		"## Round trips", "| 20 ms away | INCR, proxies in turns |", "| 20 sidecars, 4 ms away | INCR, one key |"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the report lacks %q:\n%s", want, text)
		}
	}
	if strings.Contains(string(text), "not measured") {
		t.Errorf("something was not measured:\n%s", text)
	}
}
