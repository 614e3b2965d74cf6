package admin

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/metric"
)

// replies are the durations of a server's replies during a sample, with their numbers.
type replies map[time.Duration]int

func (r replies) addTo(h *metric.Histogram) {
	for took, n := range r {
		for range n {
			h.Observe(took)
		}
	}
}

const fast = 100 * time.Microsecond

// timeline gives a speedWatch a reading of the servers a, b and c every 2 s.
type timeline struct {
	watch   speedWatch
	seconds int
	totals  [3]findings.ServerReading
}

// run takes samples, and returns the first finding after the last one.
func (l *timeline) run(samples int, a, b, c replies, edits ...func(*findings.Reading)) (f findings.Finding) {
	for range samples {
		l.seconds += 2
		all := edits[:len(edits):len(edits)]
		for i, server := range []replies{a, b, c} {
			server.addTo(&l.totals[i].Replies)
			all = append(all, reporting(string(rune('a'+i)), l.totals[i]))
		}
		r := readingAt(l.seconds, all...)
		l.watch.observe(r)
		f = findings.Diagnose(r, r)[0]
	}
	return f
}

func TestServerIsSlowOnlyBesideFasterPeers(t *testing.T) {
	const ms = time.Millisecond
	usual := replies{fast: 100}
	for name, c := range map[string]struct {
		a, b, c replies
		slow    string
	}{
		"healthy":                {usual, usual, usual, ""},
		"stalls":                 {usual, usual, replies{300 * ms: 25}, "c"},
		"far away":               {usual, replies{30 * ms: 100}, usual, "b"},
		"two of three":           {replies{50 * ms: 40}, usual, replies{50 * ms: 40}, "a c"},
		"stalls a single client": {usual, usual, replies{fast: 100, 300 * ms: 6}, "c"},
		"another zone":           {usual, usual, replies{3 * ms: 100}, ""},
		"an odd slow command":    {usual, usual, replies{fast: 100, 300 * ms: 1}, ""},
		"starved machine":        {replies{400 * ms: 9}, replies{90 * ms: 9}, replies{800 * ms: 9}, ""},
		"bulk load on one":       {usual, usual, replies{60 * ms: 5000}, ""},
		"slow and alone":         {nil, nil, replies{300 * ms: 6}, "c"},
		"idle":                   {nil, nil, nil, ""},
	} {
		f := new(timeline).run(slowSamples+1, c.a, c.b, c.c)
		if strings.Join(f.Nodes, " ") != c.slow || (f.Kind == "slow") != (c.slow != "") {
			t.Errorf("%s: %+v", name, f)
		}
	}
}

func TestSlownessMustLastAndEndsAfterIt(t *testing.T) {
	usual, slow := replies{fast: 100}, replies{300 * time.Millisecond: 25}
	var l timeline
	expect := func(when, kind string, f findings.Finding) {
		t.Helper()
		if string(f.Kind) != kind || l.watch.isSlow(api.Server{Pool: "main", Node: "c"}) != (kind == "slow") {
			t.Fatalf("%s: %+v", when, f)
		}
	}
	l.run(maxSamples, usual, usual, usual)
	expect("one long stall", "ok", l.run(1, usual, usual, replies{20 * time.Second: 1000}))
	l.run(maxSamples, usual, usual, usual)
	expect("a few seconds", "ok", l.run(slowSamples-1, usual, usual, slow))
	f := l.run(1, usual, usual, slow)
	expect("lasting", "slow", f)
	if !strings.HasPrefix(f.Action, "Replies of c (c:6379) take 300 ms, those of the others 0.1 ms.") {
		t.Error(f.Action)
	}
	expect("a short relief", "slow", l.run(3, usual, usual, usual))
	expect("recovered", "ok", l.run(2, usual, usual, usual))

	expect("again", "slow", l.run(maxSamples, usual, usual, slow))
	expect("without requests", "ok", l.run(20, usual, usual, nil))

	expect("again", "slow", l.run(maxSamples, usual, usual, slow))
	expect("after a failover", "ok", l.run(1, usual, usual, slow, func(r *findings.Reading) { r.Pools[0].Servers[2].Address = "d:6379" }))
}

