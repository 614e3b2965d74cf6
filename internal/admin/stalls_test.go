package admin

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/admin/findings"
)

// stallKind returns the kind of the finding about the stalls so far, or "".
func stallKind(w *stallWatch) string {
	return blamed(stallFindings(w.report()))
}

func TestStallsAreNewsOrAWarningAndEnd(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		count  int
		length time.Duration
		want   string
	}{
		"a busy machine":   {30, minStall - ms, ""},
		"a few short ones": {manyStalls - 1, 200 * ms, ""},
		"one long one":     {1, time.Minute, "stood_still"},
		"several long":     {severalStalls, findings.LongStall, "slow_proxy"},
		"a CPU limit":      {manyStalls, 70 * ms, "slow_proxy"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var w stallWatch
			for range c.count {
				due := time.Now()
				pass(c.length)
				w.note(due)
				w.note(due) // by an event loop
				pass(time.Second)
			}
			if got := stallKind(&w); got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
			if total := w.report().Total; c.length >= minStall && total != time.Duration(c.count)*c.length {
				t.Errorf("%s: the total is %v", name, total)
			}
			pass(findings.StallSpan)
			if got := stallKind(&w); got != "" {
				t.Errorf("%s: %s does not end", name, got)
			}
		})
	}
}

func TestReadingKnowsOfAStallBeforeTheHeartbeatDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w stallWatch
		w.expect(time.Now().Add(time.Second))
		pass(4 * time.Second)
		if list := stallFindings(w.report()); len(list) != 1 || !strings.Contains(list[0].Text, "for at least 3.0 s") {
			t.Errorf("%+v", list)
		}
	})
}

func TestStalledLoopCountsOnceTheProxyIsReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLoop(t)
		a := newAdmin(l)
		defer watch(a)()
		for _, want := range []string{"", "stood_still"} {
			pass(time.Minute)
			resume := l.stall()
			pass(3 * time.Second)
			a.SetReady()
			resume()
			l.turn()
			if got := stallKind(&a.stalls); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}

func TestHeartbeatsMeetEachPartOfAShortPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, due := newAdmin(), time.Now()
		met := map[time.Duration]bool{}
		for range 200 {
			due = a.beat(due)
			met[time.Duration(due.Nanosecond())%(100*time.Millisecond)/(25*time.Millisecond)] = true
		}
		if len(met) != 4 {
			t.Errorf("the quarters are %v", met)
		}
	})
}

// stallFindings returns what is wrong with a proxy that has only these stalls.
func stallFindings(stalls findings.StallReport) []findings.Finding {
	r := &findings.Reading{Stalls: stalls}
	return slices.DeleteFunc(findings.Diagnose(r, r), func(f findings.Finding) bool { return f.Level == findings.LevelOK })
}
