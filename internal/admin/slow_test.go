package admin

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/admin/api"
)

// replies are the durations of a server's replies during a sample, with their numbers.
type replies map[time.Duration]int

const fast = 100 * time.Microsecond

// timeline gives a speedWatch a reading of the servers a, b and c every 2 s.
type timeline struct {
	watch   speedWatch
	seconds int
	totals  [3]serverReading
}

// run takes samples, and returns the first finding after the last one.
func (l *timeline) run(samples int, a, b, c replies, edits ...func(*reading)) (f finding) {
	for range samples {
		l.seconds += 2
		all := edits[:len(edits):len(edits)]
		for i, server := range []replies{a, b, c} {
			for took, n := range server {
				for range n {
					l.totals[i].duration.Observe(took)
				}
			}
			all = append(all, reporting(string(rune('a'+i)), l.totals[i]))
		}
		r := readingAt(l.seconds, all...)
		l.watch.observe(r)
		f = diagnose(r, r)[0]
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
	expect := func(when, kind string, f finding) {
		t.Helper()
		if f.Kind != kind || l.watch.isSlow(api.Server{Pool: "main", Node: "c"}) != (kind == "slow") {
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
	expect("after a failover", "ok", l.run(1, usual, usual, slow, func(r *reading) { r.pools[0].Servers[2].Address = "d:6379" }))
}