// replicated is a timeline of the nodes a and b, each with one replica.
type replicated struct {
	watch   speedWatch
	seconds int
	totals  [4]metric.Histogram
}

// run takes samples in which the primary of a, its replica, the primary of b and its replica have these durations. It returns the
// findings after the last one.
func (l *replicated) run(samples int, durations [4]replies, edits ...func(*findings.Reading)) (list []findings.Finding) {
	for range samples {
		l.seconds += 2
		for i, server := range durations {
			server.addTo(&l.totals[i])
		}
		r := readingAt(l.seconds, append([]func(*findings.Reading){l.report}, edits...)...)
		l.watch.observe(r)
		list = findings.Diagnose(r, r)
	}
	return list
}

func (l *replicated) report(r *findings.Reading) {
	for i, node := range []string{"a", "b"} {
		address := node + "2:6379"
		r.Pools[0].Servers[i].Replication = &api.Replication{Copies: 2, Replicas: []api.Replica{{Address: address, State: api.ReplicaInSync}}}
		reporting(node, findings.ServerReading{Replies: l.totals[2*i], Replicas: []api.ReplicaFigures{{Address: address, Delay: durationsOf(new(l.totals[2*i+1]))}}})(r)
	}
}

// blamed lists the kinds of the findings, each with its replicas, or else its nodes.
func blamed(list []findings.Finding) string {
	var words []string
	for _, f := range list {
		names := f.Addresses
		if names == nil {
			names = f.Nodes
		}
		words = append(append(words, string(f.Kind)), names...)
	}
	return strings.Join(words, " ")
}

