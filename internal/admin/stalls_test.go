package admin

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// stallKind returns the kind of the finding about the stalls so far, or "".
func stallKind(w *stallWatch) string {
	return blamed(diagnoseStalls(w.report(), machineProxies{}))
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
		"several long":     {severalStalls, longStall, "slow_proxy"},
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
			if total := w.report().total; c.length >= minStall && total != time.Duration(c.count)*c.length {
				t.Errorf("%s: the total is %v", name, total)
			}
			pass(stallSpan)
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
		if list := diagnoseStalls(w.report(), machineProxies{}); len(list) != 1 || !strings.Contains(list[0].Text, "for at least 3.0 s") {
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