func TestSlowReplicaIsToldFromSlowPrimary(t *testing.T) {
	const ms = time.Millisecond
	usual, late := replies{fast: 100}, replies{300 * ms: 25}
	for name, c := range map[string]struct {
		durations [4]replies
		want      string
	}{
		"healthy":                     {[4]replies{usual, usual, usual, usual}, "ok"},
		"replica":                     {[4]replies{usual, late, usual, usual}, "slow_replica a2:6379"},
		"replica of the only node":    {[4]replies{usual, {100 * ms: 4}}, "slow_replica a2:6379"},
		"replica beside faster ones":  {[4]replies{usual, {30 * ms: 60}, usual, usual}, "slow_replica a2:6379"},
		"all replicas":                {[4]replies{usual, late, usual, late}, "slow_replica a2:6379 b2:6379"},
		"replica stalls one client":   {[4]replies{{fast: 2000}, {fast: 2000, 400 * ms: 3}}, "slow_replica a2:6379"},
		"all replicas in a far zone":  {[4]replies{usual, {30 * ms: 60}, usual, {30 * ms: 60}}, "ok"},
		"an odd large value":          {[4]replies{usual, {fast: 100, 300 * ms: 1}, usual, usual}, "ok"},
		"primary":                     {[4]replies{late, usual, usual, usual}, "slow a"},
		"primary delays a few echoes": {[4]replies{late, {fast: 20, 300 * ms: 5}, usual, usual}, "slow a"},
		"both":                        {[4]replies{late, late, usual, usual}, "slow a slow_replica a2:6379"},
	} {
		if got := blamed(new(replicated).run(slowSamples+1, c.durations)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestSlowReplicaMustLastAndEndsAfterIt(t *testing.T) {
	usual := replies{fast: 100}
	calm, slow := [4]replies{usual, usual}, [4]replies{usual, {300 * time.Millisecond: 25}}
	var l replicated
	expect := func(when, kind string, list []findings.Finding) {
		t.Helper()
		if string(list[0].Kind) != kind || l.watch.isReplicaSlow(api.Server{Pool: "main", Node: "a"}, "a2:6379") != (kind != "ok") {
			t.Fatalf("%s: %+v", when, list)
		}
	}
	l.run(1, calm)
	expect("a few seconds", "ok", l.run(slowSamples-1, slow))
	list := l.run(1, slow)
	expect("lasting", "slow_replica", list)
	if f := list[0]; !strings.HasPrefix(f.Action, "Replies wait for a2:6379 for 300 ms on average, while the primary takes 0.1 ms.") ||
		f.Runbook != "docs/runbooks.md#a-replica-is-slow" {
		t.Errorf("%+v", f)
	}
	expect("recovered", "ok", l.run(5, calm))
}

// stalling gives a reading stalls of this length that have ended a second apart.
func stalling(count int, length time.Duration) func(*findings.Reading) {
	return func(r *findings.Reading) {
		r.Stalls = findings.StallReport{At: r.At, Slow: count >= manyStalls}
		for i := range count {
			until := r.At.Add(time.Duration(i+1-count) * time.Second)
			r.Stalls.Recent = append(r.Stalls.Recent, findings.Stall{From: until.Add(-length), Until: until})
		}
	}
}

func TestServersAreNotBlamedForTheProxysStalls(t *testing.T) {
	late := replies{700 * time.Millisecond: 3}
	if got := blamed(new(replicated).run(maxSamples, [4]replies{late, late}, stalling(10, 400*time.Millisecond))); got != "slow_proxy" {
		t.Errorf("long stalls: %s", got)
	}
	if got := blamed(new(replicated).run(maxSamples, [4]replies{late}, stalling(10, minStall))); got != "slow_proxy slow a" {
		t.Errorf("stalls that are too short for the delay: %s", got)
	}
	waiting := reporting("a", findings.ServerReading{Waits: []api.Wait{{Cause: "reply", Commands: 1, Seconds: 3}}})
	r := readingAt(0, waiting, stalling(1, 2*time.Second))
	if f := findings.Diagnose(r, r)[0]; !strings.Contains(f.Action, "because this proxy has stood still") {
		t.Errorf("%+v", f)
	}
}

func TestStoreIsSlowIfItsCallsAreForLong(t *testing.T) {
	var l replicated
	var total metric.Histogram
	run := func(samples int, calls replies, answers bool) string {
		return blamed(l.run(samples, [4]replies{}, func(r *findings.Reading) {
			calls.addTo(&total)
			r.StoreCalls, r.Pools[0].Fleet = new(total), &api.FleetState{Store: "etcd", StoreAnswers: answers}
		}))
	}
	slow := replies{time.Millisecond: 6, 700 * time.Millisecond: 3}
	for i, step := range [][2]string{
		{run(slowSamples-1, slow, true), "ok"},
		{run(1, slow, true), "slow_store"},
		{run(1, slow, false), "store_silent"},
		{run(5, replies{5 * time.Millisecond: 20}, true), "ok"},
	} {
		if step[0] != step[1] {
			t.Errorf("step %d: got %q, want %q", i, step[0], step[1])
		}
	}
}

// fakeStore counts how often its disks are asked for.
type fakeStore struct {
	disks      []api.SlowDisk
	unwritable []api.UnwritableDisk
	calls      *metric.Histogram
	asked      int
}

func (s *fakeStore) SlowDisks() ([]api.SlowDisk, bool) {
	s.asked++
	return s.disks, true
}

func (s *fakeStore) UnwritableDisks() []api.UnwritableDisk {
	s.asked++
	return s.unwritable
}

func (s *fakeStore) StoreCalls() *metric.Histogram { return s.calls }

func TestSlowDiskIsNamedButOnlyMeasuredOnRequest(t *testing.T) {
	store := &fakeStore{disks: []api.SlowDisk{{Member: "m2:7390", Folder: "/var/lib/ringmain", Sync: 700 * time.Millisecond}}}
	opt := newAdmin().opt
	opt.Store, opt.Operator = store, &fakeOperator{}
	a := New(opt)
	if a.history.add(a.read()); store.asked > 0 {
		t.Error("the history makes idle members use their disks")
	}
	list := a.status().Findings
	i := slices.IndexFunc(list, func(f findings.Finding) bool { return f.Kind == "slow_disk" })
	if i < 0 || !strings.HasPrefix(list[i].Action, "On m2:7390, a sync in /var/lib/ringmain takes 700 ms.") ||
		list[i].Runbook != "docs/runbooks.md#the-store-is-slow" {
		t.Errorf("%+v", list)
	}
}
